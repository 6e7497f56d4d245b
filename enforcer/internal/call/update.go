package call

import (
	"errors"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// updateTimeout is how long a caller waits while the pool replaces the owner of its hold.
const updateTimeout = 2 * limit.Second

// The errors of an Update. Each front end maps them to its own status codes.
var (
	ErrHoldSettled = errors.New("the hold is settled: reserve again")
	ErrHoldExpired = errors.New("the hold has expired, and its tokens have returned: send the cost with POST /v1/check/DOMAIN, and use a longer timeout")
	ErrHoldUnknown = errors.New("there is no such hold: it ended long ago, or never existed")
	ErrNoAnswer    = errors.New("the enforcer that keeps the hold does not answer: try again")
)

// Update is the Operation that settles or renews the holds of one request. If several of them fail,
// it returns the error of the first. Create one with NewSettle or NewRenew.
type Update struct {
	engine   *engine.Engine
	requests []hold.Ask
	results  []hold.Result // by position in requests
	watch    stopwatch
}

// NewSettle returns the Update for a caller's settlement. Holds are the IDs of its handle. Random identifies
// the call, so that it takes effect only once.
func NewSettle(e *engine.Engine, holds []hold.ID, cost limit.Amount, random uint64) *Update {
	if onlyReturnsSlots(holds, cost) {
		return newUpdate(e, holds, hold.KeepEstimate(), random)
	}
	return newUpdate(e, holds, realCost(cost), random)
}

// onlyReturnsSlots reports whether a caller's settlement leaves the reserved tokens charged. A cost of 0 is how
// callers return a slot, so it cancels only a hold without one.
func onlyReturnsSlots(holds []hold.ID, cost limit.Amount) bool { return cost == 0 && len(holds) > 1 }

// realCost returns the request that replaces the reserved tokens by a cost. With 0 it refunds all of them.
func realCost(cost limit.Amount) hold.Ask {
	return hold.Ask{Op: hold.Settle, Cost: min(max(0, cost), decide.MaxRequests)}
}

// NewRenew returns an Update that makes holds last for a timeout from now. Random is as for NewSettle.
func NewRenew(e *engine.Engine, holds []hold.ID, timeout limit.Span, random uint64) *Update {
	return newUpdate(e, holds, hold.Ask{Op: hold.Renew, Timeout: timeout}, random)
}

func newUpdate(e *engine.Engine, holds []hold.ID, template hold.Ask, random uint64) *Update {
	u := &Update{engine: e, requests: make([]hold.Ask, len(holds)), results: make([]hold.Result, len(holds))}
	for i, id := range holds {
		// Each request needs its own number, and 0 and 1 are reserved.
		template.Hold, template.Number = id, (random+uint64(i)<<2)|2
		u.requests[i], u.results[i] = template, hold.Waiting
	}
	return u
}

// Step implements Operation.
func (u *Update) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	u.watch.start(now)
	for i, r := range u.requests {
		if u.results[i] == hold.Waiting {
			u.results[i] = u.engine.AskHold(now, r, w)
			pending = pending || u.results[i] == hold.Waiting
		}
	}
	for i := 0; !pending && err == nil && i < len(u.requests); i++ {
		// All holds after the first are slots. If one has ended early, the update still takes effect.
		if i == 0 || u.results[i] == hold.NoAnswer {
			err = errorOf(u.requests[i].Op, u.results[i])
		}
	}
	return pending, err
}

// Timeout implements Operation.
func (u *Update) Timeout(now limit.Instant) limit.Span { return u.watch.remaining(now, updateTimeout) }

// Expire implements Operation. The engine keeps trying, so the update may still take effect.
func (u *Update) Expire(now limit.Instant) error {
	_, err := u.Step(now, nil)
	return err
}

// Send starts the update, and does not wait for its result.
func (u *Update) Send(now limit.Instant) { _ = u.Expire(now) }

// Cancel implements Operation. The update is still sent, because the cost is real even if the
// caller has left.
func (u *Update) Cancel(now limit.Instant) { u.Send(now) }

func errorOf(op hold.Op, result hold.Result) error {
	switch {
	case result == hold.Done, result == hold.Settled && op == hold.Settle:
		return nil
	case result == hold.Settled:
		return ErrHoldSettled
	case result == hold.Expired:
		return ErrHoldExpired
	case result == hold.Unknown:
		return ErrHoldUnknown
	}
	return ErrNoAnswer
}
