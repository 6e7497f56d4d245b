package engine

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// This file decides at which owners a waiting request stops, and in which order.

// checkPlan works out at which owners a request must queue, and in which order. The outcome is admitted if the stops that the
// request has made so far still agree with that plan. Otherwise the request starts over.
func (q *queues) checkPlan(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	turn := s.turn
	q.planStops(s)
	if !followsPlan(s) {
		return q.beginAgain(now, s, w)
	}
	if holdWaiter(w) != nil && hasOtherOverride(s) {
		return q.rejoin(now, s, w)
	}
	keepCosts(s)
	loads := q.backends.holds.Loads()
	if loads == turn.Loads || holdWaiter(w) == nil || hadAllTurns(s) {
		return outcomeAdmitted
	}
	turn.Loads = loads
	q.planStops(s)
	if followsPlan(s) {
		return outcomeAdmitted
	}
	turn.Moves = true
	return q.rejoin(now, s, w)
}

// rejoin makes a request leave its queues and join them again, with credit for the time that it has already waited. That happens
// only after an edit of the policy, or when another shared limit has become busier (see queueing.Loads). So it does not count
// toward maxBeginnings.
func (q *queues) rejoin(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	q.giveUpAll(now, s)
	w.Wake()
	return outcomePending
}

// hasOtherOverride reports whether the client has gained, lost or changed an override since its request joined an owner's queue
// in which it still waits. Call it only if followsPlan is true.
func hasOtherOverride(s *scratch) bool {
	for position, stop := range s.turn.Stops {
		if !stop.HadTurn() && stop.Variant != stopAt(s, position).Variant {
			return true
		}
	}
	return false
}

// keepCosts gives each limit the cost that a request has asked its owner for. An estimate can change during the wait, but the
// settlement must replace what the owner has charged.
func keepCosts(s *scratch) {
	for position, stop := range s.turn.Stops {
		if i := s.stopPlan[position]; !stop.ForSlot {
			s.matched[i].Cost = stop.Cost
			s.results[i].tokens = stop.Cost
		}
	}
}

// hadAllTurns reports whether a request has no stop left to wait at.
func hadAllTurns(s *scratch) bool {
	made := s.turn.Stops
	return len(made) == len(s.stopPlan) && (len(made) == 0 || made[len(made)-1].HadTurn())
}

// needsAllStops reports whether a request should queue at the owners of its buckets even though no bucket has denied it. It
// should if it has several shared limits with queues. Otherwise it would wait for its slot, and then have to give the slot up
// whenever a token is missing. The result is false if the owner of one of the buckets does not answer, so that a request does
// not begin to wait for a bucket that cannot be checked.
func (q *queues) needsAllStops(now limit.Instant, s *scratch) bool {
	shared := 0
	for i := range s.counters {
		if q.placeOf(s, i) == atOwner && s.meterOf(&s.matched[i]).ForAll {
			shared++
		}
	}
	if shared < 2 {
		return false
	}
	for i, r := range s.counters {
		if r.kind == ruleset.Exact && q.placeOf(s, i) == atOwner && !q.backends.reachesOwner(now, s, i) {
			return false
		}
	}
	return true
}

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
	for _, i := range s.stopPlan {
		s.results[i].fromQueue = s.results[i].kind == ruleset.Exact
	}
}

// rankOf returns the sort key for the stop of match i. Per-client limits come first, and then the shared limits, starting with
// the busiest. On a tie, tokens come before slots: a slot that is set aside sits idle, while setting tokens aside wastes
// nothing.
func rankOf(s *scratch, i int) (rank int) {
	meter := s.meterOf(&s.matched[i])
	if meter.ForAll {
		rank = 2 * int(1+queueing.StaysFirst-s.turn.Loads.Of(meter.Limit))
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
	return queueing.Stop{
		Client: m.Key, Variant: s.meterOf(m).Variant, Cost: m.Cost,
		ForSlot: m.Quota.InFlight, TakesAtOnce: takes && position == len(s.stopPlan)-1,
	}
}

// followsPlan reports whether the queues in which a request has waited so far still agree with those that it must pass now.
// They can differ if its limits have changed during the wait.
func followsPlan(s *scratch) bool {
	made := s.turn.Stops
	madeExtraStop := len(made) > len(s.stopPlan)
	missedStop := s.turn.Stage == queueing.Passed && len(made) < len(s.stopPlan)
	if madeExtraStop || missedStop {
		return false
	}
	for position, stop := range made {
		planned := stopAt(s, position)
		if stop.Client != planned.Client || stop.ForSlot != planned.ForSlot || stop.TakesAtOnce != planned.TakesAtOnce {
			return false
		}
	}
	return true
}
