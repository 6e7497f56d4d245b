package call

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
)

// CountHits is the Operation that counts hits as envoyproxy/ratelimit does. When it is complete, each of
// Call.Hits has its total. It never returns an error.
type CountHits struct {
	Tallies engine.Tallies
	Call    hitcount.Call // Step sets its Waiter

	waiter hitWaiter
	watch  stopwatch
}

// hitWaiter tells the owners' answer from a stray wake-up. Hits must never be added twice, so a
// CountHits cannot simply ask the engine again.
type hitWaiter struct {
	answered atomic.Bool
	next     Waiter
}

// Wake notes that the owners of the hit counts have answered, and wakes the waiting call.
func (w *hitWaiter) Wake() {
	w.answered.Store(true)
	w.next.Wake()
}

// Step counts the call's hits the first time, and is then pending until their owners have answered. Only the Waiter of the
// first step is woken.
func (t *CountHits) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	if t.watch.running {
		return !t.waiter.answered.Load(), nil
	}
	t.watch.start(now)
	t.Call.Waiter = &t.waiter
	t.waiter.next = w
	return t.Tallies.Begin(now, &t.Call), nil
}

// Timeout returns how much longer to wait for the owners of the hit counts.
func (t *CountHits) Timeout(now limit.Instant) limit.Span {
	return t.watch.remaining(now, hitcount.Patience)
}

// Expire stops waiting for the owners. Hits without an answer are counted at this node.
func (t *CountHits) Expire(limit.Instant) error {
	t.Tallies.Finish(&t.Call)
	return nil
}

// Cancel ends a call whose caller has left. Hits that were already sent stay counted.
func (t *CountHits) Cancel(limit.Instant) { t.Tallies.Finish(&t.Call) }
