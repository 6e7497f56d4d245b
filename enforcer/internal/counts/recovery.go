package counts

import (
	"sync"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

const (
	// writeInterval is the time between two writes. It leaves the disk 100 ms to have a change within half a
	// second. Larger: a crash loses more counts. Smaller: more writes.
	writeInterval = 400 * limit.Millisecond

	// refundDelay is how long refunds wait after a restart. They only have an effect once the other
	// enforcers have charged the tokens that they belong to.
	refundDelay = 3 * limit.Second

	// After a restart, the enforcers of a pool find each other within moments. The stored counts wait until
	// the pool has not changed for stableTime, but at most for maxWait. Larger: enforcers become ready
	// later. Smaller: counts that are in transit during a change may count twice.
	stableTime = 500 * limit.Millisecond
	maxWait    = 3 * limit.Second
)

// Phase is the state of a Recovery.
//
//	Starting   → Steady      Start: the pool kept the counts
//	Starting   → Refunding   Start: the pool has a new hash seed, so the counts were charged again
//	Refunding  → Steady      refundDelay has passed
//	Steady,
//	Refunding  → Reseeding   the pool has agreed on another seed, which empties the engine's counters
//	Reseeding  → Refunding   the pool is stable, and the counts were charged again
type Phase uint8

// The phases.
const (
	Starting  Phase = iota // the enforcer does not answer calls yet
	Reseeding              // the counts wait for a stable pool
	Refunding              // the negative counts wait for refundDelay
	Steady                 // the engine has all stored counts
)

// String returns the name of the phase.
func (p Phase) String() string { return [...]string{"Starting", "Reseeding", "Refunding", "Steady"}[p] }

// RecoveryOptions configure a Recovery.
type RecoveryOptions struct {
	Store    *Store
	Engine   *engine.Engine // the one of Store.Attach
	Feed     *usage.Feed    // drains Engine, and has Store among its consumers
	HasPeers bool           // false: the enforcer is the whole pool
}

// Recovery moves counts between an engine and a Store: it records new usage, and charges the stored counts
// again when the pool has lost them. It has no clock and no goroutine. A driver calls Start until it
// returns true, Step every few milliseconds from the beginning, and Stop at the end. It is safe for
// concurrent use.
type Recovery struct {
	RecoveryOptions

	mu           sync.Mutex
	phase        Phase
	drainedAt    limit.Instant
	waitingSince limit.Instant // for a stable pool; 0: not waiting
	refundAt     limit.Instant
	generation   uint64 // of the Store, when the Recovery last looked
	imports      uint64 // Engine.Recording's changes at the last import; 0: there was none
	tenure       tenure

	// The counts as of the moment when the engine started over with empty counters. The engine already
	// has any later usage.
	charges, refunds []keyedCount

	// The negative counts of spare volumes, when they are due, and the seed under which they were read.
	spareRefunds  []keyedCount
	spareRefundAt limit.Instant
	spareSeed     gossip.Seed
}

// NewRecovery returns a Recovery in the phase Starting.
func NewRecovery(o RecoveryOptions) *Recovery { return &Recovery{RecoveryOptions: o} }

// Phase returns the current phase.
func (r *Recovery) Phase() Phase {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.phase
}

// Start charges the stored counts, unless it must wait for a stable pool. Call it once the engine has its
// policies and has joined its pool. The enforcer may answer calls when Start has returned true.
func (r *Recovery) Start(now limit.Instant) (done bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.phase != Starting {
		return true
	}
	if !r.Store.follows() {
		r.Store.write(now)
	}
	r.noteGeneration()
	r.migrate(now) // first, so that the owners get the counts while the pool settles
	if r.poolIsStable(now) {
		r.snapshot()
		r.restore(now)
	}
	return r.phase != Starting
}

// Step does whatever is due. If it returns true, call Store.Write. A driver may do that in the
// background, so that a slow disk does not delay the next Step.
func (r *Recovery) Step(now limit.Instant) (write bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.Store.follows() {
		return true // the engine's changes belong in the next files
	}
	if r.noteGeneration() && r.phase != Starting {
		r.snapshot() // before drain: the engine has kept all usage under its new keys
		r.phase = Reseeding
	}
	newSeed := r.phase != Starting && r.Engine.Seed() != r.Store.Seed()
	reseeds := newSeed && r.phase != Reseeding
	if write = reseeds || now.Sub(r.drainedAt) >= writeInterval; write {
		r.drain(now)
		r.establish(now)
	}
	if reseeds {
		r.snapshot()
		r.phase = Reseeding
	}
	switch {
	case r.phase == Reseeding && r.poolIsStable(now):
		r.restore(now)
	case r.phase == Refunding && now >= r.refundAt:
		r.charge(now, r.refunds, false)
		r.phase, r.refunds = Steady, nil
	}
	if r.phase != Starting {
		r.migrate(now)
	}
	if r.phase >= Refunding {
		r.chargeSpare(now)
	}
	return write
}

// noteGeneration reports whether the Store has changed to the files of another hash seed since the last call.
func (r *Recovery) noteGeneration() bool {
	generation := r.Store.generation()
	if generation == r.generation {
		return false
	}
	r.generation, r.imports = generation, 0
	return true
}

// migrate imports the counts of the limits that have got records since the last call.
func (r *Recovery) migrate(now limit.Instant) {
	if recording, changes := r.Engine.Recording(); recording && changes != r.imports {
		r.drain(now)
		r.Store.importCounts(now, r.phase == Steady)
		r.imports = changes
	}
}

// Stop writes the last counts, and closes the Store.
func (r *Recovery) Stop(now limit.Instant) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Store.follows() {
		r.drain(now)
	}
	r.Store.write(now)
	return r.Store.Close()
}

