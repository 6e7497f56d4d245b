package call

import (
	"context"
	"time"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Inline is the state of a request from a proxy in this process. Such a proxy must never block, and
// it sees the end of each request, so its requests take slots. The zero value is ready to use.
type Inline struct {
	Call
	op Reserve // only its Check runs if the request has nothing to hold
}

// Holds returns the holds to pass to Frontend.End when a decided request ends.
func (c *Inline) Holds() Holds {
	holds := c.op.Holds()
	if !holds.IsZero() && c.op.Request.UnknownCost {
		holds.estimated = c.op.Reservation.Limits()
	}
	return holds
}

// Step advances a request like Runner.Step. If reserveFor is above 0, the request's tokens stay
// reserved for that long. Pass the same arguments in each step.
func (f *Frontend) Step(c *Inline, req *request.Request, ans *request.Answer, reserveFor time.Duration, w Waiter) (pending bool, err error) {
	if c.Operation == nil {
		reserves := reserveFor != 0 || f.Engine.HasSlots()
		if !reserves && f.decideDirectly(req, ans) {
			return false, nil
		}
		c.op.Check = Check{Engine: f.Engine, Request: req, Answer: ans}
		c.Call = Call{Operation: &c.op.Check, Caller: req.Caller}
		if reserves {
			c.op.Reservation, c.Operation = newReservation(reserveFor), &c.op
		}
	}
	if pending, err = f.Runner.Step(&c.Call, w); !pending {
		f.Record(req, ans)
	}
	return pending, unlessCallerLeft(err)
}

// Cancel ends a pending request whose client has left, and returns whatever it holds.
func (f *Frontend) Cancel(c *Inline) {
	f.Runner.Cancel(&c.Call)
	f.Record(c.op.Request, c.op.Answer)
}

// End settles holds with the real cost, even if that is 0. A negative cost means that it is unknown: the
// reserved tokens stay charged. End does not wait for other enforcers.
func (f *Frontend) End(holds Holds, cost int64) {
	settlement := realCost(limit.Amount(cost))
	if cost < 0 {
		settlement = hold.KeepEstimate()
	} else if cost > 0 {
		f.Engine.ObserveCost(holds.estimated, settlement.Cost)
	}
	newUpdate(f.Engine, holds, settlement, random()).Send(f.Runner.now())
}

// Extend is Renew for the holds of an Inline.
func (f *Frontend) Extend(ctx context.Context, holds Holds, timeout time.Duration) error {
	return f.Runner.Run(ctx, NewRenew(f.Engine, holds, limit.Span(timeout), random()))
}
