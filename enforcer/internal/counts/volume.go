package counts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/sluice-dev/sluice/enforcer/gossip"
)

var (
	// errGivenUp means that the Store has dropped the counts of a volume, and needs a new one.
	errGivenUp = errors.New("the enforcer begins a new volume")

	errChanged = errors.New("the database lacks the last write, so it was probably restored")
	errLocked  = errors.New("another session still locks the volume")
)

// volume is a file in a database: a row of sluice.volumes, and its rows of sluice.volume_values. A new one gets its
// row with the first write.
type volume struct {
	database *database
	id       int64

	// A write has an effect only if the row has these values. Writes is 0 without a row.
	claimedAt time.Time
	writes    int64

	lockedOn *pgx.Conn // the connection that has the lock; it may be closed
	bytes    int64     // as of an earlier visit

	// As of the claim.
	hasValues bool
	seed      gossip.Seed
	origin    []byte
}

func (v *volume) place() string { return fmt.Sprintf("volume %d of the database", v.id) }

func (v *volume) locked() bool { return v.lockedOn != nil && v.lockedOn == v.database.conn }

// giveUp leaves the counts of the volume to other enforcers.
func (v *volume) giveUp(reason error) error {
	v.database.forget()
	return fmt.Errorf("%w: %w", errGivenUp, reason)
}

func (v *volume) each(bucket string, read func(key, value []byte)) error {
	if !v.hasValues {
		return nil
	}
	if bucket == metaBucket {
		read([]byte(seedKey), encodeSeed(v.seed))
		read([]byte(originKey), v.origin)
		return nil
	}
	var key, value []byte
	err := v.database.query("SELECT key, value FROM sluice.volume_values WHERE volume = $1 AND bucket = $2 ORDER BY key",
		[]any{v.id, bucket}, []any{&key, &value}, func() { read(key, value) })
	if err != nil && v == v.database.volume {
		return v.giveUp(err) // the pool charges all of a spare volume, and this Store has only a part
	}
	return err
}

// lockAgain locks a volume, and creates its row if necessary. It replaces an earlier claim, which only a restore of the
// database can bring back. It returns the new and the old number of writes, and whether there is a later claim.
const lockAgain = `
WITH old AS (SELECT writes, claimed_at > $2 AS taken FROM sluice.volumes WHERE id = $1), new AS (
	INSERT INTO sluice.volumes AS v (id, claimed_at, pool, node, writes, backend)
	SELECT $1, $2, $3, $4, $5::bigint + 1, pg_backend_pid() WHERE pg_try_advisory_lock($1)
	ON CONFLICT (id) DO UPDATE SET claimed_at = excluded.claimed_at, node = excluded.node, backend = excluded.backend,
		writes = greatest(v.writes + 1, excluded.writes), spare_since = NULL
	WHERE v.claimed_at <= excluded.claimed_at
	RETURNING writes
)
SELECT coalesce((SELECT writes FROM new), 0), coalesce((SELECT writes FROM old), 0), coalesce((SELECT taken FROM old), false)`

// volumeLocks lists the locks that may be those of volumes.
const volumeLocks = `(SELECT classid::bigint << 32 | objid::bigint AS id, pid FROM pg_locks
	WHERE locktype = 'advisory' AND objsubid = 1 AND granted
		AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))`

// endOldSession ends the session of this claim, if the server has not noticed that its connection is lost.
const endOldSession = `SELECT pg_terminate_backend(pid) FROM sluice.volumes JOIN ` + volumeLocks + ` AS locks USING (id)
	WHERE id = $1 AND claimed_at = $2 AND pid = backend AND pid <> pg_backend_pid()`

