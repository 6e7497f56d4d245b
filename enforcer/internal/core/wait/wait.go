// Package wait leads a request through the queues of its limits. Package waiting describes the whole mechanism.
//
// A request first waits for the token buckets that each node counts itself, in a line at this node. Then it makes a stop
// at the owner of each other limit with a queue. At each stop it waits for its slot or tokens, which the owner then keeps
// for it. All requests make their stops in the same order, so no two can block each other. Limits of one client come
// first, so that a client over its own limit keeps nothing of a capacity.
//
// A request makes no stop for tokens until a bucket has denied it. If it finds that out late, it gives up all that it has,
// and begins again.
package wait

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/driver"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// Queues lets the requests of a node wait. It is safe for concurrent use.
type Queues struct {
	Table       *waiting.Table
	Backends    *backend.Set
	Store       *account.Store
	RequestTick func()
}

// place is where a request can wait for one of its limits.
type place uint8

const (
	nowhere place = iota
	here          // in a line of this node
	atOwner       // at a stop
)

// hasQueue reports whether a match has a counter with a queue.
func hasQueue(s *backend.Scratch, m *match.Charge) bool {
	meter := s.MeterOf(m)
	return meter != nil && meter.Waits
}

// placeOf returns where a request can wait for the limit of a match.
func (q *Queues) placeOf(s *backend.Scratch, i int) place {
	m, kind := &s.Matched[i], s.Results[i].Kind
	switch {
	case kind >= ruleset.Backends || !hasQueue(s, m):
		return nowhere
	case kind == ruleset.InFlight && s.Hold != hold.ID{}:
		return atOwner
	case kind == ruleset.InFlight || m.Cost < 0 || m.Cost == 0 && !s.ReservesFor(m): // it will take nothing
		return nowhere
	case m.Cost > m.Quota.Burst:
		return nowhere
	case kind == ruleset.Exact && q.Backends.Holds.AllKeep():
		return atOwner
	case m.Cost == 0: // it need not wait: a line at this node sets no tokens aside
		return nowhere
	}
	return here // nodes of an earlier release would get no tokens from an owner with a queue
}

// Await lets a request with a Turn wait. If the outcome is Pending, w is woken when the request should come again. Admitted
// means that its turn has come at all limits. After Denied, it is decided like a request that cannot wait: gather its
// matches again, with s.Refusals.
func (q *Queues) Await(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	turn := s.Turn
	if turn.Stage == waiting.Refused {
		return backend.Denied
	}
	outcome := q.await(now, s, w)
	switch outcome {
	case backend.Admitted:
		turn.Stage = waiting.Passed
	case backend.Denied:
		turn.Stage = waiting.Refused
		q.stopAsking(now, turn)
	}
	return outcome
}

func (q *Queues) await(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	turn, mayWait := s.Turn, driver.Waiter(w) != nil
	if turn.Stage == waiting.Arriving && mayWait && q.hasPlace(s) {
		if outcome := q.checkLimits(now, s, w); outcome != backend.Admitted {
			return outcome
		}
		if outcome := q.awaitHere(now, s, w); outcome != backend.Admitted {
			return outcome
		}
	}
	q.planStops(s)
	if !followsPlan(s) {
		return q.beginAgain(now, s, w)
	}
	if turn.Stage == waiting.Passed {
		return backend.Admitted
	}
	return q.awaitStops(now, s, w)
}

// hasPlace reports whether a request can wait for any of its limits.
func (q *Queues) hasPlace(s *backend.Scratch) bool {
	for i := range s.Counters {
		if q.placeOf(s, i) != nowhere {
			return true
		}
	}
	return false
}

// checkLimits finds out whether waiting can help a request, and charges nothing. The outcome is denied if a limit without a
// queue denies, or a bucket that cannot be checked. Otherwise an outage would fill the line of a client within its rate.
func (q *Queues) checkLimits(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	turn := s.Turn
	pending := q.probeRates(now, s, w)
	if len(turn.Stops) == 0 {
		pending = q.Backends.ProbeSlots(now, s, w) || pending
	}
	if pending {
		return backend.Pending
	}
	for i, r := range s.Counters {
		switch place := q.placeOf(s, i); {
		case r.Admits || s.Matched[i].Quota.Shadow || r.Kind >= ruleset.Backends:
		case r.Kind == ruleset.InFlight && (place == atOwner || len(turn.Stops) > 0): // it has not been asked
		case place == nowhere || r.Unavailable:
			return backend.Denied
		}
	}
	return backend.Admitted
}

