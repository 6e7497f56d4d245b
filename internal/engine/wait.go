package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// This file leads a request through the queues of its limits. Waiting in the queue at one counter's owner is called a stop. The
// comment of package queueing lists the request's stages and their transitions, and the comment of package hold explains what
// happens at each owner. If a queue turns the request away, the decision notes a refusal. The limit then denies the request as
// ruleset.MissedTurn, no matter how much its counter has left, so that it cannot overtake a waiting request.
//
// Most requests queue for tokens only after a bucket has denied them. If that happens when a request has already waited in other
// queues, it starts over.

// queues lets the requests of a node wait. It is safe for concurrent use.
type queues struct {
	table       *queueing.Table
	backends    *backendSet
	store       *account.Store
	requestTick func()
}

// waitPlace is where a request can wait for one of its limits.
type waitPlace uint8

const (
	nowhere    waitPlace = iota
	atThisNode           // in a line of this node
	atOwner              // at a stop
)

// hasQueue reports whether a match has a counter with a queue.
func hasQueue(s *scratch, m *match.Charge) bool {
	meter := s.meterOf(m)
	return meter != nil && meter.Waits
}

// wantsTokens reports whether a match will take tokens, now or when it is settled. A refund or a mere check takes none.
func wantsTokens(s *scratch, m *match.Charge) bool {
	if m.Cost == 0 {
		return s.reservesFor(m)
	}
	return m.Cost > 0
}

// placeOf returns where a request can queue for the limit of match i: at the counter's owner, at this node, or nowhere.
func (q *queues) placeOf(s *scratch, i int) waitPlace {
	m := &s.matched[i]
	kind := s.results[i].kind
	switch {
	case kind >= ruleset.Backends || !hasQueue(s, m):
		return nowhere
	case kind == ruleset.InFlight && s.reservesSlots():
		return atOwner
	case kind == ruleset.InFlight || !wantsTokens(s, m):
		return nowhere
	case m.Cost > m.Quota.Burst:
		return nowhere
	case kind == ruleset.Exact:
		return atOwner
	case m.Cost == 0: // waiting is pointless, because a line at this node would set no tokens aside for it
		return nowhere
	}
	return atThisNode
}

// awaitTurn moves a request through the queues of its limits. The outcome is admitted once its turn has come at all of them,
// and pending while it waits; w is then woken for the next attempt. If the outcome is denied, the caller must decide the
// request without queueing. It must call gather again first, so that a limit whose queue refused the request denies it.
func (q *queues) awaitTurn(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	turn := s.turn
	var outcome outcome
	switch turn.Stage {
	case queueing.Arriving, queueing.AtStops: // its other limits may have run out while it waited
		outcome = q.awaitOtherLimits(now, s, w)
		if outcome == outcomeAdmitted {
			turn.Stage = queueing.AtStops
			outcome = q.awaitStops(now, s, w)
		} else if outcome == outcomePending && len(turn.Stops) > 0 {
			outcome = q.noticeTurn(now, s, w)
		}
	case queueing.Passed:
		outcome = q.checkPlan(now, s, w)
	case queueing.Refused:
		return outcomeDenied
	}
	switch outcome {
	case outcomeAdmitted:
		turn.Stage = queueing.Passed
	case outcomeDenied:
		turn.Stage = queueing.Refused
		q.stopAsking(now, turn)
	}
	return outcome
}

// awaitOtherLimits handles the limits at which a request makes no stop. The outcome is admitted if none of them is in its way.
func (q *queues) awaitOtherLimits(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	if holdWaiter(w) == nil || !q.hasPlace(s) {
		return outcomeAdmitted // the decision checks them
	}
	if outcome := q.checkLimits(now, s, w); outcome != outcomeAdmitted {
		return outcome
	}
	return q.awaitHere(now, s, w)
}

// hasPlace reports whether any of a request's limits has a queue in which the request may wait.
func (q *queues) hasPlace(s *scratch) bool {
	for i := range s.counters {
		if q.placeOf(s, i) != nowhere {
			return true
		}
	}
	return false
}

// checkLimits finds out, without charging, whether waiting can help a request. The outcome is denied if a limit without a
// queue denies it. The same goes for a bucket that cannot be checked, so that an outage does not fill the queue with requests
// that are within their rate.
func (q *queues) checkLimits(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	turn := s.turn
	// Assume for now that the owners of small limits approve. The decision is theirs, so this node's estimate must not deny a
	// request before it has asked them.
	if s.questions != nil {
		s.setVerdicts(ifApproved)
		defer s.setVerdicts(s.questions.About)
	}
	pending := q.probeRates(now, s, w)
	if len(turn.Stops) == 0 {
		pending = q.backends.probeSlots(now, s, w) || pending
	}
	if pending {
		return outcomePending
	}
	for i, r := range s.counters {
		switch place := q.placeOf(s, i); {
		case r.admits || s.matched[i].Quota.Shadow || r.kind >= ruleset.Backends:
		case r.kind == ruleset.InFlight && (place == atOwner || len(turn.Stops) > 0): // it has not been asked
		case place == nowhere || r.unavailable:
			return outcomeDenied
		}
	}
	return outcomeAdmitted
}