// drain copies the engine's changes to the store. Some wait until the engine has what is stored:
//   - the settlements at a starting enforcer, which the snapshot would charge again
//   - all holds, because a peer may have sent an outdated copy
func (r *Recovery) drain(now limit.Instant) {
	if r.drainedAt = now; r.phase == Starting {
		return
	}
	r.Feed.Drain(now)
	if r.phase != Reseeding {
		r.Store.AddHolds(now, r.Engine.TakeHolds)
	}
}

// poolIsStable reports whether the counts may be charged now.
func (r *Recovery) poolIsStable(now limit.Instant) bool {
	if !r.HasPeers || r.Engine.Seed() == r.Store.Seed() {
		return true
	}
	if r.waitingSince == 0 {
		r.waitingSince = now
	}
	return now.Sub(r.Engine.PoolSince()) >= stableTime || now.Sub(r.waitingSince) >= maxWait
}

// snapshot sets the counts to charge again.
func (r *Recovery) snapshot() {
	r.charges, r.refunds = nil, nil
	for k, c := range r.Store.All() {
		if c.Tokens < 0 {
			r.refunds = append(r.refunds, keyedCount{k, c})
		} else {
			r.charges = append(r.charges, keyedCount{k, c})
		}
	}
}

// restore charges the snapshot if the pool does not have it: all enforcers had stopped, or the pool has
// agreed on another hash seed. Limits that are not shared are charged in any case.
func (r *Recovery) restore(now limit.Instant) {
	s := r.Store
	seed, clears := r.Engine.Keys()
	keptByPool := seed == s.Seed()
	if clears != r.generation || !s.setSeed(seed, clears) {
		return // the snapshot has other keys
	}
	// Write before charging, so that a crash in between does not charge the counts twice. A file that cannot be
	// written does not tell whether an earlier run has charged them to a pool that is still running.
	if s.write(now) != seed && r.phase == Starting && r.Engine.FoundRunningPool() {
		keptByPool = true
	}
	r.charge(now, r.charges, keptByPool)
	r.charges, r.waitingSince = nil, 0
	if keptByPool {
		r.phase, r.refunds = Steady, nil
		s.dropHolds()
	} else {
		r.phase, r.refundAt = Refunding, now.Add(refundDelay)
		r.restoreHolds(now, s)
	}
	s.log.Info("read the stored counts", "counters", s.Report().Counters, "kept_by_the_pool", keptByPool)
}

func (r *Recovery) restoreHolds(now limit.Instant, from *Store) {
	from.EachHold(func(at limit.Instant, value []byte) {
		if err := r.Engine.RestoreHold(now, value, now.Sub(at)); err != nil {
			from.log.Warn("a stored hold is lost", "error", err)
		}
	})
}

func (r *Recovery) charge(now limit.Instant, counts []keyedCount, onlyLocal bool) {
	for i := range counts {
		c := &counts[i]
		left := func(p *decide.Params) limit.Amount { return c.Left(p, now) }
		r.Engine.ChargeAgain(now, estimate.ID{Key: c.key, Limit: c.Limit, Variant: c.Variant}, left, onlyLocal)
	}
}
