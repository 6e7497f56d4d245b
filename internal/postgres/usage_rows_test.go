package postgres

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
)

const day = 24 * time.Hour

// march is the start of the tests' time. It must be in the past, because Maintain does not run ahead of the database.
var march = time.Date(2021, 3, 1, 0, 0, 0, 0, time.UTC)

// The spaces of the pools "eu" and "us", and of their Global limits.
const spaceEU, spaceUS, spaceGlobal = 1, 2, 9

// recordRow is a row of sluice.records.
type recordRow struct {
	Counter     string           `json:"counter"`
	SliceEnd    int64            `json:"slice_end"`
	Since       int64            `json:"since"`
	Writer      int64            `json:"writer"`
	Hold        int64            `json:"hold"`
	Limit       int64            `json:"limit_id"`
	Expires     time.Time        `json:"expires_at"`
	CoversFrom  *int64           `json:"covers_from"`
	PeriodStart time.Time        `json:"period_start,omitzero"`
	PeriodEnd   time.Time        `json:"period_end,omitzero"`
	Tokens      int64            `json:"tokens"`
	Version     int64            `json:"version"`
	Holds       map[string]int64 `json:"open_holds,omitempty"`
	Spaces      []int64          `json:"spaces"`
	Global      bool             `json:"global"`
}

// recordID is the primary key of a recordRow.
type recordID struct {
	Counter                       string
	SliceEnd, Since, Writer, Hold int64
}

func (r recordRow) id() recordID { return recordID{r.Counter, r.SliceEnd, r.Since, r.Writer, r.Hold} }

// hashOf returns the hash of the nth of up to 256 clients. The hashes are spread evenly.
func hashOf(n int) string { return fmt.Sprintf("%02x%030x", n, n+1) }

// cellAt returns a cell of a monthly limit in the pool "eu", with a slice of an hour. It expires with its slice.
func cellAt(client int, since time.Time, tokens int64) recordRow {
	start := time.Date(since.Year(), since.Month(), 1, 0, 0, 0, 0, time.UTC)
	end := since.Truncate(time.Hour).Add(time.Hour)
	return recordRow{
		Counter: hashOf(client), SliceEnd: end.UnixNano(), Since: since.UnixNano(), Writer: 1, Limit: 1, Expires: end,
		PeriodStart: start, PeriodEnd: start.AddDate(0, 1, 0), Tokens: tokens, Version: 1, Spaces: []int64{spaceEU},
	}
}

// checkpointOf returns a checkpoint that lasts for a year.
func checkpointOf(client int, from, since time.Time) recordRow {
	covers := from.UnixNano()
	return recordRow{
		Counter: hashOf(client), Since: since.UnixNano(), Writer: covers, Limit: 1, Expires: since.Add(365 * day),
		CoversFrom: &covers, Spaces: []int64{spaceEU},
	}
}

func resetOf(client int, since time.Time) recordRow {
	return checkpointOf(client, time.Unix(0, 0), since)
}

// receipt returns the settlement of one of a cell's holds.
func (r recordRow) receipt(hold, cost int64) recordRow {
	r.Hold = hold
	r.Tokens = cost
	r.Version = 1
	r.Holds = nil
	return r
}

func (r recordRow) renewal(hold int64) recordRow {
	r.Hold = hold
	r.Tokens = 0
	r.Version = 0
	r.Holds = nil
	return r
}

// holding returns a cell whose latest change was to add its only open hold.
func (r recordRow) holding(hold, kept int64) recordRow {
	r.Version = hold
	r.Holds = map[string]int64{strconv.FormatInt(hold, 10): kept}
	return r
}

func (r recordRow) changed(tokens, version int64) recordRow {
	r.Tokens = tokens
	r.Version = version
	return r
}

func (r recordRow) in(spaces ...int64) recordRow {
	r.Spaces = spaces
	r.Global = spaces[0] == spaceGlobal
	return r
}

func (r recordRow) ofWriter(writer int64) recordRow {
	r.Writer = writer
	return r
}

func (r recordRow) until(expires time.Time) recordRow {
	r.Expires = expires
	return r
}

func (r recordRow) during(start, end time.Time) recordRow {
	r.PeriodStart = start
	r.PeriodEnd = end
	return r
}

func (r recordRow) unbilled() recordRow { return r.during(time.Time{}, time.Time{}) }

// usageDB is a connection to a database with the schema.
type usageDB struct {
	t    testing.TB
	url  string
	conn *pgx.Conn
}

func newUsageDB(t testing.TB) usageDB {
	return usageDB{t: t, url: pgtest.Database(t)}.another().cleared(t)
}

// another returns a second connection.
func (db usageDB) another() usageDB {
	conn, err := Source{URL: db.url}.Connect(db.t.Context())
	if err != nil {
		db.t.Fatal(err)
	}
	db.t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(db.t.Context())) })
	db.conn = conn
	db.exec("SET timezone = 'America/New_York'") // no result may depend on it
	return db
}

