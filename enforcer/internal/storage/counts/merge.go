package counts

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file moves rows between the Store and its engine. It has no clock and no goroutine: a driver calls Start until it
// returns true, Step from the beginning and as often as NextStep says, and Stop at the end.

const (
	// writeInterval is the longest time between two writes. It leaves the disk 100 ms to have a change within half a
	// second. Larger: a crash loses more counts. Smaller: more writes.
	writeInterval = 400 * limit.Millisecond

	// drainInterval is how often the Store takes the engine's changes. Each time, shared counters report to their owners.
	// Larger: a crash loses more. Smaller: more messages.
	drainInterval = writeInterval / 4

	// After a restart, the enforcers of a pool find each other within moments. Stored rows wait until the pool has not
	// changed for stableTime, but at most for maxWait. Larger: enforcers become ready later. Smaller: unshared tokens that
	// are in transit during a change may count twice.
	stableTime, maxWait = 500 * limit.Millisecond, 3 * limit.Second

	// settleTime is how long the pool must be unchanged before all its enforcers have added their unshared tokens.
	settleTime = 3 * limit.Second

	// shrinkTime is how long the pool must have been smaller before the file records its new size. Larger: a restart just after a
	// scale-down waits for volumes that will not return. Smaller: enforcers that crash one by one do not wait for each other.
	shrinkTime = 3 * limit.Second
)

// progress is what the engine has of the stored rows.
type progress struct {
	started bool
	seed    gossip.Seed // of the engine at the last merge
	loads   uint64      // of the Store at that time
	imports uint64      // Engine.Recording's changes at the last import; 0: there was none

	waitingSince limit.Instant // for a stable pool; 0: not waiting
	inMinority   bool          // the merge has reached no owner
	refunds      []keyedLevel  // rows with a refund that has to follow the tokens of other enforcers

	drainedAt, writtenAt, fullAt limit.Instant // fullAt is when the pool last had Store.enforcers
	tenure                       tenure
}

// Start merges the stored rows, unless it must wait for a stable pool. Call it once the engine has its policies and has
// joined its pool. The enforcer may answer calls when Start has returned true.
func (s *Store) Start(now limit.Instant) (done bool) {
	s.stepMu.Lock()
	defer s.stepMu.Unlock()
	if !s.progress.started {
		if !s.follows() {
			s.write(now)
		}
		s.rereadRecords(now)
		s.progress.started = s.merge(now)
		s.hasStarted.Store(s.progress.started)
	}
	return s.progress.started
}

// Step does whatever is due. If it returns true, call Write. A driver may do that in the background, so that a slow
// disk does not delay the next Step.
func (s *Store) Step(now limit.Instant) (write bool) {
	s.stepMu.Lock()
	defer s.stepMu.Unlock()
	p := &s.progress
	if !s.follows() {
		return true // the engine's changes belong in the next files
	}
	if p.started && s.merge(now) {
		if p.inMinority && !s.engine.Minority() {
			p.inMinority = false
			s.eachLevel(now, func(k limit.Key, l *record.Level) { s.engine.MergeLevel(now, k, l) })
		}
		s.importRows(now, true)
		if now.Sub(p.drainedAt) >= drainInterval || p.inMinority { // the next enforcer's seed may empty the engine
			s.drain(now)
			s.countEnforcers(now)
			s.establish(now)
			write = s.hasDueHolds(now)
		}
	}
	write = write || now.Sub(p.writtenAt) >= writeInterval
	if write {
		p.writtenAt = now
	}
	return write
}

// NextStep returns how long a driver may sleep after a Step. That is poll while the Store waits for its pool.
func (s *Store) NextStep(now limit.Instant, poll limit.Span) limit.Span {
	s.stepMu.Lock()
	defer s.stepMu.Unlock()
	p := &s.progress
	settled := now.Sub(s.engine.PoolSince()) >= settleTime // until then, a new peer may bring another seed
	if !p.started || p.inMinority || !settled {
		return poll
	}
	drainAt := p.drainedAt.Add(drainInterval)
	// A write may wait one poll for a drain. So the two soon share a wake-up, and the write includes the newest changes.
	writeAt := p.writtenAt.Add(writeInterval + poll)
	if sleep := min(drainAt, writeAt).Sub(now); sleep > 0 {
		return sleep
	}
	return poll // Step waits for other files or for a merge
}

// Stop writes the last changes, and closes the Store.
func (s *Store) Stop(now limit.Instant) error {
	s.stepMu.Lock()
	defer s.stepMu.Unlock()
	s.writeAll(now)
	return s.Close()
}

// Flush writes all changes so far to a folder, so that a crash does not undo them. A database gets them in its own time.
// It returns false while the Store waits for the pool to keep a new hash seed, because a restart would not resume that seed yet.
func (s *Store) Flush(now limit.Instant) (done bool) {
	if s.database != nil {
		return true
	}
	s.stepMu.Lock()
	defer s.stepMu.Unlock()
	s.writeAll(now)
	return s.Seed().Value == s.engine.Seed().Value
}

func (s *Store) writeAll(now limit.Instant) {
	if s.progress.started && s.follows() {
		s.drain(now)
	}
	s.makeHoldsDue()
	s.write(now)
}

