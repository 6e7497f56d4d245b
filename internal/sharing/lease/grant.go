package lease

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// This file decides how many tokens an owner leases to a node.

// grant leases tokens to a node: first those that its requests wait for, then tokens that it
// will need until the next grant arrives.
func (l *ledger) grant(now limit.Instant, sinceLastAsk limit.Span, b *balance, a *Ask) Grant {
	needed, least := b.lacks(a)
	left := l.left(now)
	granted := limit.Amount(0)
	if needed > 0 && left >= least {
		most := l.mostAtOnce(needed, least, left)
		granted = min(needed, most-most%least) // no request can use a fraction of its cost
	}
	spare := left - granted

	// If the tokens cover only some of the waiting requests, the Grant denies the rest. If they asked again instead, requests
	// would pile up waiting for the refill.
	unmet := needed > granted && spare < least
	totalDemand := l.totalDemand(now)
	expected := tokens(b.demand, prefetchTime(l.params))
	missing := expected - float64(l.heldAfterRequests(b, a)+granted-needed)
	if missing > 0 && expected >= 1 && spare > 0 && !unmet && !l.isRecalling(now) {
		ahead := l.prefetch(now, sinceLastAsk, b, missing, l.mostAhead(now, spare, totalDemand), totalDemand)
		granted += ahead
		spare -= ahead
		l.ahead = l.ahead || ahead > 0
	}
	b.granted += uint64(granted)
	l.leased += granted
	l.changed = l.changed || granted > 0

	g := l.newGrant(now, b, a.Stamp, least)
	if unmet {
		g.Deny = min(g.Retry, maxDenial)
	}
	if expected >= 1 && l.mustRation(now, spare, totalDemand) {
		g.Deny = max(g.Deny, l.busyDenial(now))
	}
	return g
}

// mustRation reports whether the spare tokens of a contended counter would run out before the next Ask. A busy node then gets
// its share of the refill with each Ask, and denies its other requests at once, because waiting would not help. A fixed window
// or a slowly refilling limit has no such refill to share, so its requests may keep asking until the last token is gone.
func (l *ledger) mustRation(now limit.Instant, spare limit.Amount, totalDemand float64) bool {
	sharesRefill := !l.params.IsFixed() && !refillsSlowly(l.params)
	if !l.isContended(now) || spare > 0 && !sharesRefill {
		return false
	}
	return float64(spare) < tokens(totalDemand, askInterval(l.params)) && !l.refillSuffices(now, totalDemand)
}

// lacks returns how many more tokens the waiting requests of an Ask need, and how many the cheapest one needs. It counts the
// Grants that have not arrived yet.
func (b *balance) lacks(a *Ask) (needed, least limit.Amount) {
	inFlight := limit.Amount(excess(b.granted, a.Granted))
	return max(0, a.Want-inFlight), max(1, a.Least-inFlight)
}

// busyDenial returns how long a busy node should deny requests itself while demand exceeds the tokens left, instead of making
// them wait for the owner. Each further Grant can extend that time, but it outlasts neither the contention nor a window.
func (l *ledger) busyDenial(now limit.Instant) limit.Span {
	end := min(now.Add(scarceDenial), l.ranShortAt.Add(contendedTime), l.params.WindowEnd(now))
	return end.Sub(now)
}

// isQuota reports whether the counter has a record and refills slowly, like a monthly quota. The owner leases such tokens
// sparingly, because refill does not make up for tokens that sit unused at another node.
func (l *ledger) isQuota() bool { return l.rule != nil && refillsSlowly(l.params) }

// mostAtOnce returns the most tokens that one Grant may give to a node's waiting requests, normally all that are left. If they
// need more than a quota has left, the cause may be one oversized request that can never pass. The node then gets only half,
// and has to ask again. The argument least is the cost of the cheapest waiting request.
func (l *ledger) mostAtOnce(needed, least, left limit.Amount) limit.Amount {
	if l.isQuota() && needed > left && left/lastTokens > least {
		return left / 2
	}
	return left
}

// mostAhead returns how many of the spare tokens may be leased to busy nodes before requests need them. Normally that is all.
// It is only a fraction for a quota, and during a burst, which may end or move to another node at any time. totalDemand is that
// of all nodes, in tokens per second.
func (l *ledger) mostAhead(now limit.Instant, spare limit.Amount, totalDemand float64) limit.Amount {
	switch {
	case l.isQuota():
		return max(0, spare/quotaFraction-l.leased)
	case !l.isContended(now) && totalDemand > refillRate(l.params):
		return max(0, spare/burstFraction-l.leased)
	}
	return spare
}

