package call

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
)

const (
	// responseTimeout is how long the hold of a response cost lasts without a renewal. Its estimate stays charged afterwards.
	// Larger: the holds of a dead enforcer take memory for longer. Smaller: more requests need a renewal.
	responseTimeout = 3 * limit.Minute

	// slotLease is how long the slots of an Exchange last without a renewal, if their limit allows that long. Larger: the slots
	// of a crashed enforcer stay in use for longer. Smaller: running requests lose theirs during a shorter outage of the owner.
	slotLease = 30 * limit.Second

	// renewalsPerTimeout is how often KeepAlive renews within the timeout of a hold. With 3, one renewal can fail.
	renewalsPerTimeout = 3

	// minRenewalPause bounds the work for a long request with a tiny timeout.
	minRenewalPause = 30 * time.Millisecond
)

// Exchange is an admitted request that has slots, reserved tokens or Bodies until its response has ended. Apart from
// its Bodies, it is safe for concurrent use.
type Exchange struct {
	frontend *Frontend
	req      *request.Request // nil unless it comes from Open
	holds    Holds

	bodies *Bodies   // nil unless a limit reads a body
	second *Exchange // the holds of the latest decision of bodies, which lead to those of earlier ones; or nil
	stop   *atomic.Bool

	slotTimeout  limit.Span // the shortest one
	tokenTimeout limit.Span
	enforcedSlot bool // one of the slots is not of a shadow limit

	mu       sync.Mutex
	renewals []*time.Timer
	ended    bool
}

// Open decides a request like Decide, for a front end that sees the response. The request also takes slots, and reserves an
// estimate of each response cost. Its other costs are charged at once, and are not settled later.
//
// If the request has nothing to end, Open returns nil, and does not allocate memory. Otherwise the Exchange is renewed until
// End, and req must stay valid until then. So must ans, if the Exchange has Bodies.
func (f *Frontend) Open(req *request.Request, ans *request.Answer) *Exchange {
	return f.open(req, ans, false)
}

// OpenStreamed is Open for a proxy that may forward each part of a request at once, even if Bodies.HoldsRequest is true.
func (f *Frontend) OpenStreamed(req *request.Request, ans *request.Answer) *Exchange {
	return f.open(req, ans, true)
}

func (f *Frontend) open(req *request.Request, ans *request.Answer, mayStream bool) *Exchange {
	stage, kind := f.stageOf(req)
	if stage == nil && !f.Engine.DomainHasSlots(req.Domain) && !f.Engine.HasResponseCosts() {
		f.Decide(req, ans)
		return nil
	}
	p := pendingPool.Get().(*Pending)
	defer pendingPool.Put(p)
	p.op = Reserve{Check: Check{Engine: f.Engine, Request: req, Answer: ans}, Reservation: newExchangeReservation(0), kind: kind, mayStream: mayStream}
	p.op.Reservation.MaxSlotTimeout = slotLease
	p.op.Reservation.Stage = stage
	p.call = Call{Operation: &p.op, Caller: req.Caller}
	if pending, _ := f.Runner.Start(&p.call); pending { // the answer says what an error means for the request
		_ = f.Runner.Wait(&p.call)
	}
	x := f.exchangeOf(&p.op)
	if b := x.Bodies(); b.mustDecideNow() {
		b.Decide()
		x = x.unlessDenied()
	}
	if x != nil {
		x.req = req
		x.KeepAlive(nil)
	}
	return x
}

// newExchangeReservation returns a reservation that takes slots and reserves estimates of response costs. With a timeout
// above 0, it also reserves the request's other costs, for that long.
func newExchangeReservation(timeout time.Duration) engine.Reservation {
	r := newReservation(timeout)
	r.AwaitsResponse = true
	r.Timeout = cmp.Or(r.Timeout, responseTimeout)
	return r
}

// exchangeOf returns the Exchange of a request after its first decision, or nil if it has nothing to end. It records the
// request, unless a second decision will follow.
func (f *Frontend) exchangeOf(op *Reserve) *Exchange {
	x := f.holdsOf(op)
	if op.Reservation.Stage != nil && op.granted {
		with := cmp.Or(x, &Exchange{frontend: f})
		with.bodies = newBodies(with, op)
		if with.bodies != nil {
			x = with
			with.bodies.timing = op.timing()
		}
	}
	if x == nil || !x.bodies.Awaited() {
		f.record(op.Request, op.Answer, op.timing())
		return x
	}
	next := x.bodies.checkHeaders()
	x.bodies.atHeaders = next == Decide
	if next == Deny {
		return nil
	}
	return x
}

