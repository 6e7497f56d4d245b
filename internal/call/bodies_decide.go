package call

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// This file has the second decision, about the limits that need the body. It is repeated if a body that the proxy does not
// hold brings new values. The engine then charges only what they add.

// Decide makes the second decision, and reports whether the request may go on. It blocks like Frontend.Decide.
func (b *Bodies) Decide() bool {
	op := b.secondDecision()
	_ = b.first.frontend.Runner.Run(b.req.Caller, &op) // the answer says what an error means for the request
	b.endSecond(&op)
	return !b.isDenied()
}

func (b *Bodies) isDenied() bool {
	return b.ans.Outcome == request.Denied || b.ans.Outcome == request.Abandoned
}

// needsDecision reports whether a limit has not decided yet, or has not seen all of its values.
func (b *Bodies) needsDecision() bool { return b.awaited || b.hasChanged() }

func (b *Bodies) hasChanged() bool {
	return b.names != nil && b.fields.Changes() != b.changes && !b.isDenied()
}

// mustDecideNow reports whether a decision must follow the one that has just ended, before anything is forwarded. b may be nil.
func (b *Bodies) mustDecideNow() bool {
	return b != nil && (b.atHeaders || (b.dueAgain && b.needsDecision()))
}

// hasField reports whether a limit has a value of any of its fields. At the headers, that comes from the query.
func (b *Bodies) hasField(l *policy.CompiledLimit) bool {
	return slices.ContainsFunc(b.names[l.ID], b.fields.Has)
}

// decidesAtHeaders reports whether a limit must decide before the application gets the query. A model does nothing without
// its prompt, so a budget can wait for that.
func (b *Bodies) decidesAtHeaders(l *policy.CompiledLimit) bool {
	return b.hasField(l) && l.Needs.Usage == ""
}

// waitsForBody reports whether a decision before the end of the body leaves out a limit, which would otherwise charge an empty key.
func (b *Bodies) waitsForBody(l *policy.CompiledLimit) bool {
	switch {
	case b.fields == nil, b.fields.Complete(), b.responded:
		return false
	case b.atHeaders:
		return !b.decidesAtHeaders(l)
	}
	return l.Reads.JSON && !b.hasField(l)
}

// secondDecision returns the operation for the limits that need the body.
func (b *Bodies) secondDecision() Reserve {
	first := &b.final
	if b.fields != nil {
		b.fields.Release()
		b.changes = b.fields.Changes()
		// The messages of a socket may have the fields, so they stay unknown unless its query has some.
		if b.fields.Refusal() == nil && (b.kind != modelusage.Socket || b.socketHasFields()) {
			b.req.HTTP.JSON = b.fields
		}
	}
	b.deciding = true
	b.dueAgain = false
	b.leavesOut = slices.ContainsFunc(first.Stage.Later, b.waitsForBody)
	f := b.first.frontend
	var expected request.Usage
	if b.Model != nil && (!b.atHeaders || !b.leavesOut) {
		expected = b.Model.Expected()
		first.Stage.Unbounded = b.kind == modelusage.Work && !b.Model.BoundsOutput()
		if b.awaited {
			b.first.holds.revise(f.Runner.now(), f.Engine, first.Stage, b.req, &expected)
		}
	}
	if b.req.Patience > 0 {
		b.req.Patience -= b.req.MaxWait
	}
	b.req.MaxWait = 0
	op := Reserve{Check: Check{Engine: f.Engine, Request: b.req, Answer: b.ans}, Reservation: newReservation(0)}
	r := &op.Reservation
	r.SlotsOnly = first.SlotsOnly
	r.AwaitsResponse = true
	r.Timeout = first.Timeout
	r.MaxSlotTimeout = first.MaxSlotTimeout
	r.Stage = first.Stage.Second(b.ans, &expected)
	r.Stage.Later = slices.DeleteFunc(r.Stage.Later, b.waitsForBody)
	r.Stage.Refusals = b.refusalsOf(r.Stage.Later)
	op.waited = b.ans.Waited
	return op
}

// socketHasFields reports whether the query has a field. One of a shadow limit must not change what enforced limits read.
func (b *Bodies) socketHasFields() bool {
	return slices.ContainsFunc(b.final.Stage.Later, func(l *policy.CompiledLimit) bool {
		return b.hasField(l) && (!l.Shadow() || b.reader == nil)
	})
}

// refusalsOf returns why some limits cannot read the body, by their IDs. It is usually nil.
func (b *Bodies) refusalsOf(limits []*policy.CompiledLimit) (all map[uint64]*request.Refusal) {
	for _, l := range limits {
		var why *request.Refusal
		if b.oddSocket && l.Needs.Usage != "" {
			why = socketWithBody
		} else if l.Reads.JSON {
			why = b.fields.RefusalOf(b.names[l.ID])
		}
		if why == nil {
			continue
		}
		if all == nil {
			all = map[uint64]*request.Refusal{}
		}
		all[l.ID] = why
	}
	return all
}

// endSecond applies the result of the second decision: it adds the new holds to the Exchange, and records the request. The
// request may still be denied here, if an unreadable part of the body has arrived meanwhile.
func (b *Bodies) endSecond(op *Reserve) {
	b.ans.Waited = op.waited
	b.deciding = false
	b.noteSent()
	b.timing.Peers += op.timing().Peers
	if b.ans.Outcome == request.Denied {
		b.noteCallID()
		b.beginDiscarding()
	}
	if x := b.first.frontend.holdsOf(op); x != nil {
		b.first.attach(x)
	}
	if f := b.first.frontend; !b.isDenied() && !b.responded && !b.passed {
		f.Engine.RefundTrials(f.Runner.now(), &b.final, b.ans)
	}
	b.awaited = b.leavesOut
	b.atHeaders = false
	switch {
	case b.isDenied():
		b.endDenied()
	case !b.refuses():
		b.passed = b.reader != nil || !b.awaited
		b.recordIfFinal()
	}
}

// endDenied records a denied request. It gives back the tokens and slots taken at the headers, unless the application may
// have acted on the request.
func (b *Bodies) endDenied() {
	b.awaited = false
	b.record()
	if f := b.first.frontend; b.ans.Outcome == request.Denied && !b.responded && !b.passed {
		f.Engine.RefundFinal(f.Runner.now(), &b.final)
		b.first.EndWithCost(0, b.req, &request.Response{NeverSent: true})
	}
}

// recordIfFinal records an admitted request, unless the rest of its body may change the answer.
func (b *Bodies) recordIfFinal() {
	if !b.needsDecision() && (b.names == nil || b.uploaded) {
		b.record()
	}
}

// record passes the request to metrics and logs, once. b may be nil.
func (b *Bodies) record() {
	if b != nil && !b.recorded {
		b.recorded = true
		b.first.frontend.record(b.req, b.ans, b.timing)
	}
}
