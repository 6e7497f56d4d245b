package call

import (
	"time"

	"github.com/sluice-dev/sluice/enforcer/request"
)

// Inline is the state of a request from a proxy in this process. Such a proxy must never block, and
// it sees the end of each request, so its requests take slots, and reserve for response costs. The zero value
// is ready to use.
type Inline struct {
	Call
	op Reserve // only its Check runs if the request has nothing to hold

	frontend *Frontend
}

// Exchange returns what a decided request has until it ends, or nil. Nothing renews it before Exchange.KeepAlive.
func (c *Inline) Exchange() *Exchange { return c.frontend.exchangeOf(&c.op) }

// Step advances a request like Runner.Step. If reserveFor is above 0, the request's tokens stay
// reserved for that long. Pass the same arguments in each step.
func (f *Frontend) Step(c *Inline, req *request.Request, ans *request.Answer, reserveFor time.Duration, w Waiter) (pending bool, err error) {
	if c.Operation == nil {
		reserves := reserveFor != 0 || f.Engine.HasSlots() || f.Engine.HasResponseCosts()
		if !reserves && f.decideDirectly(req, ans) {
			return false, nil
		}
		c.op.Check = Check{Engine: f.Engine, Request: req, Answer: ans}
		c.Call = Call{Operation: &c.op.Check, Caller: req.Caller}
		if reserves {
			c.frontend, c.op.Reservation, c.Operation = f, newExchangeReservation(reserveFor), &c.op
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
