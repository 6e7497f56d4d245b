package call

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// Frontend runs and records the calls of one front end. It is safe for concurrent use.
type Frontend struct {
	Engine *engine.Engine
	Runner *Runner

	// Record is called once for each request that has ended, even if its caller has left.
	Record func(*request.Request, *request.Answer)

	// Explain is called after Record, and again with a zero Timing if a limit ends a request that it had admitted. It may be nil.
	Explain func(*request.Request, *request.Answer, Timing)

	// NoteUnread is called for each limit of a successful call to a model whose usage was not understood. It may be nil.
	NoteUnread func(limitID uint64, path string)
}

// Timing says when the decision of a request began, and how long it has waited for other enforcers.
type Timing struct {
	Began limit.Instant
	Peers limit.Span
}

func (f *Frontend) record(req *request.Request, ans *request.Answer, t Timing) {
	f.Record(req, ans)
	if f.Explain != nil {
		f.Explain(req, ans, t)
	}
}

// Pending is a request that waits for another enforcer. Pass it to Frontend.Finish.
type Pending struct {
	call Call
	op   Reserve // only its Check runs if the request takes no slots
}

// slotTimeout is how long the slots of BeginWithSlots last without a renewal. Decision.hold in
// limits.proto promises it. Larger: a slot whose answer was lost stays in use for longer. Smaller than
// the first renewal plus the time to replace a crashed owner: running requests lose their slots.
const slotTimeout = 5 * limit.Second

var pendingPool = sync.Pool{New: func() any { return new(Pending) }}

// Decide decides a request. If another enforcer owns a counter, Decide waits for its answer until a timeout. It does not
// allocate memory.
func (f *Frontend) Decide(req *request.Request, ans *request.Answer) {
	if p := f.Begin(req, ans); p != nil {
		f.Finish(p)
	}
}

// Begin starts to decide a request without waiting for other enforcers. It returns nil if the request is decided. Otherwise
// pass the result to Finish.
func (f *Frontend) Begin(req *request.Request, ans *request.Answer) *Pending {
	if f.decideDirectly(req, ans) {
		return nil
	}
	p := pendingPool.Get().(*Pending)
	p.op = Reserve{Check: Check{Engine: f.Engine, Request: req, Answer: ans}}
	p, _ = f.start(p, &p.op.Check)
	return p
}

// BeginWithSlots starts to decide a request without blocking, and takes slots, which the caller must return when the request
// ends. If p is not nil, pass it to Finish. Otherwise the request is decided, and handle identifies its slots, or is ""
// without any.
func (f *Frontend) BeginWithSlots(req *request.Request, ans *request.Answer) (p *Pending, handle string) {
	return f.beginHolding(req, ans, false)
}

// BeginWithResponse starts to decide a request without blocking, for a caller that will send the response with its
// settlement. The request takes slots, and reserves an estimate of each response cost. If p is not nil, pass it to Finish to
// get the handle.
func (f *Frontend) BeginWithResponse(req *request.Request, ans *request.Answer) (p *Pending, handle string) {
	return f.beginHolding(req, ans, f.Engine.HasResponseCosts())
}

func (f *Frontend) beginHolding(req *request.Request, ans *request.Answer, awaitsResponse bool) (p *Pending, handle string) {
	if !awaitsResponse && !f.Engine.DomainHasSlots(req.Domain) {
		return f.Begin(req, ans), ""
	}
	p = pendingPool.Get().(*Pending)
	p.op = Reserve{Check: Check{Engine: f.Engine, Request: req, Answer: ans}, Reservation: newReservation(0)}
	p.op.Reservation.SlotTimeout = slotTimeout
	p.op.Reservation.AwaitsResponse = awaitsResponse
	p.op.Reservation.Timeout = responseTimeout
	return f.start(p, &p.op)
}

// start makes the first attempt to decide a request. It returns p if the request has to wait, and otherwise its handle. It
// ignores the error, because a request with more slots than fit into a handle is admitted without them.
func (f *Frontend) start(p *Pending, op Operation) (_ *Pending, handle string) {
	p.call = Call{Operation: op, Caller: p.op.Request.Caller}
	if pending, _ := f.Runner.Start(&p.call); pending {
		return p, ""
	}
	return nil, f.end(p)
}

// Finish blocks until a pending request is decided. It returns the handle of the slots and response holds
// that the request has, for Settle and Renew, or "" if it has none.
func (f *Frontend) Finish(p *Pending) (handle string) {
	_ = f.Runner.Wait(&p.call) // the answer says whether the caller has left
	return f.end(p)
}