// unlessDenied returns x, unless the second decision has denied the request or its caller has left. Then it settles the holds
// with 0, because the application never got the request, and returns nil.
func (x *Exchange) unlessDenied() *Exchange {
	if !x.bodies.isDenied() {
		return x
	}
	x.EndWithCost(0, x.bodies.req, &request.Response{NeverSent: true})
	return nil
}

// holdsOf returns an Exchange with the holds of one decision, or nil if it has none.
func (f *Frontend) holdsOf(op *Reserve) *Exchange {
	holds := op.Holds()
	if holds.IsZero() {
		return nil
	}
	if op.Request.UnknownCost {
		holds.estimated = op.Reservation.Limits()
	}
	x := &Exchange{frontend: f, holds: holds, slotTimeout: cmp.Or(op.Reservation.MaxSlotTimeout, limit.Forever), tokenTimeout: op.Reservation.Timeout}
	for i := range op.Answer.Applied {
		if q := op.Answer.Applied[i].Quota; q.InFlight {
			x.slotTimeout = min(x.slotTimeout, q.Per)
			x.enforcedSlot = x.enforcedSlot || !q.Shadow
		}
	}
	return x
}

// attach makes x responsible for the holds taken when the request's body was decided, so that they are renewed until x ends.
func (x *Exchange) attach(second *Exchange) {
	if x.hasEnded() { // the application has answered before the end of the body
		second.End(nil)
		return
	}
	second.second = x.second
	x.second = second
	second.KeepAlive(x.stop)
}

func (x *Exchange) hasEnded() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.ended
}

// Bodies returns the reader through which the front end must pass the bodies. It returns nil if no limit reads one, or if x
// is nil.
func (x *Exchange) Bodies() *Bodies {
	if x == nil {
		return nil
	}
	return x.bodies
}

// HasEnforcedSlot reports whether the request has a slot of a limit that is not in mode Shadow. x may be nil.
func (x *Exchange) HasEnforcedSlot() bool {
	return x != nil && (x.enforcedSlot || x.second.HasEnforcedSlot())
}

// Needs returns the parts of the response that the front end must collect for End. While a decision on the request body may
// follow, the result also covers the limits that may apply then.
func (x *Exchange) Needs() request.Needs {
	all := x.holds.Needs()
	if x.second != nil {
		all = union(all, x.second.Needs())
	}
	if x.bodies == nil {
		return all
	}
	if x.bodies.Model != nil {
		all = union(all, request.Needs{Headers: true, Usage: policy.Auto})
	}
	for i := 0; !x.bodies.recorded && i < len(x.bodies.final.Stage.Later); i++ {
		l := x.bodies.final.Stage.Later[i]
		all = union(all, request.Needs{Headers: true, Trailers: l.Needs.Trailers, End: l.Quota.InFlight})
	}
	return all
}

func union(a, b request.Needs) request.Needs {
	return request.Needs{Headers: a.Headers || b.Headers, Trailers: a.Trailers || b.Trailers, Usage: cmp.Or(a.Usage, b.Usage), End: a.End || b.End}
}

// ReadsRequest reports whether a limit will read the request again, so that the front end must keep it valid until End.
func (x *Exchange) ReadsRequest() bool { return x.bodies != nil || x.holds.ReadsRequest() }

// KeepAlive renews the holds until the Exchange ends, or until stop is set. The argument stop may be nil.
func (x *Exchange) KeepAlive(stop *atomic.Bool) {
	x.stop = stop
	slots, tokens := x.holds.split() // slots may need many more renewals
	x.renew(slots, x.slotTimeout, stop)
	x.renew(tokens, x.tokenTimeout, stop)
}

