package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// awaitHere lets a request wait for the buckets that have their lines at this node. It needs the results of checkLimits.
func (q *queues) awaitHere(now limit.Instant, s *scratch, w lease.Waiter) outcome {
	for i := range s.counters {
		if q.placeOf(s, i) != atThisNode {
			continue
		}
		if outcome := q.awaitTokens(now, s, i, w); outcome != outcomeAdmitted {
			return outcome
		}
	}
	return outcomeAdmitted
}

// awaitTokens puts a request into the line of a bucket that denies it, or has a line. If the request cannot wait there, it
// must not take the tokens that others are waiting for.
func (q *queues) awaitTokens(now limit.Instant, s *scratch, i int, w lease.Waiter) outcome {
	m := &s.matched[i]
	r := &s.results[i]
	b := queueing.Bucket{Limit: m.Limit, Counter: m.Key, Admits: r.admits, Retry: r.reading.RetryAfter, Refill: refillTime(s, i)}
	waits, refused := q.table.AwaitTokens(now, s.turn, &b, w)
	switch {
	case waits:
		q.requestTick()
		q.giveUpAll(now, s)
		return outcomePending
	case refused && r.admits:
		s.refuse(i, b.Refill)
		return outcomeDenied
	case refused:
		return outcomeDenied
	}
	return outcomeAdmitted
}

// refillTime returns the time in which the cost of a match refills. It is above 0, and at most about an hour.
func refillTime(s *scratch, i int) limit.Span {
	m := &s.matched[i]
	params := &s.meterOf(m).Params
	return 1 + limit.Span(min(float64(params.Per())*float64(m.Cost)/float64(params.Requests()), float64(limit.Hour)))
}
