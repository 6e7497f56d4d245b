package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// The owner of a token bucket also has its queue, see package hold. The queue takes its tokens from the ledger. All other
// requests and nodes get only the tokens that the queue does not want. These methods implement hold.Buckets.

// TimeUntil returns how long a queued request must wait until a bucket can cover its cost, on top of the tokens saved for other
// queued requests (aside). It returns 0 if the bucket can do so now, and limit.Forever if it never can. While this node cannot
// decide on the bucket, it returns Interval, so that the caller tries again soon.
func (n *Node) TimeUntil(now limit.Instant, id estimate.ID, aside, cost limit.Amount) limit.Span {
	sh := n.shardOf(id.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if !n.decidesOn(now, id) {
		return Interval
	}
	l := n.currentLedger(now, sh, id)
	switch {
	case l == nil || cost > l.params.Burst():
		return limit.Forever
	case aside.Add(cost) <= l.unleased(now):
		return 0
	}
	if n.recallAllowances(now, l) {
		return Interval
	}
	if l.params.ChargesAlways() { // RetryAfter would wait for only one token
		aside = aside.Add(cost - 1)
	}
	return max(1, l.params.RetryAfter(l.params.Debit(l.leasedState(now), now, aside), now, cost))
}

// Level returns how many tokens of a bucket are neither used nor leased, and whether the bucket is full. It returns 0 and
// false unless this node owns the bucket and knows its count.
func (n *Node) Level(now limit.Instant, id estimate.ID) (tokens limit.Amount, full bool) {
	sh := n.shardOf(id.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if !n.decidesOn(now, id) {
		return 0, false
	}
	l := n.currentLedger(now, sh, id)
	if l == nil {
		return 0, false
	}
	tokens = l.unleased(now)
	return tokens, tokens >= l.params.Burst()
}

// Charge takes a queued request's cost from a bucket, and reports whether it could. It does not touch the tokens saved for
// other queued requests (aside). The last argument backdates the charge. Otherwise a small bucket would sit full, and lose
// refill, while the request is being told that its turn has come.
func (n *Node) Charge(now limit.Instant, id estimate.ID, aside, cost limit.Amount, at limit.Instant) bool {
	sh := n.shardOf(id.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if !n.decidesOn(now, id) {
		return false
	}
	l := n.currentLedger(now, sh, id)
	if l == nil || aside.Add(cost) > l.unleased(now) {
		return false
	}
	l.charge(at, cost)
	n.queueCopy(sh, l)
	n.record(now, &Charge{ID: id, Rule: l.rule, Cost: cost, Outcome: Admitted, chargedTo: toLedger})
	return true
}

// Promise sets how many tokens of a bucket are saved for its queue. Other requests and leases get only what the bucket has
// beyond that, so they cannot overtake the queue. Each call replaces the previous amount.
func (n *Node) Promise(key limit.Key, tokens limit.Amount) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if l := sh.ledgers.find(key); l != nil {
		l.promised = tokens
	}
}

// FullAt returns when a bucket has refilled its used tokens, or 0 if it has no ledger here.
func (n *Node) FullAt(key limit.Key) limit.Instant {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if l := sh.ledgers.find(key); l != nil {
		return l.params.IdleAt(l.state)
	}
	return 0
}

// Spent returns how many tokens a bucket has given out since this node made its ledger.
func (n *Node) Spent(key limit.Key) limit.Amount {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if l := sh.ledgers.find(key); l != nil {
		return l.spent
	}
	return 0
}

// decidesOn reports whether this node owns a counter, and knows its count. The lock of its shard must be held.
func (n *Node) decidesOn(now limit.Instant, id estimate.ID) bool {
	rule := n.anyRuleOf(id)
	return n.view.Load().owned.Has(ring.Partition(id.Key)) && !n.watchdog.Frozen(now) && !n.lacksRecord(rule) && n.knows(now, id.Key, rule)
}

// currentLedger returns the ledger of a counter under the present policy. It returns nil if the limit is gone, or has no room.
func (n *Node) currentLedger(now limit.Instant, sh *shard, id estimate.ID) *ledger {
	params, rule := n.rateOf(now, id, nil)
	if params == nil {
		return nil
	}
	l := n.ledger(now, sh, id, params, rule)
	if l != nil {
		l.activate(now)
		l.expireLeases(now)
		l.usedAt = now
	}
	return l
}