// hasPlenty reports whether less than half of the burst is used.
func (l *ledger) hasPlenty(now limit.Instant) bool {
	return l.params.Used(l.state, now) < l.params.Burst()/plentyFraction
}

func refillsSlowly(p *decide.Params) bool {
	return p.Period() > slowPeriod && (p.Algorithm() != decide.Bucket || refillRate(p) < 1)
}

// prefetch returns how many spare tokens to lease to a node before its requests need them. missing is how many more the node
// is expected to need. It gets at most a share of the spare tokens, in proportion to its part of totalDemand. If the bucket is
// nearly empty and must be rationed, it gets a share of the recent refill instead.
func (l *ledger) prefetch(now limit.Instant, sinceLastAsk limit.Span, b *balance, missing float64, spare limit.Amount, totalDemand float64) limit.Amount {
	share := float64(spare) * b.demand / totalDemand
	if l.scarce(now, spare, totalDemand) {
		share = tokens(l.refillShare(b.demand, totalDemand), min(sinceLastAsk, 2*prefetchTime(l.params)))
	}
	share = min(missing, share) + float64(b.credit)
	whole := min(limit.Amount(share), spare)
	b.credit = float32(min(share-float64(whole), 1))
	return whole
}

// newGrant builds the answer to an Ask from the node's balance and the counter's level. It leases no tokens itself. The retry
// time is computed for least, the cost of the cheapest request waiting at that node. stamp is the Ask's send time, which the
// Grant echoes.
func (l *ledger) newGrant(now limit.Instant, b *balance, stamp uint32, least limit.Amount) Grant {
	return Grant{
		Life: b.generation, Granted: b.granted, Gone: b.gone(), Stamp: stamp, Term: min(b.expiresAt.Sub(now), Term),
		Left: max(0, l.visibleLeft(now)), Reset: l.params.Describe(l.visibleState(now), now).ResetAfter,
		Retry: l.retryAfter(now, min(least, l.params.Burst())),
	}
}

// retryAfter returns how long a denied request should wait before retrying, which is never 0. If the return of leased tokens
// would cover the cost, the wait is at most Term: they may be back by then, even if the refill takes hours.
func (l *ledger) retryAfter(now limit.Instant, cost limit.Amount) limit.Span {
	params := l.params.ChargeWhenAdmitted() // a reservation needs all its tokens
	retry := params.RetryAfter(l.visibleState(now), now, cost)
	// The missing tokens are in allowances. The request was denied anyway, so a node with an allowance is not answering.
	if needed := max(1, cost); needed > l.left(now) && needed <= l.visibleLeft(now) {
		return Term
	}
	withheld := l.leased
	if l.rule != nil { // lapsed tokens return too, once the record shows that they are unused
		withheld = l.leasedOrLapsed(now)
	}
	if withheld > 0 && max(1, cost) <= l.visibleLeft(now).Add(withheld) {
		retry = min(retry, Term)
	}
	return max(retry, minDenial)
}

// heldAfterRequests returns the tokens that a node has once all grants have arrived and its
// waiting requests have taken theirs.
func (l *ledger) heldAfterRequests(b *balance, a *Ask) limit.Amount {
	inFlight := limit.Amount(excess(b.granted, a.Granted))
	if a.Want > 0 {
		return max(0, inFlight-a.Want)
	}
	return a.held() + inFlight
}

// held returns how many leased tokens the sender of the Ask has neither used nor returned.
func (a *Ask) held() limit.Amount { return limit.Amount(excess(a.Granted, a.Settled+a.Returned)) }

// refillSuffices reports whether a token bucket refills fast enough for the total demand. It assumes so while less than half
// of the burst is used, because the demand may include nodes that no longer get requests. It is always false for a window.
func (l *ledger) refillSuffices(now limit.Instant, totalDemand float64) bool {
	return l.params.Algorithm() == decide.Bucket && (totalDemand <= refillRate(l.params) || l.hasPlenty(now))
}

// totalDemand returns the demand of all nodes, in tokens per second, always above 0.
func (l *ledger) totalDemand(now limit.Instant) float64 {
	return max(l.localDemand.rate(now)+l.remoteDemand(now), math.SmallestNonzeroFloat32)
}

// remoteDemand returns the demand of the other nodes, in tokens per second.
func (l *ledger) remoteDemand(now limit.Instant) (sum float64) {
	busy := prefetchTime(l.params) + 2*minAskInterval // a busy node asks more often
	for i := range l.balances {
		if b := &l.balances[i]; now.Sub(b.askedAt) < busy {
			sum += b.demand
		}
	}
	return sum
}
