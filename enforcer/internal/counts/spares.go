package counts

import (
	"errors"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file looks after the volumes that no enforcer uses. The package comment gives the rules.

const (
	// visitInterval is the time between two visits. A visit also shows whether the database still has the last write.
	visitInterval = 2 * limit.Second

	// spareDelay is how long a volume must be free to become spare. Larger: a smaller pool lacks counts for longer
	// after a restart. Smaller: a starting enforcer has less time to reconnect before its counts are charged twice.
	spareDelay = 5 * limit.Second

	// measureInterval is the time between two measurements of the size of a volume.
	measureInterval = 30 * limit.Second

	// purgeInterval is the time between two searches for the volumes of deleted pools.
	purgeInterval = limit.Hour
)

// spares is what a Store remembers between its visits.
type spares struct {
	visitAt, measureAt, purgeAt limit.Instant

	// freeSince has the free volumes of the last visit. A claim in the meantime changes their key.
	freeSince map[volumeVersion]limit.Instant

	// restored means that the database went back in time. So it may not know that the pool has charged a volume.
	restored bool
}

type volumeVersion struct{ id, writes int64 }

// listedVolume is a row of listVolumes.
type listedVolume struct {
	volumeVersion
	node        limit.NodeID
	held, spare bool
	seed        gossip.Seed
	chargedTo   []int64
	ends        limit.Instant
}

const (
	listVolumes = `SELECT id, writes, node, id IN (SELECT id FROM ` + volumeLocks + ` AS locks), spare_since IS NOT NULL,
		seed, born, charged_to, ends FROM sluice.volumes WHERE pool = $1 ORDER BY written_at DESC`

	measureVolume = "SELECT coalesce(sum(length(key) + length(value)), 0) FROM sluice.volume_values WHERE volume = $1"

	// These three do nothing if an enforcer has claimed the volume since it was listed.
	deleteVolume = "DELETE FROM sluice.volumes WHERE id = $1 AND writes = $2"
	markSpare    = "UPDATE sluice.volumes SET writes = writes + 1, spare_since = now() WHERE id = $1 AND writes = $2"
	markCharged  = `WITH marked AS (
		UPDATE sluice.volumes SET writes = writes + 1, spare_since = coalesce(spare_since, now()),
			born = $3, charged_to = (born || array_remove(charged_to, born))[1:8]
		WHERE id = $1 AND writes = $2 RETURNING id
	), holds AS (DELETE FROM sluice.volume_values WHERE volume = (SELECT id FROM marked) AND bucket = '` + holdsBucket + `')
	SELECT FROM marked`

	// purgeVolumes deletes all volumes of a pool or none. Otherwise the pool could return to an older seed.
	purgeVolumes = `DELETE FROM sluice.volumes WHERE (id, writes) IN (
		SELECT id, writes FROM sluice.volumes WHERE pool IN (
			SELECT pool FROM sluice.volumes LEFT JOIN ` + volumeLocks + ` AS locks USING (id) GROUP BY pool
			HAVING count(pid) = 0 AND max(ends) < $1 AND max(written_at) < now() - interval '1 day'))`
)

// visit checks the Store's own volume, and takes one step for the others. Call it after a write.
func (s *Store) visit(now limit.Instant) {
	d := s.database
	if d == nil || s.closed || !s.running || s.counts.file == nil || s.counts.problem != "" || now < d.spares.visitAt {
		return
	}
	d.spares.visitAt = now.Add(visitInterval)
	volumes, err := d.list()
	if err == nil && s.counts.seed == s.engine.Seed() { // else the pool has not agreed on a seed yet
		err = s.tendSpares(now, volumes)
	}
	if err == nil {
		err = d.housekeep(now)
	}
	if err != nil {
		d.spares.freeSince = nil
		s.counts.failWrite(now, err)
	}
	s.updateReport()
}

// list returns the volumes of the pool. It fails unless the Store's own is as it was written.
func (d *database) list() (volumes []listedVolume, err error) {
	var v listedVolume
	var seed []byte
	targets := []any{&v.id, &v.writes, &v.node, &v.held, &v.spare, &seed, &v.seed.Born, &v.chargedTo, &v.ends}
	err = d.query(listVolumes, []any{d.pool}, targets, func() {
		copy(v.seed.Value[:], seed)
		volumes, v = append(volumes, v), listedVolume{}
	})
	own := volumeVersion{d.volume.id, d.volume.writes}
	if err == nil && own.writes > 0 && !slices.ContainsFunc(volumes, func(v listedVolume) bool { return v.volumeVersion == own }) {
		d.disconnect() // volume.lock finds out what has happened
		return nil, errChanged
	}
	return volumes, err
}

// housekeep measures and purges, if that is due.
func (d *database) housekeep(now limit.Instant) (err error) {
	if now >= d.spares.measureAt && d.volume.writes > 0 {
		d.spares.measureAt = now.Add(measureInterval)
		err = d.query(measureVolume, []any{d.volume.id}, []any{&d.volume.bytes}, func() {})
	}
	if err == nil && now >= d.spares.purgeAt {
		d.spares.purgeAt = now.Add(purgeInterval)
		_, err = d.exec(purgeVolumes, int64(now))
	}
	return err
}

// tendSpares changes the first free volume that needs it. One at a time keeps a write short, and bounds the memory.
func (s *Store) tendSpares(now limit.Instant, volumes []listedVolume) error {
	sp, seed := &s.database.spares, s.counts.seed
	before, waiting := sp.freeSince, false
	sp.freeSince = map[volumeVersion]limit.Instant{}
	var due []listedVolume
	for _, v := range unused(volumes, s.engine.Members().Peers) {
		if v.spare && v.ends > now && (v.seed.Value != seed.Value || v.seed == seed) {
			continue
		}
		since, seen := before[v.volumeVersion]
		if !seen {
			since = now
		}
		if sp.freeSince[v.volumeVersion], waiting = since, true; v.spare || now.Sub(since) >= spareDelay {
			due = append(due, v)
		}
	}
	if sp.restored = sp.restored && waiting; len(due) == 0 || s.hasSpare() {
		return nil
	}
	sp.visitAt = now
	return s.tend(now, &due[0])
}

// unused returns the free volumes, apart from those whose enforcer still runs and has only lost its connection.
func unused(volumes []listedVolume, peers []pool.Member) []listedVolume {
	away := map[limit.NodeID]bool{}
	for _, m := range peers {
		away[m.Name] = true
	}
	for _, v := range volumes {
		if v.held {
			delete(away, v.node)
		}
	}
	return slices.DeleteFunc(volumes, func(v listedVolume) bool { return v.held || !v.spare && away[v.node] })
}

func (s *Store) tend(now limit.Instant, v *listedVolume) (err error) {
	d, seed := s.database, s.counts.seed
	switch {
	case v.ends <= now:
		_, err = d.exec(deleteVolume, v.id, v.writes)
	case v.seed.Value != seed.Value:
		_, err = d.exec(markSpare, v.id, v.writes)
	case v.seed == seed || d.spares.restored || slices.Contains(v.chargedTo, int64(seed.Born)):
		_, err = d.exec(markCharged, v.id, v.writes, int64(seed.Born))
	default:
		err = s.readSpare(now, v)
	}
	return err
}

// readSpare gets the content of a volume that the pool lacks, for Recovery.chargeSpare. It marks the volume first, so
// that a crash does not charge it twice.
func (s *Store) readSpare(now limit.Instant, v *listedVolume) error {
	d := s.database
	spare := emptyStore(d, 0, s.log)
	spare.seed, spare.counts.file = s.counts.seed, &volume{database: d, id: v.id, hasValues: true}
	if err := spare.counts.read(now); err != nil && !errors.Is(err, errDamaged) {
		return err
	}
	marked, err := d.exec(markCharged, v.id, v.writes, int64(spare.seed.Born))
	if marked == 1 && err == nil {
		s.log.Info("the pool charges the counts of a volume that no enforcer uses", "volume", v.id, "counters", spare.table.len)
		s.swapSpare(spare)
	}
	return err
}

func (s *Store) hasSpare() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.spare != nil
}

func (s *Store) swapSpare(next *Store) (old *Store) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, s.spare = s.spare, next
	return old
}

// chargeSpare charges what Store.readSpare has got. Local counts stay for the next enforcer that claims the volume.
// Refunds wait until the counts of all volumes are likely to be charged.
func (r *Recovery) chargeSpare(now limit.Instant) {
	if r.spareSeed != r.Store.Seed() {
		r.spareRefunds, r.spareSeed = nil, r.Store.Seed()
	}
	if len(r.spareRefunds) > 0 && now >= r.spareRefundAt {
		r.charge(now, r.spareRefunds, false)
		r.spareRefunds = nil
	}
	spare := r.Store.swapSpare(nil)
	if spare == nil || spare.seed != r.spareSeed { // under another seed, the next visit reads it again
		return
	}
	for k, c := range spare.All() {
		switch {
		case r.Engine.IsLocal(estimate.ID{Limit: c.Limit, Variant: c.Variant}):
		case c.Tokens < 0:
			r.spareRefunds = append(r.spareRefunds, keyedCount{k, c})
		default:
			r.charge(now, []keyedCount{{k, c}}, false)
		}
	}
	r.spareRefundAt = now.Add(spareDelay + refundDelay)
	r.restoreHolds(now, spare)
}
