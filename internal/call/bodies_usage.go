package call

import (
	"net/http"
	"slices"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Describe sets resp.Usage to the model's usage after the response has ended. It also charges usage that the request's holds do
// not cover, such as that of an earlier background response. Call it once, before Exchange.End.
func (b *Bodies) Describe(resp *request.Response) {
	if b == nil || b.Model == nil {
		return
	}
	if b.wasNeverRead() {
		resp.NeverSent = true
		resp.Aborted = false
	}
	b.Model.Describe(resp)
	switch u := &resp.Usage; {
	case b.awaited, b.ans.Outcome == request.Denied && !b.responded:
	case b.kind == modelusage.Socket && u.Estimated:
		b.charge(&request.Response{Status: http.StatusOK, Usage: *u, Aborted: true})
		*u = request.Usage{Final: true}
	case b.kind != modelusage.Work && resp.Background != "" && u.Final: // an earlier request has caused the work
		b.settleDeferred(&request.Response{Status: resp.Status, Usage: *u, Background: resp.Background})
		*u = request.Usage{Final: true}
		resp.Background = ""
	case b.kind == modelusage.Stored && u.Total() > 0: // the server has run a model although the path promised otherwise
		b.chargeSkipped(resp)
	case b.kind == modelusage.Stored:
		*u = request.Usage{Final: true}
	case u.Estimated && !resp.Aborted && resp.Background == "":
		b.noteUnread()
	}
}

// responseHolds returns those of all decisions.
func (b *Bodies) responseHolds() (all []engine.ResponseHold) {
	for x := b.first; x != nil; x = x.second {
		all = append(all, x.holds.responses...)
	}
	return all
}

// usageHolds returns the holds whose limits read the usage.
func (b *Bodies) usageHolds() []engine.ResponseHold {
	return slices.DeleteFunc(b.responseHolds(), func(h engine.ResponseHold) bool { return h.Limit.Needs.Usage == "" })
}

// ReadsResponseHeaders reports whether a cost reads more of the response than its usage.
func (b *Bodies) ReadsResponseHeaders() bool {
	return slices.ContainsFunc(b.responseHolds(), func(h engine.ResponseHold) bool { return h.Limit.Reads.Response })
}

func (b *Bodies) noteUnread() {
	if note := b.first.frontend.NoteUnread; note != nil {
		for _, h := range b.usageHolds() {
			note(h.LimitID, b.req.HTTP.Path)
		}
	}
}

// charge charges the usage of one model response on a WebSocket to each limit that reads usage. The holds stay open for
// further responses.
func (b *Bodies) charge(resp *request.Response) {
	resp.RequestedModel = b.Model.RequestedModel()
	f := b.first.frontend
	for _, h := range b.usageHolds() {
		f.Engine.ChargeResponse(f.Runner.now(), &h, b.req, resp)
	}
}

// chargeSkipped charges a response to the limits that reserved nothing for it, because the request seemed to run no model.
func (b *Bodies) chargeSkipped(resp *request.Response) {
	f := b.first.frontend
	for _, h := range b.final.Stage.Skipped {
		f.Engine.ChargeResponse(f.Runner.now(), &h, b.req, resp)
	}
}

// closeSocket denies the rest of a WebSocket. Its client gets no answer, because the response has begun.
func (b *Bodies) closeSocket() Action {
	b.deny(request.Verdict{Quota: b.budget, RetryAfter: limit.Second}, nil)
	return Deny
}

// socketBudget lets the reader of a WebSocket charge each response, and ask whether the client's budget is used up. It
// implements modelusage.Budget.
type socketBudget struct{ *Bodies }

func (b socketBudget) Charge(u *request.Usage) {
	b.charge(&request.Response{Status: http.StatusOK, Usage: *u})
	if u.Estimated {
		b.noteUnread()
	}
}

func (b socketBudget) UsedUp() bool {
	f := b.first.frontend
	return slices.ContainsFunc(b.usageHolds(), func(h engine.ResponseHold) bool { return f.Engine.UsedUp(f.Runner.now(), &h) })
}

// settleDeferred settles a background response, one that an earlier request started and this request has fetched. It replaces
// the estimates charged back then by the real usage, and does not block.
func (b *Bodies) settleDeferred(resp *request.Response) {
	f := b.first.frontend
	f.runDetached(&settleDeferred{engine: f.Engine, holds: append(b.usageHolds(), b.final.Stage.Skipped...), resp: resp})
}

// settleDeferred is the Operation that replaces the estimates for a model's background response by its real cost. It fetches
// the records if this node lacks the estimates. If it fails, the next read of the response tries again.
type settleDeferred struct {
	engine *engine.Engine
	holds  []engine.ResponseHold
	resp   *request.Response

	queries []*record.Query
	watch   stopwatch
}

// Step replaces the estimates of a background response by its real cost. If this node lacks an estimate, it fetches the record
// from other enforcers, and is pending until they answer.
func (s *settleDeferred) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	if !s.watch.running {
		s.watch.start(now)
		s.settle(now)
		for i := range s.holds {
			for _, key := range s.holds[i].Keys() {
				s.queries = append(s.queries, s.engine.Records().Fetch(now, key, w))
			}
		}
	}
	if pending, err = awaitQueries(s.queries, w, ErrNoAnswer); !pending {
		s.settle(now)
	}
	return pending, err
}

// settle settles the background response for each hold whose estimate is in this node's copy of the record. The other holds
// stay in s.holds for another attempt.
func (s *settleDeferred) settle(now limit.Instant) {
	s.holds = slices.DeleteFunc(s.holds, func(h engine.ResponseHold) bool { return s.engine.SettleDeferred(now, &h, s.resp) })
}

// Timeout returns how much longer to wait for the records of other enforcers.
func (s *settleDeferred) Timeout(now limit.Instant) limit.Span {
	return s.watch.remaining(now, updateTimeout)
}

// Expire stops waiting for records, and settles the estimates that have arrived. The others stay charged.
func (s *settleDeferred) Expire(now limit.Instant) error {
	_, err := s.Step(now, nil)
	return err
}

// Cancel does nothing, because there is nothing to undo.
func (*settleDeferred) Cancel(limit.Instant) {}
