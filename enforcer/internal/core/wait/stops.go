package wait

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/internal/core/driver"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// planStops lists in s.Plan the matches at whose owners a request stops, in their order. It tells the backends which tokens
// come from there.
func (q *Queues) planStops(s *backend.Scratch) {
	s.Plan = s.Plan[:0]
	for i, r := range s.Counters {
		r.FromQueue = false
		if q.placeOf(s, i) == atOwner && (r.Kind == ruleset.InFlight || s.Turn.StopsForTokens) {
			s.Plan = append(s.Plan, i)
		}
	}
	slices.SortFunc(s.Plan, func(i, j int) int {
		a, b := &s.Matched[i], &s.Matched[j]
		return cmp.Or(cmp.Compare(rankOf(s, i), rankOf(s, j)), cmp.Compare(a.Limit, b.Limit), cmp.Compare(a.Key.Hi, b.Key.Hi))
	})
	if len(s.Plan) > 1 && !q.Backends.Holds.AllKeep() {
		s.Plan = append(s.Plan[:0], onlyStop(s))
	}
	for _, i := range s.Plan {
		s.Results[i].FromQueue = s.Results[i].Kind == ruleset.Exact
	}
}

// onlyStop selects one stop of the plan, for a pool with an earlier release: such an owner keeps nothing for a request.
func onlyStop(s *backend.Scratch) int {
	for _, i := range s.Plan {
		if s.Matched[i].Limit == s.Turn.FullLimit {
			return i
		}
	}
	return s.Plan[len(s.Plan)-1]
}

// rankOf orders the stops. Tokens come before slots, because they lose nothing while they are kept.
func rankOf(s *backend.Scratch, i int) (rank int) {
	meter := s.MeterOf(&s.Matched[i])
	if meter.ForAll {
		rank += 2
	}
	if meter.InFlight {
		rank++
	}
	return rank
}

// stopAt returns the stop at a position of the plan, without its hold.
func stopAt(s *backend.Scratch, position int) waiting.Stop {
	m := &s.Matched[s.Plan[position]]
	takes := m.Quota.InFlight || m.Cost > 0 // a reservation of 0 waits for one token, and leaves it
	return waiting.Stop{Client: m.Key, ForSlot: m.Quota.InFlight, IsLast: takes && position == len(s.Plan)-1}
}

// followsPlan reports whether the stops that a request has made so far are those of its plan.
func followsPlan(s *backend.Scratch) bool {
	made := s.Turn.Stops
	if len(made) > len(s.Plan) || s.Turn.Stage == waiting.Passed && len(made) < len(s.Plan) {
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

// awaitStops lets a request wait at one stop after another, and then takes the tokens that were kept for it.
func (q *Queues) awaitStops(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	for position := range s.Plan {
		if position == len(s.Turn.Stops) && !q.arrive(now, s, w) {
			return backend.Denied
		}
		if outcome := q.awaitStop(now, s, position, w); outcome != backend.Admitted {
			return outcome
		}
	}
	return q.takeKeptTokens(now, s, w)
}

// arrive begins the next stop. It returns false if the request cannot wait there.
func (q *Queues) arrive(now limit.Instant, s *backend.Scratch, w lease.Waiter) bool {
	turn := s.Turn
	position := len(turn.Stops)
	i := s.Plan[position]
	if driver.Waiter(w) == nil || !q.Table.Arrive(now, turn, s.Matched[i].Limit) {
		return false
	}
	stop := stopAt(s, position)
	stop.Hold = q.Backends.HoldFor(s, i)
	turn.Stops = append(turn.Stops, stop)
	return true
}

// awaitStop asks the owner at a position of the plan, unless the request has had its turn there.
func (q *Queues) awaitStop(now limit.Instant, s *backend.Scratch, position int, w lease.Waiter) backend.Outcome {
	turn, i := s.Turn, s.Plan[position]
	stop := &turn.Stops[position]
	if stop.HadTurn {
		return backend.Admitted
	}
	switch q.Backends.AskAtStop(now, s, i, stop, max(1, turn.Left(now)), w) {
	case hold.Waiting:
		return backend.Pending
	case hold.Done:
		stop.HadTurn = true
		q.Table.Depart(now, turn, waiting.Served)
		return backend.Admitted
	case hold.Queued:
		q.refuse(now, s, i, waiting.TimedOut)
	case hold.PushedOut:
		stop.PushedOut = true
		q.refuse(now, s, i, waiting.Full)
	case hold.NoAnswer: // onUnreachable decides
		q.Table.Depart(now, turn, waiting.TimedOut)
	default: // the owner has no queue, or no memory
		q.Table.Depart(now, turn, waiting.Full)
	}
	return backend.Denied
}

// refuse makes the limit of a match deny a request that has not had its turn there.
func (q *Queues) refuse(now limit.Instant, s *backend.Scratch, i int, end waiting.End) {
	q.Table.Depart(now, s.Turn, end)
	if s.Results[i].Kind == ruleset.InFlight {
		s.Refuse(i, backend.RetryWhenFull)
	} else {
		s.Refuse(i, max(refillTime(s, i), q.Backends.RetryAfter(now, s, i)))
	}
}

// takeKeptTokens charges the tokens that were kept at earlier stops. The backend of slots takes the kept slots.
func (q *Queues) takeKeptTokens(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	outcome := backend.Admitted
	for position, i := range s.Plan {
		stop := &s.Turn.Stops[position]
		if stop.ForSlot || stop.IsLast || stop.Charged {
			continue
		}
		if s.Matched[i].Cost == 0 {
			q.Backends.LeaveStop(now, stop)
			stop.Charged = true
			continue
		}
		switch q.Backends.AskAtStop(now, s, i, stop, 0, w) {
		case hold.Waiting:
			outcome = backend.Pending
		case hold.Done:
			stop.Charged = true
		case hold.NoAnswer:
			return backend.Denied
		default: // the owner has changed
			return q.beginAgain(now, s, w)
		}
	}
	return outcome
}

// stopAsking prepares a request for a decision without its queues. That decision takes no tokens from them, but it asks for
// the same slots.
func (q *Queues) stopAsking(now limit.Instant, turn *waiting.Turn) {
	for i := range turn.Stops {
		if stop := &turn.Stops[i]; !stop.ForSlot {
			q.Backends.LeaveStop(now, stop)
		}
	}
	turn.Stops = slices.DeleteFunc(turn.Stops, func(stop waiting.Stop) bool { return !stop.ForSlot })
}

// leaveStops gives up all that a request has at owners.
func (q *Queues) leaveStops(now limit.Instant, turn *waiting.Turn, end waiting.End) {
	q.Table.Depart(now, turn, end)
	for i := range turn.Stops {
		q.Backends.LeaveStop(now, &turn.Stops[i])
	}
	turn.Stops = nil
}
