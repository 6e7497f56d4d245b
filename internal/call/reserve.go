package call

import (
	"errors"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// Reserve is the Operation that decides a request, and keeps its charges and slots until they are
// settled. It waits as long as a Check. Its errors are those of engine.Engine.Reserve; nothing is
// charged then. Most errors also set the answer to unavailable, see deniesAfter.
type Reserve struct {
	Check
	Reservation engine.Reservation // its Hold must be random

	granted bool

	// For Bodies: the kind of the request, and how long it has waited for its first decision.
	kind   modelusage.Kind
	waited limit.Span

	mayStream bool // see Frontend.OpenStreamed
}

// Step tries to decide the request, and to take its slots and reserve its tokens. It is pending while the request waits for an
// owner or in a queue; w is then woken for the next step. It returns an error if there is no room for the holds.
func (r *Reserve) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	r.Reservation.Turn = r.start(now)
	r.Reservation.Questions = &r.questions
	r.Reservation.WantsTickets = true
	r.Reservation.KeepsEstimate = r.Reservation.KeepsEstimate || r.Request.KeepEstimate
	pending, err = r.Engine.Reserve(now, r.Request, r.Answer, &r.Reservation, w)
	if err != nil && r.deniesAfter(err) {
		SetUnavailable(r.Request, r.Answer)
	}
	r.noteAnswer(now, pending || w == nil)
	r.endTurn(now, pending)
	r.granted = !pending && err == nil && r.Answer.Outcome != request.Denied
	return pending, err
}

// SetUnavailable sets the answer to a request that is denied because its limits cannot be checked now.
func SetUnavailable(req *request.Request, ans *request.Answer) {
	ans.Reset(len(req.Descriptors))
	ans.Outcome = request.Denied
	ans.KnownDomain = true
	ans.Verdict = request.Verdict{Denied: true, Unavailable: true, RetryAfter: limit.Second}
}

// deniesAfter reports whether a reservation that failed with err must deny its request as unavailable, because a front end
// might ignore the error and admit it. That applies if there is no memory for holds, or if a response cost would go uncharged.
// It also applies to a request with a route, whose limits could otherwise disable those of its Gateway.
func (r *Reserve) deniesAfter(err error) bool {
	return errors.Is(err, engine.ErrTooManyHolds) || r.Request.Attached() || r.Reservation.SlotsOnly && len(r.Reservation.ResponseHolds()) > 0
}

// Expire decides the reservation now, without waiting any longer for owners or for its turn.
func (r *Reserve) Expire(now limit.Instant) error {
	_, err := r.Step(now, r.lastWaiter(now))
	return err
}

// Cancel undoes a reservation whose caller has left. An owner may already have granted a slot or tokens, and only a decision
// finds them. So Cancel decides a pending request, and gives back whatever it got.
func (r *Reserve) Cancel(now limit.Instant) {
	r.leave(now)
	if r.watch.running {
		_, _ = r.Step(now, nil) // after an error, there is nothing to return
		// The reservation's own request has the number Hold.Lo|2, so the settlement needs another.
		NewSettle(r.Engine, r.Holds(), 0, ^r.Reservation.Hold.Lo).Send(now)
		if r.granted {
			r.Engine.RefundFinal(now, &r.Reservation)
		}
		r.granted = false
	}
	r.end(now)
}

// Handle returns the text by which the caller settles the reservation, or "" if the request was not admitted.
func (r *Reserve) Handle() string {
	if !r.granted {
		return ""
	}
	return handleOf(r.Engine, &r.Reservation, r.Request.Usage)
}

// Holds returns what to settle when the request ends. A denied request has no holds.
func (r *Reserve) Holds() Holds {
	granted := &r.Reservation
	if !r.granted || granted.SlotsOnly && len(granted.Handle().Slots)+len(granted.ResponseHolds()) == 0 {
		return Holds{}
	}
	holds := holdsOf(granted.Handle(), granted.HasHold(), granted.Tickets(), granted.ResponseHolds())
	holds.waited = len(holds.slots) > 0 && HasWaited(r.Answer)
	holds.keepsAbandoned = len(holds.slots) > 0 && r.Answer.KeepsAbandoned()
	return holds
}

// HasWaited reports whether a request has stood in a queue. A shorter time may be just its way to the owner.
func HasWaited(ans *request.Answer) bool { return ans.Waited >= lease.Patience }
