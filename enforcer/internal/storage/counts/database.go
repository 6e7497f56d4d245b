package counts

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/postgres"
)

const (
	// databaseRetryDelay is retryDelay for a database. With the wait for the next write, a retry comes after about a second.
	databaseRetryDelay = 500 * limit.Millisecond

	// heartbeat is how often an enforcer checks its volume, and how often it writes one that has had holds recently.
	heartbeat = 2 * limit.Second

	// silentTime is how long a pool may go on without the writer of a volume before that volume's holds no longer apply: the
	// pool has them, and may have ended them. Larger: a restart revives ended holds. Smaller: it loses those of a slow writer.
	silentTime = 5 * heartbeat

	// tidyEvery is the time between two removals of old volumes.
	tidyEvery = 10 * limit.Minute
)

// OpenDatabase is Open for an enforcer that has its countsFile in PostgreSQL. The Store keeps no records. If the
// database does not answer within a few seconds, or ctx ends before, the Store begins without counts.
func OpenDatabase(ctx context.Context, source postgres.Source, pool string, maxCounts int, log *slog.Logger) *Store {
	d := &database{session: session{source: source, timeouts: defaultTimeouts}, pool: pool}
	return d.newStore(ctx, maxCounts, log.With("storage", "postgres"))
}

// database is a disk in PostgreSQL. Its files are volumes. It opens only new ones, and shares those of the whole pool.
type database struct {
	session
	pool, node string

	own             *volume // the last one that was open
	read            []int64 // the volumes whose levels the Store has
	checkAt, tidyAt limit.Instant
}

func (d *database) newStore(ctx context.Context, maxCounts int, log *slog.Logger) *Store {
	s := emptyStore(d, maxCounts, log)
	s.database = d
	s.counts.retryDelay = databaseRetryDelay
	if err := d.connect(ctx, d.timeouts.start); err != nil {
		s.counts.fail(err)
	} else if volumes, err := d.list(nil); err != nil {
		s.counts.fail(err)
	} else if len(volumes) > 0 {
		s.seed = volumes[0].meta.seed
	}
	s.load()
	return s
}

func (d *database) open(string) (file, error) {
	d.own = &volume{database: d, id: int64(randomNumber() >> 1)}
	return d.own, nil
}

func randomNumber() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// listVolumes has the volumes with the seed $2, the latest first. Without $2, it takes the seed that the pool has used last,
// because an older one would reset the pool.
const listVolumes = `WITH volumes AS (SELECT * FROM sluice.volumes WHERE pool = $1 AND seed IS NOT NULL)
SELECT id, seed, born, origin, backend = 0 FROM volumes
WHERE seed = coalesce($2, (SELECT seed FROM volumes ORDER BY spare_since DESC NULLS FIRST, written_at DESC LIMIT 1))
ORDER BY written_at DESC`

func (d *database) list(keys []byte) (volumes []*volume, err error) {
	var v volume
	var seed []byte
	err = d.query(listVolumes, []any{d.pool, keys}, []any{&v.id, &seed, &v.meta.seed.Born, &v.meta.origin, &v.hasLevels}, func() {
		copy(v.meta.seed.Value[:], seed)
		volumes = append(volumes, &volume{database: d, id: v.id, meta: v.meta, hasLevels: v.hasLevels, writes: 1})
	})
	for i, v := range volumes {
		for _, later := range volumes[:i] {
			v.compare(later)
		}
	}
	return volumes, err
}

// compare notes what a volume that was written later says about this one.
func (v *volume) compare(later *volume) {
	mine, theirs := decodeOrigin(v.meta.origin), decodeOrigin(later.meta.origin)
	hasOwn := !v.hasLevels || mine.id == ownOrigin
	if later.hasLevels && (later.meta.seed != v.meta.seed || hasOwn && theirs.id != ownOrigin) {
		v.meta.superseded = true
	}
	if v.hasLevels && theirs.writtenAt.Sub(mine.writtenAt) > silentTime {
		v.meta.silent = true
	}
}

