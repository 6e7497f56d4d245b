package enforcer

import (
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Inline decides the requests of a proxy in the same process, such as Envoy. Its methods never block,
// so the proxy can call them in the thread that serves the request. Get one from Enforcer.Inline.
type Inline struct {
	observed
	opened  *atomic.Bool
	observe func(outcome string, took time.Duration) // nil without an admin port, which serves the metrics
}

// InlineCall is one request of the proxy, and its answer. Call Reset before you use it again.
type InlineCall struct {
	Request request.Request
	Answer  request.Answer

	// ReserveFor is for a request whose cost is known later: how long its tokens stay reserved. End
	// then charges the real cost. With 0, the cost of Request is final.
	ReserveFor time.Duration

	reservation *engine.Reservation
	began       limit.Instant
}

// Held is what a request has until it ends: slots of limits on requests in flight, and reserved tokens.
type Held struct {
	handle    hold.Handle
	slotsOnly bool
}

// Inline returns the front end for a proxy in this process.
func (e *Enforcer) Inline() *Inline { return e.newInline() }

// Ready reports whether the enforcer has its policies and the counts of its pool. Before that, do not
// call Decide.
func (p *Inline) Ready() bool { return p.opened.Load() }

// Reset prepares a call for another request. It keeps the memory of the answer.
func (c *InlineCall) Reset() {
	*c = InlineCall{Answer: c.Answer}
}

// Decide decides a request. If another enforcer must answer first, Decide returns true, and later calls
// w.Wake. Then call Decide again. After lease.Patience, call it without w: it then decides in any case.
//
// An error means that the pool has no memory to reserve tokens. Nothing is charged then.
func (p *Inline) Decide(c *InlineCall, w lease.Waiter) (waits bool, err error) {
	now := p.clock.Now()
	if c.began == 0 {
		c.began, c.reservation = now, p.reservationFor(c)
	}
	switch {
	case c.reservation != nil:
		waits, err = p.engine.Reserve(now, &c.Request, &c.Answer, c.reservation, w)
	case p.engine.MayWait():
		waits = p.engine.DecideOrWait(now, &c.Request, &c.Answer, w)
	default:
		p.engine.Decide(now, &c.Request, &c.Answer)
	}
	if waits || err != nil {
		return waits, err
	}
	p.record(&c.Request, &c.Answer)
	if p.observe != nil {
		p.observe(c.Answer.Outcome.String(), p.clock.Now().Sub(c.began).Duration())
	}
	return false, nil
}

// reservationFor returns nil for a request that needs nothing until it ends.
func (p *Inline) reservationFor(c *InlineCall) *engine.Reservation {
	if c.ReserveFor == 0 && !p.engine.HasSlots() {
		return nil
	}
	return &engine.Reservation{
		Hold:    hold.ID{Hi: randomNumber(), Lo: randomNumber()},
		Timeout: limit.Span(c.ReserveFor), SlotsOnly: c.ReserveFor == 0,
	}
}

// Held returns what a decided request has until it ends. Pass it to End. It returns nil if there is
// nothing to end.
func (c *InlineCall) Held() *Held {
	r := c.reservation
	if r == nil || c.Answer.Outcome == request.Denied {
		return nil
	}
	h := &Held{r.Handle(), r.SlotsOnly}
	if h.slotsOnly && len(h.handle.Slots) == 0 {
		return nil
	}
	return h
}

// End returns the slots of a request that has ended, and charges its real cost. It does not wait for
// other enforcers.
func (p *Inline) End(h *Held, cost int64) {
	ids := h.handle.IDs()
	if h.slotsOnly {
		ids = ids[1:]
	}
	now := p.clock.Now()
	for _, id := range ids {
		a := hold.Ask{Op: hold.Settle, Hold: id, Number: randomNumber() | 2, Cost: min(limit.Amount(max(0, cost)), decide.MaxRequests)}
		p.engine.AskHold(now, a, nil)
	}
}