func (x *Exchange) renew(holds Holds, timeout limit.Span, stop *atomic.Bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.ended || holds.IsZero() {
		return
	}
	at := len(x.renewals)
	pause := max(timeout.Duration()/renewalsPerTimeout, minRenewalPause)
	x.renewals = append(x.renewals, time.AfterFunc(pause, func() {
		defer panics.Recover()
		if stop != nil && stop.Load() || !x.scheduleRenewal(at, pause) {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), pause)
		defer cancel()
		// After an error, the next renewal may still be in time.
		_ = x.frontend.Runner.Run(ctx, NewRenew(x.frontend.Engine, holds, timeout, random()))
	}))
}

// scheduleRenewal schedules the next renewal of some of the holds after pause. at is the index of their timer. It returns
// false, and does nothing, if the Exchange has ended.
func (x *Exchange) scheduleRenewal(at int, pause time.Duration) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.ended {
		x.renewals[at].Reset(pause)
	}
	return !x.ended
}

// stopRenewing stops the renewal timers, and marks the Exchange as ended. It returns true only the first time.
func (x *Exchange) stopRenewing() (wasRunning bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, renewal := range x.renewals {
		renewal.Stop()
	}
	wasRunning = !x.ended
	x.ended = true
	return wasRunning
}

// End returns the slots, and settles each limit with its response cost. With a nil response, the estimates stay charged.
// End does not wait for other enforcers, and keeps no reference to the response. Only the first call has an effect.
func (x *Exchange) End(resp *request.Response) { x.EndWithCost(-1, x.req, resp) }

// EndWithCost is like End, but also settles the tokens reserved for limits without a response cost. They are replaced by cost:
// 0 refunds them, and a negative value leaves them charged. req may be nil unless ReadsRequest is true.
func (x *Exchange) EndWithCost(cost int64, req *request.Request, resp *request.Response) {
	if !x.stopRenewing() {
		return
	}
	f := x.frontend
	if x.bodies.Awaited() && x.bodies.HoldsRequest() {
		x.NoteRefusal()
	}
	x.bodies.record() // in case its body has not ended
	if x.second != nil {
		x.second.EndWithCost(cost, req, resp)
	}
	if x.holds.IsZero() {
		return
	}
	op := NewEnd(f.Engine, x.holds, limit.Amount(cost), req, resp, random())
	op.isOnly = true
	for _, t := range op.tickets {
		t.Unused = resp != nil && resp.NeverSent
	}
	op.settleRevised(f.Runner.now(), x.holds.responses)
	if resp != nil && resp.Background != "" {
		op.deferCosts(f.Runner.now(), x.holds.responses, resp.Background)
	}
	if op.mustWait() {
		f.runDetached(op) // after an error, the estimate stays charged
	} else {
		op.Send(f.Runner.now())
	}
}

// NewEnd returns the Update that settles a finished request at the node that made its holds. Response costs are computed from
// req and resp. Other holds are settled with cost, or keep their estimate if cost is negative. The argument random identifies
// the call, so that it takes effect only once.
func NewEnd(e *engine.Engine, holds Holds, cost limit.Amount, req *request.Request, resp *request.Response, random uint64) *Update {
	common := keepEstimate
	if cost >= 0 {
		common = realCost(cost)
	}
	if cost > 0 {
		e.ObserveCost(holds.estimated, common)
	}
	var costs ownCosts
	if len(holds.responses) > 0 {
		costs = ownCosts{}
	}
	for i := range holds.responses {
		h := &holds.responses[i]
		costs[h.ID] = e.ResponseCost(h, req, resp)
		if costs[h.ID] > 0 && costs[h.ID] != h.Estimate && !h.IsTicket {
			e.ObserveCost([]uint64{h.LimitID}, costs[h.ID])
		}
	}
	u := newSettle(e, holds, common, costs, random)
	u.setRemark(holds.remarkOfEnd(resp))
	return u
}

// Needs returns the parts of the response that the holds of a reservation read.
func (h Holds) Needs() request.Needs {
	all := request.Needs{End: len(h.slots) > 0, Headers: h.waited || h.keepsAbandoned}
	for i := range h.responses {
		all = union(all, h.responses[i].Limit.Needs)
	}
	return all
}

// ReadsRequest reports whether a response cost of a reservation reads the request too.
func (h Holds) ReadsRequest() bool {
	for i := range h.responses {
		if h.responses[i].ReadsRequest() {
			return true
		}
	}
	return false
}
