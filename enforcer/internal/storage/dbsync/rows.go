package dbsync

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

const (
	// batchRows is the number of rows in one write. Larger: locks last longer. Smaller: a distant database takes fewer
	// rows a second.
	batchRows = 4000

	// mergeBytes is how much of a result is merged at once. Larger: requests wait longer for the engine.
	mergeBytes = 16 << 10
)

var lastKey = record.LastKeyOf(record.Parts - 1)

// filter selects the rows of one pool.
type filter struct {
	own, shared int64 // spaces
	globals     map[uint64]bool
	globalIDs   []int64 // the same for SQL
}

func newFilter(pool string, seed [16]byte, globals []uint64) filter {
	f := filter{own: spaceID(pool, seed), shared: spaceID("", seed), globals: map[uint64]bool{}, globalIDs: []int64{}}
	for _, id := range globals {
		f.globals[id] = true
		f.globalIDs = append(f.globalIDs, int64(id))
	}
	return f
}

// spaceID is computed and not drawn from a sequence, so that it stays the same after a restore.
func spaceID(pool string, seed [16]byte) int64 {
	sum := sha256.Sum256(append(seed[:], pool...))
	return int64(binary.BigEndian.Uint64(sum[:]))
}

func (f *filter) spaceOf(limitID uint64) int64 {
	if f.globals[limitID] {
		return f.shared
	}
	return f.own
}

func uuidOf(k limit.Key) (u [16]byte) {
	binary.BigEndian.PutUint64(u[:], k.Hi)
	binary.BigEndian.PutUint64(u[8:], k.Lo)
	return u
}

func keyOf(u [16]byte) limit.Key {
	return limit.Key{Hi: binary.BigEndian.Uint64(u[:]), Lo: binary.BigEndian.Uint64(u[8:])}
}

// partitionSQL is ring.Partition of a row's counter.
const partitionSQL = "get_byte(uuid_send(counter), 6) * 256 + get_byte(uuid_send(counter), 7)"

// upsertSQL merges rows. NOT EXISTS keeps a repeated row from being locked, which would write to the disk. All
// writers lock rows in the same order, so they cannot deadlock.
const upsertSQL = `
INSERT INTO sluice.records AS old (counter, slice_end, since, writer, hold, limit_id, expires_at, covers_from, period_start,
    period_end, tokens, version, open_holds, rank, data, spaces, global, tx)
SELECT counter, slice_end, since, writer, hold, limit_id, expires_at, CASE WHEN slice_end = 0 THEN covers_from END, period_start,
    period_end, tokens, version, nullif(open_holds, '')::jsonb, rank, data, ARRAY[space], space = $1,
    CASE WHEN space = $1 THEN pg_current_xact_id() END
FROM unnest($2::uuid[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bigint[], $7::bigint[], $8::timestamptz[], $9::bigint[],
    $10::timestamptz[], $11::timestamptz[], $12::bigint[], $13::bigint[], $14::text[], $15::bytea[], $16::bytea[], $17::bigint[])
    AS new (counter, slice_end, since, writer, hold, limit_id, expires_at, covers_from, period_start, period_end, tokens, version,
    open_holds, rank, data, space)
WHERE NOT EXISTS (
    SELECT FROM sluice.records r
    WHERE (r.counter, r.slice_end, r.since, r.writer, r.hold) = (new.counter, new.slice_end, new.since, new.writer, new.hold)
        AND r.rank >= new.rank AND r.expires_at >= new.expires_at AND new.space = ANY (r.spaces)
    OFFSET 0)
ORDER BY counter, slice_end, since, writer, hold
ON CONFLICT (counter, slice_end, since, writer, hold) DO UPDATE SET
    spaces = CASE WHEN excluded.spaces <@ old.spaces THEN old.spaces ELSE old.spaces || excluded.spaces END,
    tx = CASE WHEN coalesce(excluded.tx, old.tx) IS NOT NULL THEN pg_current_xact_id() END,
    expires_at = greatest(excluded.expires_at, old.expires_at),
    tokens = CASE WHEN excluded.rank > old.rank THEN excluded.tokens ELSE old.tokens END,
    version = CASE WHEN excluded.rank > old.rank THEN excluded.version ELSE old.version END,
    open_holds = CASE WHEN excluded.rank > old.rank THEN excluded.open_holds ELSE old.open_holds END,
    data = CASE WHEN excluded.rank > old.rank THEN excluded.data ELSE old.data END,
    rank = greatest(excluded.rank, old.rank)
WHERE excluded.rank > old.rank OR excluded.expires_at > old.expires_at OR NOT excluded.spaces <@ old.spaces`

// writeRows merges rows into the database. It sorts them.
func (s *session) writeRows(ctx context.Context, c *postgres.Connection, rows []record.Row) error {
	if s.engine.Seed().Value != s.seed { // the rows may have the new keys
		return errChanged
	}
	s.noteExpiry(rows)
	if err := s.storeFirstExpiry(ctx, c); err != nil {
		return err
	}
	slices.SortFunc(rows, func(a, b record.Row) int {
		if order := a.Compare(&b.RowID); order != 0 {
			return order
		}
		return bytes.Compare(b.Rank, a.Rank)
	})
	rows = slices.CompactFunc(rows, func(a, b record.Row) bool { return a.RowID == b.RowID })
	for batch := range slices.Chunk(rows, batchRows) {
		if err := c.Exec(ctx, upsertSQL, s.columnsOf(batch)...); err != nil {
			return err
		}
		s.countRows(len(batch), 0)
	}
	return nil
}

