package counts

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/enforcer/internal/postgres"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// databaseRetryDelay is retryDelay for a database. With the wait for the next write, a retry comes after about a second.
const databaseRetryDelay = 500 * limit.Millisecond

// OpenDatabase is Open for an enforcer that has its countsFile in PostgreSQL. The Store keeps no records. If the
// database does not answer within a few seconds, or ctx ends before, the Store begins without counts.
func OpenDatabase(ctx context.Context, source postgres.Source, pool string, maxCounts int, log *slog.Logger) *Store {
	d := &database{session: session{source: source, timeouts: defaultTimeouts}, pool: pool}
	return d.newStore(ctx, maxCounts, log.With("storage", "postgres"))
}

// database is a disk in PostgreSQL. Its only file is a volume.
type database struct {
	session
	pool, node string

	// forget makes the Store drop its counts, because they belong to a volume that it no longer has.
	forget func()

	volume   *volume // the last one that was open
	claimed  *volume // for the next open, which otherwise begins a new one
	startErr error   // for the first open

	// mayResume is true while the Store has no counts, and a Recovery is going to charge those that it loads. At
	// other times it takes no volume with counts: it could not add them to its own.
	mayResume bool

	spares spares
}

func (d *database) newStore(ctx context.Context, maxCounts int, log *slog.Logger) *Store {
	if d.startErr = d.connect(ctx, d.timeouts.start); d.startErr == nil {
		d.claimed, d.startErr = d.claim(nil)
	}
	s := emptyStore(d, maxCounts, log)
	s.database, s.counts.retryDelay, d.forget = d, databaseRetryDelay, s.forget
	s.load()
	return s
}

// claimVolume locks the first free volume with the seed $2. Without $2, it takes the seed that the pool has used last,
// because a volume with an older one would reset the pool. OFFSET keeps the planner from locking further volumes.
const claimVolume = `
WITH ranked AS (
	SELECT id, seed, row_number() OVER (ORDER BY spare_since DESC NULLS FIRST, written_at DESC) AS rank
	FROM sluice.volumes WHERE pool = $1 AND seed IS NOT NULL
), free AS MATERIALIZED (
	SELECT id FROM (
		SELECT id FROM ranked WHERE seed = coalesce($2, (SELECT seed FROM ranked WHERE rank = 1)) ORDER BY rank OFFSET 0
	) AS candidates WHERE pg_try_advisory_lock(id) LIMIT 1
)
UPDATE sluice.volumes SET claimed_at = greatest(clock_timestamp(), claimed_at + interval '1 microsecond'),
	backend = pg_backend_pid(), writes = writes + 1, spare_since = NULL
WHERE id = (SELECT id FROM free)
RETURNING id, claimed_at, writes, seed, born, origin`

// claim takes a free volume of the pool, see claimVolume. It returns nil without one.
func (d *database) claim(keys []byte) (claimed *volume, err error) {
	v, seed := &volume{database: d, lockedOn: d.conn, hasValues: true}, []byte(nil)
	targets := []any{&v.id, &v.claimedAt, &v.writes, &seed, &v.seed.Born, &v.origin}
	if err := d.query(claimVolume, []any{pgx.QueryExecModeExec, d.pool, keys}, targets, func() { claimed = v }); err != nil {
		return nil, err
	}
	copy(v.seed.Value[:], seed)
	return claimed, nil
}

func (d *database) open(string) (file, error) {
	if err := d.startErr; err != nil {
		d.startErr = nil
		return nil, err
	}
	if d.volume, d.claimed = d.claimed, nil; d.volume == nil {
		d.volume = &volume{database: d, id: int64(randomNumber() >> 1), claimedAt: time.Unix(0, 0)}
	}
	return d.volume, nil
}

func randomNumber() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// setAside leaves the volume as it is, because enforcers claim only those with their seed. A damaged one loses its seed.
func (d *database) setAside(_, suffix string) (place string, err error) {
	if suffix == damagedSuffix {
		if _, err = d.exec("UPDATE sluice.volumes SET seed = NULL, writes = writes + 1 WHERE id = $1", d.volume.id); err != nil {
			d.forget() // the next enforcer reads the same counts
		}
	}
	return d.volume.place(), err
}

func (d *database) earlier(_ string, keys [16]byte) (place string) {
	if !d.mayResume || d.connect(context.Background(), d.timeouts.reconnect) != nil {
		return ""
	}
	if d.claimed, _ = d.claim(keys[:]); d.claimed == nil { // the next write reports an error
		return ""
	}
	return d.claimed.place()
}

// rename has nothing to do, because earlier has claimed the volume.
func (*database) rename(_, _ string) error { return nil }

// exists does not ask the database, so a loss is reported for lossTime unless its volume is used again.
func (d *database) exists(place string) bool { return d.volume == nil || place != d.volume.place() }

// useVolumeOrigin takes the origin of the open volume. The ID belongs to the volume, because its enforcers have different names.
func (s *Store) useVolumeOrigin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.origin = decodeOrigin(nil)
	if s.counts.file != nil {
		s.origin = decodeOrigin(s.counts.origin)
	}
	s.origin.id = cmp.Or(s.origin.id, randomNumber())
}

// forget drops the counts. It keeps the holds, of which a pool has several copies anyway.
func (s *Store) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clearTable()
	s.origin = origin{writtenAt: s.origin.writtenAt, id: randomNumber(), imported: map[uint64]limit.Instant{}}
}