// probeRates writes the results of the limits that count tokens, and reports whether an owner has to answer first. As soon
// as one bucket makes the request stop for tokens, the buckets of its other stops need no answer.
func (q *Queues) probeRates(now limit.Instant, s *backend.Scratch, w lease.Waiter) (pending bool) {
	q.planStops(s)
	pending = q.Backends.ProbeRates(now, s, w)
	if s.Turn.StopsForTokens {
		return pending
	}
	for i, r := range s.Counters {
		if r.Kind == ruleset.Exact && !r.Admits && !r.Unavailable && q.placeOf(s, i) == atOwner {
			s.Turn.StopsForTokens = true
			return q.probeRates(now, s, w)
		}
	}
	return pending
}

// maxBeginnings bounds how often a request begins again. Only the first time is usual; the others need a change of the pool
// or of the policy.
const maxBeginnings = 4

// beginAgain makes a request give up all that it has, and come again at once.
func (q *Queues) beginAgain(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	q.giveUpAll(now, s)
	s.Turn.Beginnings++
	if driver.Waiter(w) == nil {
		return backend.Denied
	}
	if s.Turn.Beginnings > maxBeginnings {
		s.Turn.Stage = waiting.Refused
	}
	w.Wake()
	return backend.Pending
}

// giveUpAll returns the slots and tokens that earlier attempts of a request have got, and its place at an owner.
func (q *Queues) giveUpAll(now limit.Instant, s *backend.Scratch) {
	if s.Turn.Stage == waiting.Passed {
		q.Backends.ReturnSlots(now, s)
	}
	q.leaveStops(now, s.Turn, waiting.Served)
	s.Turn.Stage, s.SlotsReturned = waiting.Arriving, true
}

// WaitsAgain reports whether a denied request goes back to waiting, because another one has been faster after its turn. It
// does not if the decision has charged a limit in spite of the denial, because the next one would do so again.
func (q *Queues) WaitsAgain(now limit.Instant, s *backend.Scratch, w lease.Waiter) bool {
	if s.Turn == nil || s.Turn.Stage != waiting.Passed || driver.Waiter(w) == nil {
		return false
	}
	denier := -1
	for i, r := range s.Counters {
		switch {
		case s.Matched[i].Quota.Shadow && r.Kind != ruleset.InFlight || q.chargesAlways(r):
			return false
		case r.Admits || s.Matched[i].Quota.Shadow:
		case r.Unavailable || q.placeOf(s, i) == nowhere:
			return false
		case denier < 0:
			denier = i
		}
	}
	if denier < 0 {
		return false
	}
	s.Turn.Stage = waiting.Arriving // the denial has returned the slots
	switch {
	case q.placeOf(s, denier) == here:
		return q.awaitTokens(now, s, denier, w) == backend.Pending
	case s.Results[denier].Kind == ruleset.InFlight:
		s.Turn.FullLimit = s.Matched[denier].Limit
	default:
		s.Turn.StopsForTokens = true
	}
	return q.beginAgain(now, s, w) == backend.Pending
}

func (q *Queues) chargesAlways(r *decision.Result) bool {
	if !r.Kind.CountsTokens() {
		return false
	}
	params, _ := q.Store.Rule(r.Ref)
	return params.ChargesAlways()
}

// End counts how the wait of a decided request has ended, or that it could not wait.
func (q *Queues) End(now limit.Instant, s *backend.Scratch, admitted bool) {
	end := waiting.Served
	for i, r := range s.Counters {
		m := &s.Matched[i]
		switch {
		case r.Admits || r.Kind >= ruleset.Backends || r.Unavailable && s.Turn == nil || !hasQueue(s, m):
		case r.Reading.RetryAfter == limit.Forever: // no wait would have helped
		case s.Turn == nil || q.placeOf(s, i) == nowhere:
			q.Table.NoteCouldNotWait(m.Limit)
		case r.Kind != ruleset.InFlight:
			end = waiting.TimedOut
		}
	}
	if s.Turn == nil {
		return
	}
	if admitted {
		s.Turn.Stops = nil // the request uses what they have kept
	}
	q.Leave(now, s.Turn, end)
}

// Leave ends the wait of a request that will not be decided again.
func (q *Queues) Leave(now limit.Instant, turn *waiting.Turn, end waiting.End) {
	q.leaveStops(now, turn, end)
	q.Table.LeaveLine(now, turn, end)
	turn.Stage = waiting.Refused
}
