package lease

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file keeps leases from denying a client that is within its limit.
//
// If a request lacks tokens that other nodes may hold unused, the owner sends those nodes a Recall. Each answers with an Ask
// that returns its tokens. Meanwhile the owner defers its decision: its own requests wait, and other nodes get a Grant that
// makes them ask again. So the client is denied only when its tokens are used, or when a node answers too late.
//
// A denial that finds the tokens used up makes the counter contended for contendedTime. The owner then recalls nothing, rations
// the refill, and lets busy nodes deny on their own. So a flood gets its answers at once, and causes few messages.

// isContended reports whether the client has recently exceeded its limit.
func (l *ledger) isContended(now limit.Instant) bool {
	return l.denied && now.Sub(l.ranShortAt) < contendedTime
}

// isRecalling reports whether the owner has recently begun a recall. It leases nothing ahead then.
func (l *ledger) isRecalling(now limit.Instant) bool {
	return !l.denied && now.Sub(l.ranShortAt) < recallPause
}

// noteDenial makes the counter contended if a request was denied because the client has used up its tokens. It does nothing if
// the request was merely too expensive, or if the tokens may be sitting unused in leases. So denials of a client that is still
// within its limit cannot keep the counter contended.
func (l *ledger) noteDenial(now limit.Instant, unused limit.Amount) {
	if unused < max(1, l.params.Burst()/usedUpFraction) {
		l.denied = true
		l.ranShortAt = now
	}
}

// recallTarget returns the peer that holds the lease b if a Recall may bring tokens back from it, and otherwise nil. Tokens that
// were leased in advance may always be unused. Tokens that were granted for waiting requests are worth recalling only if the
// grant came a while before the recall began: those requests may have left since, or another limit may have denied them.
func (v *view) recallTarget(b *balance, began limit.Instant) *peer {
	mayBeUnused := b.ahead || began.Sub(b.askedAt) > firstRetry
	if b.leased() == 0 || !mayBeUnused {
		return nil
	}
	p := v.peers[b.node]
	if p == nil || !v.reaches(b.node) {
		return nil
	}
	return p
}

// shortage is what the requests at one node lack.
type shortage struct {
	node          int32
	needed, least limit.Amount // by all of them, and by the cheapest one
	served        limit.Amount // the tokens that are left for some of them
}

// recallLeases is for requests that lack tokens. It begins a recall if other nodes may have those tokens, and reports whether
// the requests should wait for it. Otherwise it notes their denial.
func (n *Node) recallLeases(now limit.Instant, sh *shard, l *ledger, s shortage) (wait bool) {
	left := l.left(now) - s.served
	if l.isContended(now) {
		l.noteDenial(now, left.Add(l.leased))
		return false
	}
	began := now
	if l.isRecalling(now) {
		began = l.ranShortAt
	}
	idle := n.view.Load().recallable(l, began, s.node)
	if idle == 0 || s.least > l.left(now).Add(idle) {
		l.noteDenial(now, left.Add(idle))
		return false
	}
	l.denied = false
	l.ranShortAt = began
	n.queueRecall(sh, l)
	if s.needed > l.left(now).Add(idle) { // they cannot all pass, and may be a flood
		return now.Sub(began) < crowdRecallTime
	}
	return now.Sub(began) < recallTime
}

// recallable returns how many tokens a recall may bring back from all nodes but one.
func (v *view) recallable(l *ledger, began limit.Instant, except int32) (tokens limit.Amount) {
	for i := range l.balances {
		if b := &l.balances[i]; b.node != except && v.recallTarget(b, began) != nil {
			tokens += b.leased()
		}
	}
	return tokens
}

// respondOrDefer returns the Grant for an Ask that the ledger has applied. If its requests lack tokens that a recall may bring,
// the Grant defers them.
func (n *Node) respondOrDefer(now limit.Instant, sh *shard, l *ledger, b *balance, a *Ask) Grant {
	if l.recallQueued { // the Ask may have returned tokens
		sh.wakeWaiters(l.id.Key)
	}
	needed, least := b.lacks(a)
	left := max(0, l.left(now))
	defers := needed > left && n.recallLeases(now, sh, l, shortage{node: b.node, needed: needed, least: least, served: left - left%least})
	g := l.respond(now, b, a)
	switch {
	case defers:
		g.Deny = deferral
	case l.recallQueued && !l.isContended(now): // the tokens may still return
		g.Deny = min(g.Deny, crowdRecallTime)
	}
	return g
}

