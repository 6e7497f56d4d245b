package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// throttle limits the requests at the owner itself while the counter is contended. Other nodes ask
// only every 5 to 50 ms. Without the limit, requests at the owner would take the whole refill
// in between.
//
// For example, 1000 tokens per second and a demand of 3000 at the owner and 1000 at other
// nodes: the owner's requests get credit for 750 tokens per second.
type throttle struct {
	credit         float64 // tokens that the owner's requests may still take
	at             limit.Instant
	remoteDemand   float64 // of the other nodes, in tokens per second
	remoteDemandAt limit.Instant
}

// scarce reports whether the owner must ration a bucket's tokens among the nodes: demand exceeds the refill, and the bucket is
// nearly empty. Windows are never rationed. Nor is a long limit that refills less than one token per Term, because no node's
// share would reach a whole token.
func (l *ledger) scarce(now limit.Instant, left limit.Amount, totalDemand float64) bool {
	if l.rule != nil && tokens(refillRate(l.params), Term) < 1 {
		return false
	}
	refilled := max(minScarce, tokens(refillRate(l.params), askInterval(l.params)))
	return l.params.Algorithm() == decide.Bucket && !l.refillSuffices(now, totalDemand) &&
		float64(left) < min(refilled, float64(l.params.Burst())/plentyFraction)
}

// refillShare returns a node's share of the refill rate, in tokens per second, in proportion to its demand.
func (l *ledger) refillShare(demand, totalDemand float64) float64 {
	return refillRate(l.params) * demand / totalDemand
}

// allowsLocal reports whether a request at the owner itself may take cost tokens, and counts them if they are rationed. While
// the bucket is nearly empty and demand exceeds the refill, such requests get only their share of the refill, so that they do
// not starve other nodes.
func (l *ledger) allowsLocal(now limit.Instant, left, cost limit.Amount) bool {
	f := &l.throttle
	localDemand := l.localDemand.rate(now)
	if now.Sub(f.remoteDemandAt) >= limit.Millisecond { // adding up all balances for each request is slow
		f.remoteDemand = l.remoteDemand(now)
		f.remoteDemandAt = now
	}
	totalDemand := localDemand + f.remoteDemand
	if f.remoteDemand == 0 || !l.scarce(now, left, totalDemand) {
		return true
	}
	share := l.refillShare(localDemand, totalDemand)
	maxCredit := max(1, float64(cost), tokens(share, prefetchTime(l.params)))
	f.credit = min(f.credit+tokens(share, now.Sub(f.at)), maxCredit)
	f.at = now
	if f.credit < float64(cost) {
		return false
	}
	f.credit -= float64(cost)
	return true
}
