package call

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/tally"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Tally is the Operation that counts hits as envoyproxy/ratelimit does. When it is complete, each of
// Call.Hits has its total. It never returns an error.
type Tally struct {
	Tallies engine.Tallies
	Call    tally.Call // Step sets its Waiter

	waiter tallyWaiter
	watch  stopwatch
}

// tallyWaiter tells the owners' answer from a stray wake-up. Hits must never be added twice, so a
// Tally cannot simply ask the engine again.
type tallyWaiter struct {
	answered atomic.Bool
	next     Waiter
}

// Wake implements Waiter.
func (w *tallyWaiter) Wake() {
	w.answered.Store(true)
	w.next.Wake()
}

// Step implements Operation. Only the Waiter of the first step is woken.
func (t *Tally) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	if t.watch.running {
		return !t.waiter.answered.Load(), nil
	}
	t.watch.start(now)
	t.waiter.next, t.Call.Waiter = w, &t.waiter
	return t.Tallies.Begin(now, &t.Call), nil
}

// Timeout implements Operation.
func (t *Tally) Timeout(now limit.Instant) limit.Span { return t.watch.remaining(now, tally.Patience) }

// Expire implements Operation. Hits without an answer are counted at this node.
func (t *Tally) Expire(limit.Instant) error {
	t.Tallies.Finish(&t.Call)
	return nil
}

// Cancel implements Operation. Hits that were already sent stay counted.
func (t *Tally) Cancel(limit.Instant) { t.Tallies.Finish(&t.Call) }