// queueRecall makes the next Flush send the Recalls of a ledger, unless the rounds repeat them already.
func (n *Node) queueRecall(sh *shard, l *ledger) {
	if !l.recallQueued {
		l.recallQueued = true
		sh.newRecalls = append(sh.newRecalls, l.id.Key)
		n.hurryDriver(l.id.Key)
	}
}

// sendNewRecalls sends the Recalls that a shard has begun since the last Flush. The shard must be locked.
func (n *Node) sendNewRecalls(v *view, sh *shard, out Outbox) {
	for _, k := range sh.newRecalls {
		if l := sh.ledgers.find(k); l != nil {
			n.sendRecalls(v, l, out)
		}
		sh.recalls = append(sh.recalls, k)
		n.queueWork(sh)
	}
	sh.newRecalls = sh.newRecalls[:0]
}

// repeatRecalls resends the unanswered Recalls of a shard until the recall times out. It also wakes the requests that wait at
// the owner, because they may have waited long enough by now. The shard must be locked.
func (n *Node) repeatRecalls(now limit.Instant, v *view, sh *shard, out Outbox) {
	sh.recalls = slices.DeleteFunc(sh.recalls, func(k limit.Key) (isOver bool) {
		sh.wakeWaiters(k)
		l := sh.ledgers.find(k)
		if l == nil {
			return true
		}
		l.recallQueued = l.isRecalling(now) && v.recallable(l, l.ranShortAt, self) > 0
		if l.recallQueued && now.Sub(l.ranShortAt) >= firstRetry {
			n.sendRecalls(v, l, out)
		}
		return !l.recallQueued
	})
}

func (n *Node) sendRecalls(v *view, l *ledger, out Outbox) {
	for i := range l.balances {
		if p := v.recallTarget(&l.balances[i], l.ranShortAt); p != nil {
			n.frameFor(p, out).beginNamed(kindRecall, l.id)
		}
	}
}

// recallForOwner is for a request at the owner that lacks tokens. It reports whether leases or allowances may bring them.
func (n *Node) recallForOwner(now limit.Instant, sh *shard, l *ledger, c *Charge) (wait bool) {
	if n.recallAllowances(now, l) {
		return true
	}
	s := shortage{node: self, needed: c.needs(), least: c.needs()}
	if h := sh.holders.find(c.ID.Key); h != nil {
		s.needed = s.needed.Add(h.waiters.cost)
	}
	return n.recallLeases(now, sh, l, s)
}

// awaitRecall makes a request at the owner wait for a recall, with the outcome Pending. It returns false if the request cannot
// wait.
func (n *Node) awaitRecall(now limit.Instant, sh *shard, l *ledger, c *Charge, w Waiter) bool {
	if !canWait(w) {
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

// wakeWaiters makes the requests that wait for a counter try again.
func (sh *shard) wakeWaiters(k limit.Key) {
	if h := sh.holders.find(k); h != nil {
		h.waiters.wake()
	}
}

// receiveRecall gives the unused tokens of a counter back to its owner at once, and reports the used ones.
func (n *Node) receiveRecall(now limit.Instant, from *peer, key limit.Key) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	h := sh.holders.find(key)
	if h == nil || h.lease.owner != from.Number {
		return
	}
	h.giveBack(now)
	n.queueAsk(sh, h)
	n.queueUrgentAsk(sh, h)
}

// giveBack answers a Recall: the next Ask returns all unused tokens, and does not wait for the answer to an earlier one.
func (h *holder) giveBack(now limit.Instant) {
	h.lease.expire(now)
	h.answer.left = h.answer.left.Add(h.lease.held()) // for the headers, until the owner has answered
	h.lease.returnAll()
	h.endLong(now)
	h.mustAsk = true
	h.recalled = true
	h.answer.deferrals = max(1, h.answer.deferrals)
}

// ownerDefers reports whether the owner has just said that it is short of tokens, and is recalling some.
func (h *holder) ownerDefers(now limit.Instant) bool {
	return h.answer.deferrals > 0 && now.Sub(h.answer.at) < Patience
}
