package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/tally"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// Tallies counts as envoyproxy/ratelimit does, apart from the policies. It is safe for concurrent use.
type Tallies struct{ e *Engine }

// Tallies returns the tallies of an engine with Options.Tallies.
func (e *Engine) Tallies() Tallies { return Tallies{e} }

// Key returns the key of a tally with a window of some length.
func (t Tallies) Key(per limit.Span, parts []string) limit.Key {
	return match.Hash(t.e.meters.rules().Seed, uint64(per), parts)
}

// Begin is tally.Node.Begin.
func (t Tallies) Begin(now limit.Instant, c *tally.Call) (waits bool) {
	e := t.e
	e.mu.Lock()
	defer e.mu.Unlock()
	defer e.wakeForTalliesLocked(now, e.tallies.HasWaiters(now))
	waits = e.tallies.Begin(now, c)
	if waits {
		e.requestFlush()
	}
	return waits
}

// Finish is tally.Node.Finish.
func (t Tallies) Finish(c *tally.Call) {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	t.e.tallies.Finish(c)
}

// Total is tally.Node.Total.
func (t Tallies) Total(id tally.ID) uint64 {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	return t.e.tallies.Total(id)
}

// wakeForTalliesLocked asks for a Tick when the first call arrives after an idle time.
func (e *Engine) wakeForTalliesLocked(now limit.Instant, hadWaiters bool) {
	if !hadWaiters && e.tallies.HasWaiters(now) {
		e.requestTick()
	}
}
