package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// awaitHere makes a request wait for each bucket whose queue is at this node rather than at an owner. It returns at the first
// one that does not admit the request. Call checkLimits first, which finds out which buckets lack tokens.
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

// awaitRejected queues a request at this node if it has asked the owner of a small bucket for approval, and the bucket turns out
// to lack the tokens. It reports whether the request now waits. Call it before any tokens are charged: some limits charge even a
// denied request, and such a request cannot try again.
func (q *queues) awaitRejected(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	if s.turn == nil || s.turn.Stage != queueing.Passed || holdWaiter(w) == nil {
		return false
	}
	for i, r := range s.counters {
		verdict, owned := s.questions.About(s.matched[i].Key)
		if verdict == approval.Undecided || verdict == approval.Approved || q.placeOf(s, i) != atThisNode {
			continue
		}
		if verdict == approval.Rejected {
			r.admits = false
			r.reading = owned
		} else { // there is no answer, so this node's copy decides
			peekWith(now, s, q.backends.all[ruleset.Recorded:])
		}
		if r.admits {
			continue
		}
		if q.awaitTokens(now, s, i, w) == outcomePending {
			return true
		}
		s.turn.Stage = queueing.Refused
		break
	}
	return false
}

// awaitTokens queues a request at this node if the bucket of match i lacks tokens, or if other requests already wait for it. A
// request that cannot join the line is denied even if tokens are left, so that it does not overtake the others.
func (q *queues) awaitTokens(now limit.Instant, s *scratch, i int, w lease.Waiter) outcome {
	m := &s.matched[i]
	r := &s.results[i]
	b := queueing.Bucket{Limit: m.Limit, Counter: m.Key, Admits: r.admits, Retry: r.reading.RetryAfter, Refill: refillTime(s, i)}
	if s.questions != nil && s.mayAskOwner(m) {
		b.Yield, b.Early = takeTurns(s, i)
	}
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

// takeTurns returns queueing.Bucket.Yield and Early for the small bucket of match i. The yield is how long a request holds back
// after its token is due, so that older requests at other nodes can ask the owner first.
//
// The yield must be short. While it lasts, a caller that cannot wait may take the token, and a bucket of one token loses refill.
// But each node works out when the token is due from its own copy of the counter, and the copies differ by up to approval.Lag.
// So a request first asks the owner a little too early, on purpose. The owner's rejection says when the token is due, and all
// nodes count their yields from that time.
func takeTurns(s *scratch, i int) (yield, early limit.Span) {
	const longestYield = 2 * approval.MaxWait
	const yieldPercent = 5 // of the refill time
	m := &s.matched[i]
	lag := approval.Lag(&s.meterOf(m).Params)
	verdict, _ := s.questions.About(m.Key)
	isEstimate := verdict == approval.Undecided && s.results[i].reading.RetryAfter > lag
	// Ask early only at slow rates, where the lag is much longer than the yield. At a faster rate, a node whose copy of the
	// counter is behind could wake the request just as the token becomes due. The request would then get the token without
	// yielding, ahead of older requests.
	if isEstimate && lag/2 > longestYield {
		return 0, lag
	}
	return min(longestYield, refillTime(s, i)*yieldPercent/100), 0
}

// refillTime returns how long the bucket of match i takes to refill the tokens that the request costs. The time is above 0, and
// capped at about an hour.
func refillTime(s *scratch, i int) limit.Span {
	m := &s.matched[i]
	params := &s.meterOf(m).Params
	return 1 + limit.Span(min(float64(params.Per())*float64(m.Cost)/float64(params.Requests()), float64(limit.Hour)))
}
