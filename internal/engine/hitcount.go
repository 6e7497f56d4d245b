package engine

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
)

// Tallies counts as envoyproxy/ratelimit does, apart from the policies. It is safe for concurrent use.
type Tallies struct{ e *core }

// Tallies gives access to the hit counts, which emulate the counters of envoyproxy/ratelimit. The engine must have been
// created with Options.Tallies.
func (e *core) Tallies() Tallies { return Tallies{e} }

// Key hashes the parts that identify a hit count, and the length of its window, into its key.
func (t Tallies) Key(per limit.Span, parts []string) limit.Key {
	return match.Hash(t.e.meters.rules().Seed, uint64(per), parts)
}

// Begin counts the hits of a call. If it returns true, some owners have to answer: wait for the call's Waiter or for
// hitcount.Patience, and then call Finish.
func (t Tallies) Begin(now limit.Instant, c *hitcount.Call) (waits bool) {
	e := t.e
	e.mu.Lock()
	defer e.mu.Unlock()
	defer e.wakeForHitsLocked(now, e.hitCounts.HasWaiters(now))
	waits = e.hitCounts.Begin(now, c)
	if waits {
		e.requestFlush()
	}
	return waits
}

// Finish ends a call that Begin left waiting. Hits whose owners have not answered are counted at this node.
func (t Tallies) Finish(c *hitcount.Call) {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	t.e.hitCounts.Finish(c)
}

// Total returns a hit count as this node knows it, without asking its owner.
func (t Tallies) Total(id hitcount.ID) uint64 {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	return t.e.hitCounts.Total(id)
}

// WithNode gives a storage access to the hit counts. All calls wait for f, so it must be brief, and must not call the Engine.
func (t Tallies) WithNode(f func(*hitcount.Node)) {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	f(t.e.hitCounts)
}

// wakeForHitsLocked asks the driver for a Tick if calls have just begun to wait for hit counts. hadWaiters says whether any
// were waiting before.
func (e *core) wakeForHitsLocked(now limit.Instant, hadWaiters bool) {
	if !hadWaiters && e.hitCounts.HasWaiters(now) {
		e.requestTick()
	}
}