// lock connects and locks the volume, unless that is done.
func (v *volume) lock() error {
	d := v.database
	if err := d.connect(context.Background(), d.timeouts.reconnect); err != nil || v.locked() {
		return err
	}
	var writes, found int64
	var taken bool
	args := []any{v.id, v.claimedAt, d.pool, d.node, v.writes}
	switch err := d.query(lockAgain, args, []any{&writes, &found, &taken}, func() {}); {
	case err != nil:
		return err
	case taken:
		_, _ = d.exec("SELECT pg_advisory_unlock_all()") // an error also ends the lock, if it has got that
		return v.giveUp(errors.New("another enforcer has taken the old one"))
	case writes == 0:
		_, _ = d.exec(endOldSession, v.id, v.claimedAt) // otherwise it times out
		d.disconnect()
		return errLocked
	}
	d.spares.restored = d.spares.restored || found < v.writes
	v.lockedOn, v.writes = d.conn, writes
	return nil
}

// The statements of a write, which are one transaction. Each has the fence.
const (
	fence        = "(SELECT id FROM sluice.volumes WHERE id = $1 AND claimed_at = $2 AND writes = $3 FOR UPDATE)"
	deleteValues = "DELETE FROM sluice.volume_values WHERE volume = " + fence
	deleteLog    = deleteValues + " AND bucket = '" + logBucket + "' AND key < $4"
	deleteHolds  = deleteValues + " AND bucket = '" + holdsBucket + "'"
	deleteSome   = deleteHolds + " AND key = ANY($4)"
	putValues    = "INSERT INTO sluice.volume_values SELECT * FROM " + fence + " AS own, unnest($4::text[], $5::bytea[], $6::bytea[])" +
		" ON CONFLICT (volume, bucket, key) DO UPDATE SET value = excluded.value"
	finishWrite = `UPDATE sluice.volumes SET writes = writes + 1, written_at = clock_timestamp(),
		node = $4, seed = $5, born = $6, origin = $7, ends = greatest(ends, $8) WHERE id = ` + fence
)

func (v *volume) write(b *batch) error {
	if err := v.lock(); err != nil {
		return err
	}
	d, written := v.database, false
	statements, size := v.statements(b)
	statements.QueuedQueries[statements.Len()-1].Exec(func(tag pgconn.CommandTag) error {
		written = tag.RowsAffected() == 1
		return nil
	})
	if err := d.call(size, func(ctx context.Context, _ func()) error { return d.conn.SendBatch(ctx, statements).Close() }); err != nil {
		return err
	}
	if !written {
		d.disconnect() // lock finds out what has happened
		return errChanged
	}
	v.writes++
	return nil
}

// statements returns the transaction for a batch, which ends with finishWrite, and the size of its values.
func (v *volume) statements(b *batch) (statements *pgx.Batch, size int) {
	var buckets []string
	var keys, values, endedHolds [][]byte
	_ = b.each(func(bucket string, key, value []byte) error {
		switch {
		case bucket == metaBucket, bucket == logBucket && b.number < b.deleteLog:
		case value == nil:
			endedHolds = append(endedHolds, key)
		default:
			buckets, keys, values, size = append(buckets, bucket), append(keys, key), append(values, value), size+len(value)
		}
		return nil
	})
	statements = &pgx.Batch{}
	queue := func(sql string, args ...any) {
		statements.Queue(sql, append([]any{v.id, v.claimedAt, v.writes}, args...)...)
	}
	queue(deleteLog, logKey(b.deleteLog))
	if b.allHolds {
		queue(deleteHolds)
	} else {
		queue(deleteSome, endedHolds)
	}
	queue(putValues, buckets, keys, values)
	var seed []byte
	if b.seed != (gossip.Seed{}) {
		seed = b.seed.Value[:]
	}
	queue(finishWrite, v.database.node, seed, int64(b.seed.Born), b.origin, int64(b.ends))
	return statements, size
}

func (*volume) release() error { return nil }

func (v *volume) size() int64 { return v.bytes }

// close frees the volume. After an error, the end of the connection does that.
func (v *volume) close() error {
	if v.locked() {
		_, _ = v.database.exec("SELECT pg_advisory_unlock($1)", pgx.QueryExecModeExec, v.id)
	}
	v.lockedOn = nil
	return nil
}