// claimedLevelsAt returns the time of the newest level that an earlier release has claimed in a rollback, or 0. A claim
// keeps the levels, but overwrites the seed and the time by which compare sees that they supersede other volumes.
func claimedLevelsAt(volumes []*volume) (at limit.Instant, err error) {
	for _, v := range volumes {
		if v.hasLevels || decodeOrigin(v.meta.origin).id == ownOrigin { // a claim keeps the ID
			continue
		}
		rows, _, err := readLevels(v)
		if errors.Is(err, errDamaged) { // the old counts may be all that is left
			continue
		}
		if err != nil {
			return 0, err
		}
		for _, row := range rows {
			at = max(at, row.At)
		}
	}
	return at, nil
}

// shared implements disk. A damaged volume is read only once.
func (d *database) shared(keys [16]byte, read func(file, *meta) error) (damaged []string, err error) {
	if err = d.connect(context.Background(), d.timeouts.reconnect); err != nil {
		return nil, err
	}
	d.read = nil
	volumes, err := d.list(keys[:])
	if err != nil {
		return nil, err
	}
	levelsAt, err := claimedLevelsAt(volumes)
	for _, v := range slices.Backward(volumes) { // the Store keeps the seed of the last one
		if err == nil {
			v.meta.levelsAt = levelsAt
			err = read(v, &v.meta)
			d.read = append(d.read, v.id)
		}
		if errors.Is(err, errDamaged) {
			damaged = append(damaged, v.place())
			err = d.exec("UPDATE sluice.volumes SET seed = NULL, writes = writes + 1 WHERE id = $1", v.id)
		}
	}
	return damaged, err
}

// setAside leaves the volume as it is, because enforcers read only those with their seed.
func (d *database) setAside(_, _ string) (place string, err error) { return d.own.place(), nil }

func (*database) earlier(string, [16]byte) (place string) { return "" }

func (*database) placesWith(string) []string { return nil }

func (*database) rename(_, _ string) error { return nil }

// exists does not ask the database, so a loss is reported for lossTime.
func (*database) exists(string) bool { return true }

// tidyVolumes deletes the volumes that no enforcer has written for a while, if they have ended or if the volume $4 has their levels.
// Of another pool it deletes all or none, because that pool could otherwise return to an older seed.
const tidyVolumes = `DELETE FROM sluice.volumes
WHERE pool = $1 AND id <> $4 AND written_at < now() - interval '10 minutes' AND (ends < $2 OR id = ANY($3) AND (backend = 0 OR spare_since IS NOT NULL))
OR pool IN (SELECT pool FROM sluice.volumes WHERE pool <> $1 GROUP BY pool HAVING max(ends) < $2 AND max(written_at) < now() - interval '1 day')`

// visit checks that the database has the last write, measures the volume, and deletes old ones. Call it after a complete write.
func (d *database) visit(now limit.Instant) (err error) {
	v := d.own
	if now < d.checkAt || v.writes == 0 {
		return nil
	}
	d.checkAt = now.Add(heartbeat)
	err = errChanged
	const check = `SELECT (SELECT coalesce(sum(length(key) + length(value)), 0) FROM sluice.volume_values WHERE volume = id)
		FROM sluice.volumes WHERE id = $1 AND writes = $2`
	if failure := d.query(check, []any{v.id, v.writes}, []any{&v.bytes}, func() { err = nil }); failure != nil {
		return failure
	}
	if err == nil && now >= d.tidyAt {
		d.tidyAt = now.Add(tidyEvery)
		err = d.exec(tidyVolumes, d.pool, int64(now), d.read, v.id)
	}
	return err
}

// errChanged means that a volume lacks the last write: the database was restored, or an earlier release has claimed the
// volume. The Store then writes everything again.
var errChanged = errors.New("the database lacks the last write, so it was probably restored")

// volume is a file in a database: a row of sluice.volumes, and its rows of sluice.volume_values. A new one gets its
// row with the first write.
type volume struct {
	database *database
	id       int64
	writes   int64 // as in the row; 0 without one
	bytes    int64 // as of the last visit

	// As of list.
	meta      meta
	hasLevels bool // this release has written it last
}