// noteExpiry notes until when the pool has counts of long limits.
func (s *session) noteExpiry(rows []record.Row) {
	var expires int64
	for i := range rows {
		if rows[i].Long {
			expires = max(expires, int64(rows[i].Expires))
		}
	}
	for old := s.expiresAt.Load(); expires > old && !s.expiresAt.CompareAndSwap(old, expires); {
		old = s.expiresAt.Load()
	}
}

const expirySQL = "UPDATE sluice.spaces SET expires_at = greatest(expires_at, $2) WHERE id = $1"

// storeFirstExpiry tells the database that the pool has counts of long limits. Heartbeats do that too, but the first rows cannot
// wait for one: after a crash, findSeed would take the space for empty, and the pool would ignore those rows.
func (s *session) storeFirstExpiry(ctx context.Context, c *postgres.Connection) error {
	now := int64(s.Now())
	expires := s.expiresAt.Load()
	if expires <= now || s.storedExpiry.Load() > now {
		return nil
	}
	if err := c.Exec(ctx, expirySQL, s.own, limit.Instant(expires).Time()); err != nil {
		return err
	}
	s.storedExpiry.Store(expires)
	return nil
}

func column[R, T any](rows []R, value func(*R) T) []T {
	values := make([]T, len(rows))
	for i := range rows {
		values[i] = value(&rows[i])
	}
	return values
}

// columnsOf returns the arguments of upsertSQL.
func (f *filter) columnsOf(rows []record.Row) []any {
	return []any{
		f.shared,
		column(rows, func(r *record.Row) [16]byte { return uuidOf(r.Key) }),
		column(rows, func(r *record.Row) int64 { return int64(r.End) }),
		column(rows, func(r *record.Row) int64 { return int64(r.Since) }),
		column(rows, func(r *record.Row) int64 { return int64(r.Writer) }),
		column(rows, func(r *record.Row) int64 { return int64(r.Hold) }),
		column(rows, func(r *record.Row) int64 { return int64(r.Limit) }),
		column(rows, func(r *record.Row) time.Time { return r.Expires.Time() }),
		column(rows, func(r *record.Row) int64 { return int64(r.CoversFrom) }),
		column(rows, func(r *record.Row) *time.Time { return timeOrNull(r.PeriodStart) }),
		column(rows, func(r *record.Row) *time.Time { return timeOrNull(r.PeriodEnd) }),
		column(rows, func(r *record.Row) int64 { return int64(r.Tokens) }),
		column(rows, func(r *record.Row) int64 { return int64(r.Version) }),
		column(rows, holdsOf),
		column(rows, func(r *record.Row) []byte { return r.Rank }),
		column(rows, func(r *record.Row) []byte { return r.Data }),
		column(rows, func(r *record.Row) int64 { return f.spaceOf(r.Limit) }),
	}
}

func timeOrNull(at limit.Instant) *time.Time {
	if at == 0 {
		return nil
	}
	return new(at.Time())
}

// holdsOf returns the open holds of a cell in JSON, or "".
func holdsOf(r *record.Row) string {
	if len(r.Holds) == 0 {
		return ""
	}
	var b []byte
	for _, h := range r.Holds {
		b = fmt.Appendf(b, `,"%d":%d`, h.Number, h.Kept)
	}
	return "{" + string(b[1:]) + "}"
}

func (s *Syncer) countRows(written, read int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.RowsWritten += uint64(written)
	s.status.RowsRead += uint64(read)
}

// pollSQL returns its snapshot, and the rows that an earlier snapshot did not see. The concatenation decompresses the
// partitions once, and not for each row.
const pollSQL = `
SELECT pg_current_snapshot()::text, NULL::uuid, NULL::bytea
UNION ALL
SELECT NULL, counter, data FROM sluice.records
WHERE (` + postgres.BeganLaterSQL + `
        OR tx = ANY (ARRAY(SELECT ` + postgres.RunningSQL + `)))
    AND $2 = ANY (spaces) AND limit_id = ANY ($3)
    AND get_bit((SELECT owned || '' FROM sluice.enforcers WHERE pool = $4 AND node = $5), ` + partitionSQL + `) = 1`

// poll merges the changes of Global limits.
func (s *session) poll(ctx context.Context) (more bool, err error) {
	began := s.Now()
	if len(s.globals) > 0 {
		b := &pgx.Batch{}
		b.Queue("SELECT set_config('enable_seqscan', 'off', true)") // a new table has no statistics
		b.Queue(pollSQL, s.cursor, s.shared, s.globalIDs, s.Pool, s.Node).Query(s.readChanges)
		if err := s.poller.Send(ctx, b); err != nil {
			return false, err
		}
	}
	s.polledAt.Store(int64(began))
	s.noteProgress()
	return false, nil
}

func (s *session) readChanges(rows pgx.Rows) error {
	var snapshot *string
	var counter *[16]byte
	var data, pending []byte
	tag, err := pgx.ForEachRow(rows, []any{&snapshot, &counter, &data}, func() error {
		s.poller.Extend()
		if snapshot != nil {
			s.cursor = *snapshot // an error ends the session, so no row is skipped
		} else {
			pending = record.AppendData(pending, keyOf(*counter), data)
			if len(pending) >= mergeBytes {
				defer func() { pending = pending[:0] }()
				return s.merge(pending)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.countRows(0, int(tag.RowsAffected())-1)
	return s.merge(pending)
}

// merge gives rows of the database to the engine.
func (s *session) merge(rows []byte) error {
	if len(rows) == 0 {
		return nil
	}
	err := s.engine.MergeStoredRecords(s.Now(), s.seed, rows)
	if errors.Is(err, engine.ErrOtherSeed) {
		return errChanged
	}
	return err
}
