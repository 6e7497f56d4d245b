package call

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/guard"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/request"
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

// Exchange is an admitted request that has slots or reserved tokens until its response has ended. It is safe for
// concurrent use.
type Exchange struct {
	frontend *Frontend
	req      *request.Request // nil unless it comes from Open
	holds    Holds

	slotTimeout  limit.Span // the shortest one
	tokenTimeout limit.Span

	mu       sync.Mutex
	renewals []*time.Timer
	ended    bool
}

// Open decides a request like Decide, for a front end that sees the response. The request also takes slots, and reserves
// an estimate of each response cost. Its other costs are final.
//
// If the request has nothing to end, Open returns nil, and does not allocate memory. Otherwise the Exchange is renewed until
// End, and req must stay valid until then.
func (f *Frontend) Open(req *request.Request, ans *request.Answer) *Exchange {
	if !f.Engine.DomainHasSlots(req.Domain) && !f.Engine.HasResponseCosts() {
		f.Decide(req, ans)
		return nil
	}
	p := pendingPool.Get().(*Pending)
	defer pendingPool.Put(p)
	p.op = Reserve{Check: Check{Engine: f.Engine, Request: req, Answer: ans}, Reservation: newExchangeReservation(0)}
	p.op.Reservation.MaxSlotTimeout = slotLease
	p.call = Call{Operation: &p.op, Caller: req.Caller}
	if pending, _ := f.Runner.Start(&p.call); pending { // the answer says what an error means for the request
		_ = f.Runner.Wait(&p.call)
	}
	f.Record(req, ans)
	x := f.exchangeOf(&p.op)
	if x != nil {
		x.req = req
		x.KeepAlive(nil)
	}
	return x
}

// newExchangeReservation is newReservation for a caller that sees the response.
func newExchangeReservation(timeout time.Duration) engine.Reservation {
	r := newReservation(timeout)
	r.AwaitsResponse, r.Timeout = true, cmp.Or(r.Timeout, responseTimeout)
	return r
}

// exchangeOf returns the Exchange of a decided request, or nil if it has nothing to end.
func (f *Frontend) exchangeOf(op *Reserve) *Exchange {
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
		}
	}
	return x
}

// Needs returns the parts of the response that End reads.
func (x *Exchange) Needs() request.Needs { return x.holds.Needs() }

// ReadsRequest reports whether a response cost reads the request too.
func (x *Exchange) ReadsRequest() bool { return x.holds.ReadsRequest() }

// KeepAlive renews the holds until the Exchange ends, or until stop is set. Stop may be nil.
func (x *Exchange) KeepAlive(stop *atomic.Bool) {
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
	at, pause := len(x.renewals), max(timeout.Duration()/renewalsPerTimeout, minRenewalPause)
	x.renewals = append(x.renewals, time.AfterFunc(pause, func() {
		defer guard.Recover()
		if stop != nil && stop.Load() || !x.scheduleRenewal(at, pause) {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), pause)
		defer cancel()
		// After an error, the next renewal may still be in time.
		_ = x.frontend.Runner.Run(ctx, NewRenew(x.frontend.Engine, holds, timeout, random()))
	}))
}

// scheduleRenewal sets the next time of one of the renewals. It reports whether the request is still running.
func (x *Exchange) scheduleRenewal(at int, pause time.Duration) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.ended {
		x.renewals[at].Reset(pause)
	}
	return !x.ended
}

// stopRenewing reports whether the request was still running.
func (x *Exchange) stopRenewing() (wasRunning bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, renewal := range x.renewals {
		renewal.Stop()
	}
	wasRunning, x.ended = !x.ended, true
	return wasRunning
}

// End returns the slots, and settles each limit with its response cost. With a nil response, the estimates stay charged.
// End does not wait for other enforcers, and keeps no reference to the response. Only the first call has an effect.
func (x *Exchange) End(resp *request.Response) { x.EndWithCost(-1, x.req, resp) }

// EndWithCost is End for the Exchange of an Inline. Cost replaces the tokens that other limits have reserved, even if it is 0.
// A negative cost means that it is unknown, and leaves them charged. The request may be nil unless ReadsRequest.
func (x *Exchange) EndWithCost(cost int64, req *request.Request, resp *request.Response) {
	if !x.stopRenewing() {
		return
	}
	op, runner := NewEnd(x.frontend.Engine, x.holds, limit.Amount(cost), req, resp, random()), x.frontend.Runner
	if !op.mustWait() {
		op.Send(runner.now())
		return
	}
	c := &Call{Operation: op}
	if pending, _ := runner.Start(c); pending { // after an error, the estimate stays charged
		go func() {
			defer guard.Recover()
			_ = runner.Wait(c)
		}()
	}
}

// NewEnd returns the Update for Exchange.EndWithCost, at the node that has made the holds. Random is as for NewSettle.
func NewEnd(e *engine.Engine, holds Holds, cost limit.Amount, req *request.Request, resp *request.Response, random uint64) *Update {
	common := hold.KeepEstimate()
	if cost >= 0 {
		common = realCost(cost)
	}
	if cost > 0 {
		e.ObserveCost(holds.estimated, common.Cost)
	}
	var costs ownCosts
	if len(holds.responses) > 0 {
		costs = ownCosts{}
	}
	for i := range holds.responses {
		h := &holds.responses[i]
		if costs[h.ID] = e.ResponseCost(h, req, resp); costs[h.ID] > 0 && !h.IsTicket {
			e.ObserveCost([]uint64{h.LimitID}, costs[h.ID])
		}
	}
	return newUpdate(e, holds, common, costs, random)
}

// Needs returns the parts of the response that the holds of a reservation read.
func (h Holds) Needs() request.Needs {
	all := request.Needs{End: h.slots > 0}
	for i := range h.responses {
		n := &h.responses[i].Limit.Needs
		all.Headers, all.Trailers, all.Usage = all.Headers || n.Headers, all.Trailers || n.Trailers, cmp.Or(all.Usage, n.Usage)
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