func (v *volume) place() string { return fmt.Sprintf("volume %d of the database", v.id) }

func (v *volume) each(bucket string, read func(key, value []byte)) error {
	if v.writes == 0 {
		return nil
	}
	var key, value []byte
	return v.database.query("SELECT key, value FROM sluice.volume_values WHERE volume = $1 AND bucket = $2 ORDER BY key",
		[]any{v.id, bucket}, []any{&key, &value}, func() { read(key, value) })
}

// The statements of a write, which are one transaction. Only the first write of a volume, or the first after an error, has
// beginWrite. The others have an effect only if the row has the last write. The backend 0 marks a volume of this release.
const (
	beginWrite = `INSERT INTO sluice.volumes (id, writes, pool, claimed_at, backend) VALUES ($1, $2, $3, 'epoch', 0)
		ON CONFLICT (id) DO UPDATE SET writes = $2, spare_since = NULL WHERE volumes.backend = 0`
	fence        = "(SELECT id FROM sluice.volumes WHERE id = $1 AND writes = $2 AND backend = 0 FOR UPDATE)"
	deleteValues = "DELETE FROM sluice.volume_values WHERE volume = " + fence + " AND (bucket = $3 AND key < $4 OR bucket = $5 AND ($6 OR key = ANY($7)))"
	putValues    = "INSERT INTO sluice.volume_values SELECT * FROM " + fence + " AS own, unnest($3::text[], $4::bytea[], $5::bytea[])" +
		" ON CONFLICT (volume, bucket, key) DO UPDATE SET value = excluded.value"
	finishWrite = `UPDATE sluice.volumes SET writes = writes + 1, written_at = clock_timestamp(),
		node = $3, seed = $4, born = $5, origin = $6, ends = greatest(ends, $7) WHERE id = ` + fence
)

func (v *volume) write(b *batch) error {
	d := v.database
	if err := d.connect(context.Background(), d.timeouts.reconnect); err != nil {
		return err
	}
	if b.all {
		v.writes += 1 << 20 // beyond a write whose answer was lost, and beyond the marks of an earlier release
	}
	statements, size := v.statements(b)
	var rows int64
	statements.QueuedQueries[statements.Len()-1].Fn = func(results pgx.BatchResults) error {
		tag, err := results.Exec()
		rows = tag.RowsAffected()
		return err
	}
	if err := d.send(size, statements); err != nil {
		return err
	}
	v.writes++
	if rows == 1 {
		return nil
	}
	if b.all { // an earlier release has claimed it
		v.id = int64(randomNumber() >> 1)
	}
	return errChanged
}

// statements returns the transaction for a batch, which ends with finishWrite, and the size of its values.
func (v *volume) statements(b *batch) (statements *pgx.Batch, size int) {
	var buckets []string
	var keys, values, endedHolds [][]byte
	_ = b.each(func(bucket string, key, value []byte) error {
		switch {
		case bucket == metaBucket, bucket == b.in.log && b.number < b.deleteLog:
		case value == nil:
			endedHolds = append(endedHolds, key)
		default:
			buckets = append(buckets, bucket)
			keys = append(keys, key)
			values = append(values, value)
			size += len(value)
		}
		return nil
	})
	statements = &pgx.Batch{}
	queue := func(sql string, args ...any) { statements.Queue(sql, append([]any{v.id, v.writes}, args...)...) }
	if b.all || v.writes == 0 {
		queue(beginWrite, v.database.pool)
	}
	queue(deleteValues, b.in.log, logKey(b.deleteLog), holdsBucket, b.all, endedHolds)
	queue(putValues, buckets, keys, values)
	queue(finishWrite, v.database.node, b.seed.Value[:], int64(b.seed.Born), b.origin, int64(b.ends))
	return statements, size
}

func (*volume) release() error { return nil }

func (v *volume) size() int64 { return v.bytes }

func (*volume) close() error { return nil }
