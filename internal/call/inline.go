package call

import (
	"time"

	"github.com/sluice-dev/sluice/internal/request"
)

// Inline is the state of a request from a proxy in this process. Such a proxy must never block, and
// it sees the end of each request, so its requests take slots, and reserve for response costs. The zero value
// is ready to use.
type Inline struct {
	Call

	// Leased limits the slots to slotLease, for a proxy that calls Exchange.KeepAlive. Otherwise they have the timeout of their limit.
	Leased bool

	op Reserve // only its Check runs if the request has nothing to hold

	exchange *Exchange
}

// Exchange returns the Exchange that the proxy must end after the response, or nil if the decided request needs none. Its
// holds are not renewed until the proxy calls Exchange.KeepAlive.
func (c *Inline) Exchange() *Exchange { return c.exchange }

// Step advances the decision of a request without blocking. While it is pending, call Step again with the same arguments when
// w is woken or the call times out. If reserveFor is above 0, the request's tokens stay reserved for that long. If the Bodies
// of the Exchange ask for the second decision, Step makes that one too.
func (f *Frontend) Step(c *Inline, req *request.Request, ans *request.Answer, reserveFor time.Duration, w Waiter) (pending bool, err error) {
	switch {
	case c.Operation != nil:
	case c.exchange != nil:
		c.op = c.exchange.bodies.secondDecision()
		c.Call = Call{Operation: &c.op, Caller: req.Caller}
	default:
		stage, kind := f.stageOf(req)
		reserves := reserveFor != 0 || stage != nil || f.Engine.HasSlots() || f.Engine.HasResponseCosts()
		if !reserves && f.decideDirectly(req, ans) {
			return false, nil
		}
		c.op.Check = Check{Engine: f.Engine, Request: req, Answer: ans}
		c.Call = Call{Operation: &c.op.Check, Caller: req.Caller}
		if reserves {
			c.op.Reservation = newExchangeReservation(reserveFor)
			c.Operation = &c.op
			c.op.Reservation.Stage = stage
			c.op.kind = kind
			if c.Leased {
				c.op.Reservation.MaxSlotTimeout = slotLease
			}
		}
	}
	if pending, err = f.Runner.Step(&c.Call, w); pending {
		return true, unlessCallerLeft(err)
	}
	f.endStep(c)
	if c.exchange.Bodies().mustDecideNow() {
		return f.Step(c, req, ans, reserveFor, w)
	}
	return false, unlessCallerLeft(err)
}

func (f *Frontend) endStep(c *Inline) {
	switch b := c.exchange.Bodies(); {
	case b == nil:
		c.exchange = f.exchangeOf(&c.op)
	case b.atHeaders:
		b.endSecond(&c.op)
		c.exchange = c.exchange.unlessDenied()
	default:
		b.endSecond(&c.op)
	}
	if c.exchange.Bodies() != nil { // it may ask for another decision
		c.Operation = nil
	}
}

// Cancel ends a pending request whose client has left, and returns whatever this decision holds.
func (f *Frontend) Cancel(c *Inline) {
	f.Runner.Cancel(&c.Call)
	f.endStep(c)
}