// cleared leaves only two pools and one limit, for a subtest.
func (db usageDB) cleared(t testing.TB) usageDB {
	db.t = t
	db.exec(`DELETE FROM sluice.records; DELETE FROM sluice.totals; DELETE FROM sluice.clients; DELETE FROM sluice.enforcers;
		DELETE FROM sluice.spaces; DELETE FROM sluice.limits; DELETE FROM sluice.cleanup; INSERT INTO sluice.cleanup DEFAULT VALUES;
		DELETE FROM sluice.moved_periods; DELETE FROM sluice.overlapping_clients;` + addPoolsAndLimit)
	return db
}

const addPoolsAndLimit = `
	INSERT INTO sluice.limits (id, namespace, policy, name) VALUES (1, 'shop', 'api', 'monthly');
	INSERT INTO sluice.spaces (id, pool, seed, born, written_at, expires_at)
	VALUES (1, 'eu', 'secret', 0, '2021-03-01Z', '2021-03-01Z'), (2, 'us', 'secret', 0, '2021-03-01Z', '2021-03-01Z')`

func (db usageDB) exec(sql string, args ...any) {
	db.t.Helper()
	if _, err := db.conn.Exec(db.t.Context(), sql, args...); err != nil {
		db.t.Fatal(err)
	}
}

// upsertRecords keeps the higher version of each row, and locks in the order of the primary key, as enforcers do.
const upsertRecords = `
	INSERT INTO sluice.records AS r (counter, slice_end, since, writer, hold, limit_id, expires_at, covers_from, period_start,
		period_end, tokens, version, open_holds, spaces, global, rank, data)
	SELECT counter, slice_end, since, writer, hold, limit_id, expires_at, covers_from, period_start,
		period_end, tokens, version, open_holds, spaces, global, int8send(version), ''
	FROM jsonb_populate_recordset(NULL::sluice.records, $1) ORDER BY 1, 2, 3, 4, 5
	ON CONFLICT (counter, slice_end, since, writer, hold) DO UPDATE
	SET (tokens, version, open_holds, rank) = (excluded.tokens, excluded.version, excluded.open_holds, excluded.rank)
	WHERE excluded.rank > r.rank`

func (db usageDB) put(rows ...recordRow) {
	db.t.Helper()
	if len(rows) > 0 {
		db.exec(upsertRecords, rows)
	}
}

// beat is a row of sluice.enforcers.
type beat struct {
	pool, node    string
	seen, written time.Time
	stopped       bool
	retention     time.Duration
}

func (db usageDB) beat(beats ...beat) {
	db.t.Helper()
	for _, b := range beats {
		db.exec("DELETE FROM sluice.enforcers WHERE pool = $1 AND node = $2", b.pool, b.node)
		db.exec(`INSERT INTO sluice.enforcers (pool, node, space, heartbeat, seen_at, stopped, counters, retention,
				written_until, pool_written_until, owned)
			VALUES ($1, $2, CASE $1 WHEN 'eu' THEN 1 ELSE 2 END, 0, $3, $4, 0, $5, $6, $6, '')`,
			b.pool, b.node, b.seen, b.stopped, b.retention, b.written.UnixNano())
	}
}

// cleanUp runs a whole round.
func (db usageDB) cleanUp(now time.Time) {
	db.t.Helper()
	db.step(step{allHashes, maxStepRows}, now)
}

// step takes a step, even if none is due.
func (db usageDB) step(s step, now time.Time) {
	db.t.Helper()
	db.exec("UPDATE sluice.cleanup SET due_at = '-infinity'")
	if err := s.take(db.t.Context(), db.conn, now); err != nil {
		db.t.Fatal(err)
	}
}

func queryAll[T any](db usageDB, scan pgx.RowToFunc[T], sql string, args ...any) []T {
	db.t.Helper()
	rows, _ := db.conn.Query(db.t.Context(), sql, args...) // CollectRows returns the error
	all, err := pgx.CollectRows(rows, scan)
	if err != nil {
		db.t.Fatal(err)
	}
	return all
}

func (db usageDB) number(sql string, args ...any) int64 {
	db.t.Helper()
	return queryAll(db, pgx.RowTo[int64], sql, args...)[0]
}

func (db usageDB) texts(sql string, args ...any) []string {
	db.t.Helper()
	return queryAll(db, pgx.RowTo[string], sql, args...)
}

func (db usageDB) count(table string) int64 {
	db.t.Helper()
	return db.number("SELECT count(*) FROM sluice." + table)
}

// tokens returns the sum of the view.
func (db usageDB) tokens() int64 {
	db.t.Helper()
	return db.number("SELECT coalesce(sum(tokens), 0) FROM sluice.usage")
}

// records returns which rows exist.
func (db usageDB) records() map[recordID]bool {
	db.t.Helper()
	found := map[recordID]bool{}
	for _, id := range queryAll(db, pgx.RowToStructByPos[recordID],
		"SELECT replace(counter::text, '-', ''), slice_end, since, writer, hold FROM sluice.records") {
		found[id] = true
	}
	return found
}
