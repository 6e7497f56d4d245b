package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// This file has the stage queueing.AtStops.

// awaitStops makes a request wait in each owner's queue that it must pass, one after another, and then collects the tokens set
// aside for it. The outcome is admitted if all of that succeeded, pending while the request waits, and otherwise denied.
func (q *queues) awaitStops(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	if outcome := q.checkPlan(now, s, w); outcome != outcomeAdmitted {
		return outcome
	}
	for position := range s.stopPlan {
		if position == len(s.turn.Stops) && !q.arrive(now, s, w) {
			return outcomeDenied
		}
		if outcome := q.awaitStop(now, s, position, w); outcome != outcomeAdmitted {
			return outcome
		}
	}
	return q.takeKeptTokens(now, s, w)
}

// noticeTurn checks whether a request's turn has come in its latest queue, while the request is also waiting for an answer from
// the owner of another limit. Without this check, a request whose turn has come would still count as queued. It would then time
// out without getting the usual time to wait for that other owner.
func (q *queues) noticeTurn(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	if outcome := q.checkPlan(now, s, w); outcome != outcomeAdmitted {
		return outcome
	}
	if q.awaitStop(now, s, len(s.turn.Stops)-1, w) == outcomeDenied {
		return outcomeDenied
	}
	return outcomePending
}

// arrive begins a request's wait at the next limit whose queue it must pass, by adding a stop to its Turn. Call it before
// asking that limit's owner. It returns false if the caller cannot wait any longer, or if the limit's queue does not accept
// the request.
func (q *queues) arrive(now limit.Instant, s *scratch, w lease.Waiter) bool {
	turn := s.turn
	position := len(turn.Stops)
	i := s.stopPlan[position]
	if holdWaiter(w) == nil || !q.table.Arrive(now, turn, s.matched[i].Limit) {
		return false
	}
	stop := stopAt(s, position)
	stop.Hold = q.backends.holdFor(s, i)
	turn.Stops = append(turn.Stops, stop)
	return true
}

// awaitStop makes a request wait for its turn in one owner's queue. position is the index among the queues that the request
// must pass. The outcome is admitted once the turn has come, and pending until then. It is denied if the wait ends without a
// turn, as after a timeout.
func (q *queues) awaitStop(now limit.Instant, s *scratch, position int, w lease.Waiter) outcome {
	turn := s.turn
	i := s.stopPlan[position]
	stop := &turn.Stops[position]
	if stop.HadTurn() {
		return outcomeAdmitted
	}
	switch q.backends.askAtStop(now, s, i, stop, max(1, turn.Left(now)), w) {
	case hold.Waiting:
		return outcomePending
	case hold.Done:
		if holdWaiter(w) == nil && len(s.matched) > 1 { // there is no time left to ask the owners of its other limits
			q.refuse(now, s, i, queueing.TimedOut)
			break
		}
		stop.State = queueing.Kept
		if stop.TakesAtOnce {
			stop.State = queueing.Taken
		}
		q.table.Depart(now, turn, queueing.Served)
		return outcomeAdmitted
	case hold.Queued:
		q.refuse(now, s, i, queueing.TimedOut)
	case hold.PushedOut:
		stop.State = queueing.PushedOut
		q.refuse(now, s, i, queueing.Full)
	case hold.NoAnswer: // onUnreachable decides
		q.table.Depart(now, turn, queueing.TimedOut)
	default: // the owner has no queue, or no memory
		q.table.Depart(now, turn, queueing.Full)
	}
	return outcomeDenied
}

// refuse ends a request's unsuccessful wait at the limit of match i, and makes that limit deny it, with a time to retry. end is
// the reason, such as a timeout or a full queue.
func (q *queues) refuse(now limit.Instant, s *scratch, i int, end queueing.End) {
	q.table.Depart(now, s.turn, end)
	if s.results[i].kind == ruleset.InFlight {
		s.refuse(i, retryWhenFull)
	} else {
		s.refuse(i, max(refillTime(s, i), q.backends.retryAfter(now, s, i)))
	}
}

// takeKeptTokens collects the tokens that owners have set aside for a request while it waited at other limits. Slots that were
// set aside are collected later, when the request is decided.
func (q *queues) takeKeptTokens(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	outcome := outcomeAdmitted
	for position, i := range s.stopPlan {
		stop := &s.turn.Stops[position]
		if stop.ForSlot || stop.State == queueing.Taken {
			continue
		}
		if s.matched[i].Cost == 0 {
			q.backends.leaveStop(now, stop, queueing.Withdrawn)
			stop.State = queueing.Taken
			continue
		}
		switch q.backends.askAtStop(now, s, i, stop, 0, w) {
		case hold.Waiting:
			outcome = outcomePending
		case hold.Done:
			stop.State = queueing.Taken
		case hold.NoAnswer:
			return outcomeDenied
		default: // the owner has changed
			return q.beginAgain(now, s, w)
		}
	}
	return outcome
}

// stopAsking takes a request out of the owners' queues for tokens, before it is decided without waiting. Its stops for slots
// stay, because that decision asks for the same slots.
func (q *queues) stopAsking(now limit.Instant, turn *queueing.Turn) {
	for i := range turn.Stops {
		if stop := &turn.Stops[i]; !stop.ForSlot {
			q.backends.leaveStop(now, stop, queueing.TimedOut)
		}
	}
	turn.Stops = slices.DeleteFunc(turn.Stops, func(stop queueing.Stop) bool { return !stop.ForSlot })
}

// leaveStops takes a request out of all owners' queues, and gives back the slots and tokens that it was given there.
func (q *queues) leaveStops(now limit.Instant, turn *queueing.Turn, end queueing.End) {
	q.table.Depart(now, turn, end)
	for i := range turn.Stops {
		q.backends.leaveStop(now, &turn.Stops[i], end)
	}
	turn.Stops = nil
}
