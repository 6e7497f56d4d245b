package engine

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// planStops works out at which of its limits a request must queue at the owner, and saves that list in s.stopPlan. All
// requests use the same order, so no two can block each other. It marks the matches whose tokens come from such a queue, so
// that their backend does not charge them again.
func (q *queues) planStops(s *scratch) {
	s.stopPlan = s.stopPlan[:0]
	for i, r := range s.counters {
		r.fromQueue = false
		if q.placeOf(s, i) == atOwner && (r.kind == ruleset.InFlight || s.turn.StopsForTokens) {
			s.stopPlan = append(s.stopPlan, i)
		}
	}
	slices.SortFunc(s.stopPlan, func(i, j int) int {
		a, b := &s.matched[i], &s.matched[j]
		return cmp.Or(cmp.Compare(rankOf(s, i), rankOf(s, j)), cmp.Compare(a.Limit, b.Limit), cmp.Compare(a.Key.Hi, b.Key.Hi))
	})
	if len(s.stopPlan) > 1 && !q.backends.holds.AllKeep() {
		s.stopPlan = append(s.stopPlan[:0], onlyStop(s))
	}
	for _, i := range s.stopPlan {
		s.results[i].fromQueue = s.results[i].kind == ruleset.Exact
	}
}

// onlyStop returns the index of the one match at which a request may queue while the pool has nodes of an earlier release.
// Those nodes cannot set anything aside while a request waits elsewhere. It prefers the limit that was last found full, and
// otherwise takes the last one at which the request would have queued.
func onlyStop(s *scratch) int {
	for _, i := range s.stopPlan {
		if s.matched[i].Limit == s.turn.FullLimit {
			return i
		}
	}
	return s.stopPlan[len(s.stopPlan)-1]
}

// rankOf returns the sort key for the stop of match i. Limits of one client come before those that all clients share. Within
// each, tokens come before slots, because a slot that is set aside sits idle, and tokens lose nothing.
func rankOf(s *scratch, i int) (rank int) {
	meter := s.meterOf(&s.matched[i])
	if meter.ForAll {
		rank += 2
	}
	if meter.InFlight {
		rank++
	}
	return rank
}

// stopAt describes one of a request's waits at an owner: for which client, whether for a slot, and whether it is the last
// wait. position is the index among the queues that the request must pass. The caller must set Stop.Hold.
func stopAt(s *scratch, position int) queueing.Stop {
	m := &s.matched[s.stopPlan[position]]
	takes := m.Quota.InFlight || m.Cost > 0 // a reservation of 0 waits for one token, and leaves it
	return queueing.Stop{Client: m.Key, ForSlot: m.Quota.InFlight, IsLast: takes && position == len(s.stopPlan)-1}
}

// followsPlan reports whether the queues in which a request has waited so far still agree with those that it must pass now.
// They can differ if its limits have changed during the wait.
func followsPlan(s *scratch) bool {
	made := s.turn.Stops
	if len(made) > len(s.stopPlan) || s.turn.Stage == queueing.Passed && len(made) < len(s.stopPlan) {
		return false
	}
	for position, stop := range made {
		planned := stopAt(s, position)
		if stop.Client != planned.Client || stop.ForSlot != planned.ForSlot || stop.IsLast != planned.IsLast {
			return false
		}
	}
	return true
}

// awaitStops makes a request wait in each owner's queue that it must pass, one after another, and then collects the tokens set
// aside for it. The outcome is admitted if all of that succeeded, pending while the request waits, and otherwise denied.
func (q *queues) awaitStops(now limit.Instant, s *scratch, w lease.Waiter) outcome {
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
	if stop.HadTurn {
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
		stop.HadTurn = true
		q.table.Depart(now, turn, queueing.Served)
		return outcomeAdmitted
	case hold.Queued:
		q.refuse(now, s, i, queueing.TimedOut)
	case hold.PushedOut:
		stop.PushedOut = true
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
		if stop.ForSlot || stop.IsLast || stop.Charged {
			continue
		}
		if s.matched[i].Cost == 0 {
			q.backends.leaveStop(now, stop)
			stop.Charged = true
			continue
		}
		switch q.backends.askAtStop(now, s, i, stop, 0, w) {
		case hold.Waiting:
			outcome = outcomePending
		case hold.Done:
			stop.Charged = true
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
			q.backends.leaveStop(now, stop)
		}
	}
	turn.Stops = slices.DeleteFunc(turn.Stops, func(stop queueing.Stop) bool { return !stop.ForSlot })
}

// leaveStops takes a request out of all owners' queues, and gives back the slots and tokens that it was given there.
func (q *queues) leaveStops(now limit.Instant, turn *queueing.Turn, end queueing.End) {
	q.table.Depart(now, turn, end)
	for i := range turn.Stops {
		q.backends.leaveStop(now, &turn.Stops[i])
	}
	turn.Stops = nil
}
