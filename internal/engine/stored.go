package engine

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// TakeOwn calls f for the tokens that clients have used at this node since the last call, see
// account.Own. It needs Options.KeepOwn. With Options.KeepLevels, use Changes instead.
func (e Storage) TakeOwn(f func(*account.Own)) { e.store.TakeOwn(f) }

// Seed returns the hash seed that the pool has agreed on, as far as this node knows.
func (e *core) Seed() gossip.Seed {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.gossip.Seed()
}

// Keys returns the pool's hash seed, and how often its value has changed at this node. Each change gives all counters new
// keys, and clears the records and hit counts.
func (e Storage) Keys() (seed gossip.Seed, clears uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.gossip.Seed(), e.clears
}

// KeepSeed tells the node that it has stored usage under its hash seed, which another seed would make useless. It then refuses
// a younger seed, unless that is confirmed or established. Call it before the first SetView.
func (e Storage) KeepSeed() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gossip.KeepSeed()
}

// EstablishSeed tells the node that its pool has stored usage under its hash seed for a long time. A joining node then adopts
// this seed even if it has stored usage under another one, unless that is established too.
func (e Storage) EstablishSeed(now limit.Instant) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gossip.Establish(now)
}

// ConfirmSeed tells the node that volumes with an older hash seed are left over, see gossip.Node.Confirm.
func (e Storage) ConfirmSeed(now limit.Instant) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gossip.Confirm(now)
}

// ProtectsSeed reports whether the pool's hash seed is confirmed or established, so that only a user may replace it.
func (e Storage) ProtectsSeed() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.gossip.ProtectsSeed()
}

// EstablishTime is how long a pool must have had usage to count as established, even without storage. If a pool finds earlier
// counts in its storage, it gives up its own counts unless it is established, in which case a user has to choose. Larger: a pool
// that gets storage with earlier counts loses more of its own usage. Smaller: there is less time to revert the removal of a pool
// before that choice becomes necessary.
const EstablishTime = limit.Hour

// establishLocked protects the seed once this node has had usage records or lasting hit counts for EstablishTime.
func (e *core) establishLocked(now limit.Instant) {
	if e.records.Len()+e.hitCounts.Lasting() == 0 || e.usedSince == 0 {
		e.usedSince = now
	}
	if now.Sub(e.usedSince) >= EstablishTime {
		e.gossip.Establish(now)
	}
}

// FoundRunningPool reports whether this node got its seed from a pool that was running before it joined.
func (e Storage) FoundRunningPool() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.gossip.FoundRunningPool()
}

// CurrentRecordRule returns the present rule for the record of a counter that was charged under an earlier policy, or nil if
// the limit has no records now. If the counter's override is gone, it uses the limit's rate with the longest period.
func (e Storage) CurrentRecordRule(id uint64, variant uint16) *record.Rule {
	e.mu.Lock()
	defer e.mu.Unlock()
	current, _, _ := e.meters.currentMeterLocked(estimate.ID{Limit: id, Variant: variant})
	return e.RecordRule(current.Limit, current.Variant)
}

// PoolSince returns the time of the last change of the pool. A cost
// that is on its way to an owner during a change may count twice.
func (e *core) PoolSince() limit.Instant {
	e.mu.Lock()
	defer e.mu.Unlock()
	return max(e.protocols.since, e.protocols.changedAt)
}

// ChargeAgain restores usage from before a restart of this node. The function tokens computes the amount to charge under the
// limit's current parameters. Set onlyLocal if the pool kept running: shared counters still have the usage, and are skipped.
// With Options.KeepRecords, counters with a record are skipped too.
func (e Storage) ChargeAgain(now limit.Instant, id estimate.ID, tokens func(*decide.Params) limit.Amount, onlyLocal bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	id, ref, ok := e.meters.storedMeterLocked(now, id)
	if !ok {
		return
	}
	poolHasUsage := onlyLocal && !e.store.Local(ref)
	if poolHasUsage {
		return
	}
	if e.savesRecords && e.meters.rules().Records(id.Limit, id.Variant) {
		return
	}
	params, _ := e.store.Rule(ref)
	if cost := tokens(params); cost != 0 {
		e.backends.adjustLocked(now, id, ref, cost, causeRestored)
	}
}

// RestoreHold loads a stored hold after a restart of the whole pool. value comes from Changes, and age is the time since
// that call.
func (e Storage) RestoreHold(now limit.Instant, value []byte, age limit.Span) error {
	e.holds.open(now)
	defer e.holds.close()
	return e.holds.Restore(now, value, age)
}
