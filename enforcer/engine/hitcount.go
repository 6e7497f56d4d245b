package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/hitcount"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// Tallies counts as envoyproxy/ratelimit does, apart from the policies. It is safe for concurrent use.
type Tallies struct{ e *Engine }

// Tallies returns the hit counts of an engine with Options.Tallies.
func (e *Engine) Tallies() Tallies { return Tallies{e} }

// Key returns the key of a hit count with a window of some length.
func (t Tallies) Key(per limit.Span, parts []string) limit.Key {
	return match.Hash(t.e.meters.rules().Seed, uint64(per), parts)
}

// Begin is hitcount.Node.Begin.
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

// Finish is hitcount.Node.Finish.
func (t Tallies) Finish(c *hitcount.Call) {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	t.e.hitCounts.Finish(c)
}

// Total is hitcount.Node.Total.
func (t Tallies) Total(id hitcount.ID) uint64 {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	return t.e.hitCounts.Total(id)
}

// wakeForHitsLocked asks for a Tick when the first call arrives after an idle time.
func (e *Engine) wakeForHitsLocked(now limit.Instant, hadWaiters bool) {
	if !hadWaiters && e.hitCounts.HasWaiters(now) {
		e.requestTick()
	}
}
