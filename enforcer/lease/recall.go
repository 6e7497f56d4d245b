package lease

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// The owner of a counter with a record recalls its long leases when their tokens may be needed: when the record has
// changed much (see Node.Retry), or when a request needs much of what is left. That request waits for the tokens, so
// no client is denied because of a long lease. A node answers a Recall with an Ask, which ends its lease.

// recallState says whether the long leases of a ledger are being recalled.
type recallState uint8

const (
	notRecalled   recallState = iota
	recalled                  // requests wait for the tokens
	recallOverdue             // for longer than Patience, so requests no longer wait
)

// recall tracks the owner's attempt to get the long leases of one counter back: when it began, and when to send the next
// Recall messages.
type recall struct {
	key           limit.Key
	since, nextAt limit.Instant
}

// isLong reports whether a node has a long lease that it is not about to return.
func (b *balance) isLong(now limit.Instant) bool {
	return b.node != unregistered && b.leased() > 0 && b.expiresAt.Sub(now) > Term
}

// canRecall reports whether a node has a long lease, and can return it.
func (v *view) canRecall(now limit.Instant, b *balance) bool {
	p := v.peers[b.node]
	return b.isLong(now) && p != nil && p.Reachable && p.Revision >= recallRevision
}

// recall begins to recall the long leases of a ledger, and reports whether a request should wait for them.
func (n *Node) recall(now limit.Instant, v *view, sh *shard, l *ledger) (wait bool) {
	if l.rule == nil || !slices.ContainsFunc(l.balances, func(b balance) bool { return v.canRecall(now, &b) }) {
		return false
	}
	if l.recall == notRecalled {
		l.recall = recalled
		sh.recalls = append(sh.recalls, recall{key: l.id.Key, since: now})
		n.queueWork(sh)
	}
	return l.recall == recalled
}

// runsShort reports whether the requests waiting behind an Ask, plus the demand expected shortly, need more than half of the
// tokens left. The owner then recalls its long leases before it answers, so that it does not deny for lack of their tokens.
func (l *ledger) runsShort(now limit.Instant, a *Ask) bool {
	return float64(a.Want)+tokens(a.Demand+l.totalDemand(now), prefetchTime(l.params)) > float64(l.left(now))/plentyFraction
}

// awaitRecall recalls long leases if a request at the owner needs more tokens than are left. It reports whether the request
// now waits for the recall, with the outcome Pending. The request never waits if w is nil or GivesUp.
func (n *Node) awaitRecall(now limit.Instant, sh *shard, l *ledger, c *Charge, w Waiter) bool {
	if c.Cost < 0 || c.isDone() || c.Cost > l.params.Burst() || c.needs() <= l.left(now) {
		return false
	}
	if !n.recall(now, n.view.Load(), sh, l) || w == nil || w == Waiter(GivesUp{}) {
		return false
	}
	h := n.holder(now, sh, c) // only for its waiters
	if h == nil {
		return false
	}
	h.wait(w, c.Cost)
	sh.decided.Asked++
	c.Outcome = Pending
	c.Reading = c.Params.Describe(l.visibleState(now), now)
	return true
}

// sendRecalls sends the Recalls of a shard that are due. When the tokens are back, it wakes the requests at this node.
func (n *Node) sendRecalls(now limit.Instant, v *view, sh *shard, out Outbox) {
	open := sh.recalls[:0]
	for _, r := range sh.recalls {
		if l := sh.ledgers.find(r.key); l != nil && n.sendRecall(now, v, l, &r, out) {
			open = append(open, r)
		} else if h := sh.holders.find(r.key); h != nil {
			n.sweepHolder(now, v, sh, h)
		}
	}
	sh.recalls = open
}

// sendRecall sends or repeats the Recalls of one ledger, and reports whether any lease is still out.
func (n *Node) sendRecall(now limit.Instant, v *view, l *ledger, r *recall, out Outbox) (open bool) {
	l.expireLeases(now)
	due := now >= r.nextAt
	age := now.Sub(r.since)
	for i := range l.balances {
		if b := &l.balances[i]; v.canRecall(now, b) {
			open = true
			if due {
				n.frameFor(v.peers[b.node], out).beginNamed(kindRecall, l.id)
			}
		}
	}
	if due {
		r.nextAt = now.Add(min(max(firstRetry, age/4), Term))
	}
	switch {
	case !open:
		l.recall = notRecalled
	case age > Patience:
		l.recall = recallOverdue
	}
	return open
}

// receiveRecall answers a Recall with an Ask that gives the unused tokens back, unless requests are waiting here. If this
// node has forgotten the lease, the Ask starts a new generation, so that the owner ends the old one.
func (n *Node) receiveRecall(now limit.Instant, p *peer, e *entry, out Outbox) {
	sh := n.shardOf(e.id.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	h := sh.holders.find(e.id.Key)
	if h == nil {
		n.frameFor(p, out).ask(e.id, &Ask{Life: n.generations.Add(1), Stamp: stampOf(now)})
		return
	}
	h.expire(now)
	if len(h.waiters) == 0 { // also if the lease is short here, because its Grant came late
		h.returned += uint64(h.held())
	}
	h.mustAsk = true
	n.queueAsk(sh, h)
	n.queueUrgentAsk(sh, h)
}

// endOrphanedLeases shortens the long leases of nodes that have left the pool. If such a node is still running, its view
// has changed too, and that has ended its lease.
func (l *ledger) endOrphanedLeases(now limit.Instant, v *view) {
	for i := range l.balances {
		if b := &l.balances[i]; b.isLong(now) && v.peers[b.node] == nil {
			b.expiresAt = now.Add(Term)
		}
	}
}