// probeRates finds out, without charging, which limits on tokens would admit a request, and reports whether an owner has to
// answer first. Once one Exact bucket with a queue denies, the request will queue at the owners of all such buckets, so their
// answers are no longer needed.
func (q *queues) probeRates(now limit.Instant, s *scratch, w lease.Waiter) (pending bool) {
	if s.turn.Stage == queueing.Arriving && !s.turn.StopsForTokens {
		s.turn.StopsForTokens = q.needsAllStops(now, s)
	}
	q.planStops(s)
	pending = q.backends.probeRates(now, s, w)
	if s.turn.StopsForTokens {
		return pending
	}
	for i, r := range s.counters {
		if r.kind == ruleset.Exact && !r.admits && !r.unavailable && q.placeOf(s, i) == atOwner {
			s.turn.StopsForTokens = true
			return q.probeRates(now, s, w)
		}
	}
	return pending
}

// maxBeginnings bounds how often a queued request gives up its places and starts over. Once is usual; more takes a change of
// the pool or of the policy.
const maxBeginnings = 4

// beginAgain makes a queued request start over: it returns its slots, tokens and places, and wakes w for another attempt. The
// outcome is denied if the caller cannot wait any longer.
func (q *queues) beginAgain(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	q.giveUpAll(now, s)
	s.turn.Beginnings++
	if holdWaiter(w) == nil {
		return outcomeDenied
	}
	if s.turn.Beginnings > maxBeginnings {
		s.turn.Stage = queueing.Refused
	}
	w.Wake()
	return outcomePending
}

// giveUpAll returns the slots and tokens that earlier attempts of a request have got, and its place at an owner.
func (q *queues) giveUpAll(now limit.Instant, s *scratch) {
	if s.turn.Stage == queueing.Passed {
		q.backends.returnSlots(now, s)
	}
	if s.questions != nil {
		s.questions.Cancel(now)
	}
	q.leaveStops(now, s.turn, queueing.Withdrawn)
	s.turn.Stage = queueing.Arriving
	s.slotsReturned = true
}

// waitsAgain puts a request back into the queues if it had its turn, but was denied because another request took the tokens
// or the slot first. It reports whether it did. It does not if a limit charges in spite of the denial, because the next
// attempt would charge that limit again.
func (q *queues) waitsAgain(now limit.Instant, s *scratch, w lease.Waiter) bool {
	if s.turn == nil || s.turn.Stage != queueing.Passed || holdWaiter(w) == nil {
		return false
	}
	denier := -1
	for i, r := range s.counters {
		switch {
		case q.chargesDespiteDenial(s, &s.matched[i], r):
			return false
		case r.admits || s.matched[i].Quota.Shadow:
		case r.unavailable || q.placeOf(s, i) == nowhere:
			return false
		case denier < 0:
			denier = i
		}
	}
	if denier < 0 {
		return false
	}
	s.turn.Stage = queueing.Arriving // the denial has returned the slots
	if q.placeOf(s, denier) == atThisNode {
		return q.awaitTokens(now, s, denier, w) == outcomePending
	}
	if s.results[denier].kind != ruleset.InFlight {
		s.turn.StopsForTokens = true
	}
	return q.beginAgain(now, s, w) == outcomePending
}

// chargesDespiteDenial reports whether a limit charges a request that is denied.
func (q *queues) chargesDespiteDenial(s *scratch, m *match.Charge, r *matchResult) bool {
	if decidesAlone(m.Quota) && r.kind != ruleset.InFlight { // a denial returns even the slots of paused limits
		return true
	}
	return q.chargesAlways(r) && !s.reservesFor(m)
}

func (q *queues) chargesAlways(r *matchResult) bool {
	if !r.kind.CountsTokens() {
		return false
	}
	params, _ := q.store.Rule(r.ref)
	return params.ChargesAlways()
}

// end takes a decided request out of all queues, and notes for their statistics how its wait has ended, or that it could not
// wait. Unless the request was admitted, it gives back the slots and tokens that it got in the queues.
func (q *queues) end(now limit.Instant, s *scratch, admitted bool) {
	end := queueing.Served
	for i, r := range s.counters {
		m := &s.matched[i]
		counterDenies := !r.admits && r.kind < ruleset.Backends
		switch {
		case !counterDenies || !hasQueue(s, m):
		case r.unavailable && s.turn == nil: // an outage has denied it, not its inability to wait
		case r.reading.RetryAfter == limit.Forever: // no wait would have helped
		case s.turn == nil || q.placeOf(s, i) == nowhere:
			q.table.NoteCouldNotWait(m.Limit)
		case r.kind != ruleset.InFlight:
			end = queueing.TimedOut
		}
	}
	if s.turn == nil {
		return
	}
	if admitted {
		s.turn.Stops = nil // the request uses what the owners have set aside for it, so leave must not give that back
	}
	q.leave(now, s.turn, end)
}

// leave takes a request out of all queues, here and at owners, when its caller gives up on it. end says why the wait ended.
func (q *queues) leave(now limit.Instant, turn *queueing.Turn, end queueing.End) {
	q.leaveStops(now, turn, end)
	q.table.LeaveLine(now, turn, end)
	turn.Stage = queueing.Refused
}
