package wait

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// awaitHere lets a request wait for the buckets that have their lines at this node. It needs the results of checkLimits.
func (q *Queues) awaitHere(now limit.Instant, s *backend.Scratch, w lease.Waiter) backend.Outcome {
	for i := range s.Counters {
		if q.placeOf(s, i) != here {
			continue
		}
		if outcome := q.awaitTokens(now, s, i, w); outcome != backend.Admitted {
			return outcome
		}
	}
	return backend.Admitted
}

// awaitTokens puts a request into the line of a bucket that denies it, or has a line. If the request cannot wait there, it
// must not take the tokens that others are waiting for.
func (q *Queues) awaitTokens(now limit.Instant, s *backend.Scratch, i int, w lease.Waiter) backend.Outcome {
	m, r := &s.Matched[i], &s.Results[i]
	b := waiting.Bucket{Limit: m.Limit, Counter: m.Key, Admits: r.Admits, Retry: r.Reading.RetryAfter, Refill: refillTime(s, i)}
	waits, refused := q.Table.AwaitTokens(now, s.Turn, &b, w)
	switch {
	case waits:
		q.RequestTick()
		q.giveUpAll(now, s)
		return backend.Pending
	case refused && r.Admits:
		s.Refuse(i, b.Refill)
		return backend.Denied
	case refused:
		return backend.Denied
	}
	return backend.Admitted
}

// refillTime returns the time in which the cost of a match refills. It is above 0, and at most about an hour.
func refillTime(s *backend.Scratch, i int) limit.Span {
	m := &s.Matched[i]
	params := &s.MeterOf(m).Params
	return 1 + limit.Span(min(float64(params.Per())*float64(m.Cost)/float64(params.Requests()), float64(limit.Hour)))
}