// merge gives the engine the stored rows if it has another seed than at the last time, or if the Store has read more.
// A pool that has the stored seed has kept its counters, and needs only those of Local limits. It returns false
// while it waits.
func (s *Store) merge(now limit.Instant) (done bool) {
	p := &s.progress
	seed, clears := s.engine.Keys()
	s.mu.Lock()
	loads := s.loads
	lost := seed != s.seed
	follows := clears == s.clears
	s.mu.Unlock()
	if p.started && p.seed == seed && p.loads == loads || !follows {
		return follows
	}
	if p.waitingSince == 0 || p.loads != loads { // first, so that the owners get the records while the pool settles
		if p.loads != loads {
			s.convertCounts(now, lost)
		}
		p.seed = gossip.Seed{}
		p.loads = loads
		p.imports = 0
		p.waitingSince = now
		s.importRows(now, !lost)
	}
	stable := !s.hasPeers || now.Sub(s.engine.PoolSince()) >= stableTime || now.Sub(p.waitingSince) >= maxWait
	if lost && !stable || !s.setSeed(seed, clears, loads) {
		return false
	}
	// Write first, so that a crash does not add the unshared tokens twice. A file that cannot be written does not tell
	// whether a running pool has them.
	adds := s.database != nil || s.write(now) == seed || p.started || !s.engine.FoundRunningPool()
	s.mergeRows(now, lost, adds)
	p.seed = seed
	p.waitingSince = 0
	p.inMinority = lost && s.engine.Minority()
	p.tenure = tenure{}
	s.drain(now)
	s.makeHoldsDue() // the volumes that they came from may be deleted after the next write
	s.engine.VolumeLoaded(now)
	s.log.Info("read the stored counts", "counters", s.Report().Counters, "kept_by_the_pool", !lost)
	s.returnIfChosen(now)
	return true
}

// mergeRows merges the levels and holds, or if the pool has not lost them, only the levels of Local limits.
func (s *Store) mergeRows(now limit.Instant, lost, addsUnshared bool) {
	s.progress.refunds = nil
	ms := s.meters(now)
	s.eachLevel(now, func(k limit.Key, l *record.Level) {
		if lost || ms.of(l.Rule.Limit, l.Rule.Variant).local {
			s.engine.MergeLevel(now, k, l)
		}
		if lost && addsUnshared && l.Unshared < 0 {
			s.progress.refunds = append(s.progress.refunds, keyedLevel{k, *l})
		} else if lost && addsUnshared {
			s.addUnshared(now, k, l)
		}
	})
	s.mergeHolds(now, lost)
}

func (s *Store) addUnshared(now limit.Instant, k limit.Key, l *record.Level) {
	if tokens := l.UnsharedAt(now); tokens != 0 {
		id := estimate.ID{Key: k, Limit: l.Rule.Limit, Variant: l.Rule.Variant}
		s.engine.ChargeAgain(now, id, func(*decide.Params) limit.Amount { return tokens }, false)
	}
}

// eachLevel calls f for the rows that count now.
func (s *Store) eachLevel(now limit.Instant, f func(limit.Key, *record.Level)) {
	for k, l := range s.All() {
		if l.Ends() > now && !l.IsFuture(now) {
			f(k, &l)
		}
	}
}

// importRows moves the rows of the limits that have got records since its last call.
func (s *Store) importRows(now limit.Instant, poolHasThem bool) {
	if changes := s.engine.RecordingsBegun(); changes != s.progress.imports {
		s.drain(now)
		s.progress.imports = changes
		s.importCounts(now, poolHasThem)
		s.importLevels(now, poolHasThem)
	}
}

// drain copies the engine's changes to the Store. While the Store has the counts of an old file, these are the charges at this
// enforcer. When the pool has settled, levels replace them all.
func (s *Store) drain(now limit.Instant) {
	p := &s.progress
	e := s.engine
	if e.Seed() != p.seed {
		return
	}
	p.drainedAt = now
	settled := !e.Minority() && now.Sub(e.PoolSince()) >= settleTime
	if settled {
		for i := range p.refunds {
			s.addUnshared(now, p.refunds[i].key, &p.refunds[i].Level)
		}
		p.refunds = nil
	}
	scope := engine.ChangedLevels
	switch {
	case !s.hasOwnCounts():
	case settled:
		scope = engine.AllLevels
	default:
		scope = engine.OwnCharges
	}
	if changes, ok := e.Changes(now, p.seed, scope); ok {
		s.apply(now, changes.Levels, scope == engine.AllLevels)
		s.addHolds(now, changes.Holds)
	}
}

func (s *Store) hasOwnCounts() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.own
}

// apply changes the table. With dropsOwn, it first deletes the counts of an old file.
func (s *Store) apply(now limit.Instant, changes []record.LevelChange, dropsOwn bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if dropsOwn {
		s.table.dropOwn()
	}
	for i := range changes {
		s.table.apply(now, &changes[i])
	}
}

// countEnforcers notes how many enforcers the pool has, and whether they take over from this one. So they wait for each other
// after a restart.
func (s *Store) countEnforcers(now limit.Instant) {
	if s.database != nil { // each enforcer reads all volumes
		return
	}
	members := s.engine.Members()
	lacks := func(m pool.Member) bool { return m.Guest || !m.Owns || !m.Reachable }
	n := 1 + len(slices.DeleteFunc(slices.Clone(members.Peers), lacks))
	s.mu.Lock()
	defer s.mu.Unlock()
	if !members.Minority {
		s.outlived = !members.Self.Owns
	}
	if p := &s.progress; n >= s.enforcers || members.Minority || p.fullAt == 0 {
		p.fullAt = now
		s.enforcers = max(n, s.enforcers)
	} else if now.Sub(p.fullAt) >= shrinkTime {
		s.enforcers = n
	}
}