func (f *Frontend) end(p *Pending) (handle string) {
	f.record(p.op.Request, p.op.Answer, p.op.timing())
	switch h := p.op.Reservation.Handle(); {
	case len(p.op.Reservation.ResponseHolds()) > 0:
		handle = p.op.Handle()
	case p.op.granted && len(h.Slots) > 0:
		// There is no hold for tokens, so the first slot takes its place in the handle.
		handle = hold.Handle{ID: h.IDs()[1], Slots: h.Slots[1:]}.String()
	}
	pendingPool.Put(p)
	return handle
}

// ReturnSlots frees the slots and refunds the estimates of a handle that never reached its caller. It does not wait for other
// enforcers.
func (f *Frontend) ReturnSlots(handle string) {
	if holds, err := ParseHandle(f.Runner.now(), f.Engine, handle); err == nil {
		NewSettle(f.Engine, holds, 0, random()).Send(f.Runner.now())
	}
}

// Abandon frees the slots of a handle whose caller has left, and leaves its tokens to expire. It does not wait for other
// enforcers.
func (f *Frontend) Abandon(handle string) {
	if holds, err := ParseHandle(f.Runner.now(), f.Engine, handle); err == nil {
		slots, _ := holds.split()
		NewSettle(f.Engine, slots, 0, random()).Send(f.Runner.now())
	}
}

// decideDirectly is the fast path for policies that never make a request wait: it calls the engine, and records the decision.
// It returns false, and decides nothing, if any limit may need to wait, if this request needs approval, or if the caller has left.
func (f *Frontend) decideDirectly(req *request.Request, ans *request.Answer) (decided bool) {
	if f.Engine.MayWait() {
		return false
	}
	f.Runner.Yield(req.Caller)
	if f.Engine.MayWait() || hasLeft(req.Caller) { // either may have changed meanwhile
		return false
	}
	now := f.Runner.now()
	if !f.Engine.DecideAtOnce(now, req, ans) {
		return false
	}
	f.record(req, ans, Timing{Began: now})
	return true
}

// Reserve decides a request, and reserves its tokens for the given timeout. It returns the handle with which to settle them, or
// "" if the request is denied or abandoned.
func (f *Frontend) Reserve(req *request.Request, ans *request.Answer, timeout time.Duration) (handle string, err error) {
	op := &Reserve{Check: Check{Engine: f.Engine, Request: req, Answer: ans}, Reservation: newReservation(timeout)}
	err = f.Runner.Run(req.Caller, op)
	f.record(req, ans, op.timing())
	if op.granted {
		return op.Handle(), nil
	}
	if ans.Unavailable() {
		return "", nil // an error would make callers fail open
	}
	return "", unlessCallerLeft(err)
}

// Settle replaces the charges of a hold by the real cost. It returns the errors of an Update, or
// ErrCallerLeft.
func (f *Frontend) Settle(ctx context.Context, handle string, cost int64) error {
	holds, err := ParseHandle(f.Runner.now(), f.Engine, handle)
	if err != nil {
		return err
	}
	return f.Runner.Run(ctx, NewSettle(f.Engine, holds, limit.Amount(cost), random()))
}

// Renew makes a hold last for a timeout from now. Its errors are those of Settle.
func (f *Frontend) Renew(ctx context.Context, handle string, timeout time.Duration) error {
	holds, err := ParseHandle(f.Runner.now(), f.Engine, handle)
	if err != nil {
		return err
	}
	return f.Runner.Run(ctx, NewRenew(f.Engine, holds, limit.Span(timeout), random()))
}

// runDetached runs an operation without blocking, and ignores its error.
func (f *Frontend) runDetached(op Operation) {
	c := &Call{Operation: op}
	if pending, _ := f.Runner.Start(c); pending {
		go func() {
			defer panics.Recover()
			_ = f.Runner.Wait(c)
		}()
	}
}

// unlessCallerLeft drops ErrCallerLeft, which the outcome of a request already expresses.
func unlessCallerLeft(err error) error {
	if errors.Is(err, ErrCallerLeft) {
		return nil
	}
	return err
}

// newReservation returns a reservation with a random ID. With a timeout of 0 it keeps only slots.
func newReservation(timeout time.Duration) engine.Reservation {
	return engine.Reservation{Hold: hold.ID{Hi: random(), Lo: random()}, Timeout: limit.Span(timeout), SlotsOnly: timeout == 0}
}

func random() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}
