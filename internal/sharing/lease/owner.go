package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// Owner returns the name of the node that owns a key, according to this node's view. It is
// empty while there is no owner.
func (n *Node) Owner(k limit.Key) limit.NodeID {
	v := n.view.Load()
	owner, _ := v.table.Owner(k)
	return v.names[owner]
}

// Leased returns how many tokens of a counter other nodes hold. That omits the allowances that would return on demand. It is 0
// unless this node owns the counter.
func (n *Node) Leased(now limit.Instant, k limit.Key) (tokens limit.Amount) {
	sh := n.shardOf(k)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if n.records != nil && n.view.Load().owned.Has(ring.Partition(k)) {
		_, tokens = n.records.Granted(now, k)
	}
	if l := sh.ledgers.find(k); l != nil && !l.isCopy {
		l.expireLeases(now)
		tokens += l.leased
	}
	return tokens
}

// sendUrgent sends the Asks and Recalls that requests of a shard wait for.
func (n *Node) sendUrgent(now limit.Instant, v *view, sh *shard, out Outbox) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, k := range sh.urgent {
		if h := sh.holders.find(k); h != nil && n.followPolicy(now, sh, h) {
			h.urgent = false
			n.sendAsk(now, v, h, out) // a later round repeats it, also if the window is full
		}
	}
	sh.urgent = sh.urgent[:0]
	n.sendNewRecalls(v, sh, out)
}

// sendAsks sends the Asks that are due, and repeats unanswered Asks and Recalls.
func (n *Node) sendAsks(now limit.Instant, v *view, out Outbox) {
	for i := range n.shards {
		sh := &n.shards[i]
		if !sh.busy.Load() {
			continue
		}
		sh.mu.Lock()
		sh.asks = drain(sh.asks, func(k limit.Key) progress {
			h := sh.holders.find(k)
			if h == nil || !n.followPolicy(now, sh, h) {
				return sent
			}
			if !n.sendAsk(now, v, h, out) {
				return blocked
			}
			h.queued = h.mustAsk || h.lastAsk.isOpen() || h.hasReport(v.poolSize)
			if h.queued {
				return notDue
			}
			return sent
		})
		n.repeatRecalls(now, v, sh, out)
		sh.busy.Store(sh.hasWork())
		sh.mu.Unlock()
	}
}

// followPolicy checks a holder against the current policy, because no owner would grant tokens for a rate that no longer
// exists. If the limit is deleted, it removes the holder and returns false. If only the client's override is gone, it
// switches the holder to the limit's own rate.
func (n *Node) followPolicy(now limit.Instant, sh *shard, h *holder) (exists bool) {
	switch {
	case n.params(now, h.id.Limit, h.id.Variant) != nil:
	case n.params(now, h.id.Limit, 0) != nil:
		h.id.Variant = 0
	default:
		h.waiters.wake()
		sh.holders.remove(h.id.Key)
		return false
	}
	return true
}

// sendAsk sends an Ask to a counter's owner, if one is due. It returns false if the Ask has to wait, because too many are
// unanswered or it is too soon to retry a silent owner.
func (n *Node) sendAsk(now limit.Instant, v *view, h *holder, out Outbox) (hadRoom bool) {
	owner, _ := v.table.At(ring.Partition(h.id.Key))
	p := v.peers[owner]
	if p == nil || v.minority || n.lacksRecord(h.rule) {
		h.mustAsk = false // the sweep retries this later
		h.recalled = false
		h.lastAsk.attempts = 0
		h.lastAsk.settled = h.lease.settled
		return true
	}
	h.registerWith(now, owner, &n.generations)
	due := h.shouldAsk(now, v.poolSize)
	if due || h.lastAsk.isOpen() {
		p.neededAt = now
	}
	switch {
	case !due, h.lastAsk.isOpen() && p.asks.isQueued(h.lastAsk.at):
		return true
	case p.asks.inFlight >= askWindow, p.silent.Load() && now < p.nextProbe:
		return false
	}
	p.asks.add(now)
	h.lastAsk.epoch = v.epoch
	p.nextProbe = now.Add(maxAskInterval)
	if p.waitingSince == 0 {
		p.waitingSince = now
	}
	if !p.silent.Load() {
		h.reportStandalone(now)
	}
	if a := n.writeAsk(now, p, h, out); a.Want > 0 {
		n.lastWait = now
	}
	return true
}

// findSilentOwners marks the peers that have left Asks unanswered for too long. Requests for their counters are then decided
// standalone.
func (n *Node) findSilentOwners(now limit.Instant, v *view) {
	n.stats.Silent = 0
	for _, p := range v.sorted {
		if p.waitingSince != 0 && now.Sub(p.waitingSince) > silentAfter {
			p.silent.Store(true)
		}
		if p.silent.Load() {
			n.stats.Silent++
		}
	}
}

// forgetUnneededAsks stops waiting for peers whose answer no holder needs any more. A former owner never answers an
// Ask for a key that has moved, and would count as silent for the keys that it still owns.
func (v *view) forgetUnneededAsks(now limit.Instant) {
	for _, p := range v.sorted {
		if p.waitingSince != 0 && now.Sub(p.neededAt) > unneededAfter {
			p.waitingSince = 0
			p.silent.Store(false)
		}
	}
}

// receiveAsk answers an Ask, or keeps it if this node will decide on the counter soon. An Ask for a
// counter of another node gets no answer: the sender asks again, and its view will have changed
// by then.
func (n *Node) receiveAsk(now limit.Instant, v *view, p *peer, e *entry, out Outbox) {
	if len(e.cells) > 0 && (n.records == nil || n.records.Merge(now, p.Number, e.cells) != nil) {
		n.stats.Malformed++
		return
	}
	if n.mustKeep(now, v, e.id) {
		// This node has just resumed after a freeze. The Ask sat in the socket meanwhile, and its requests have stopped waiting.
		// So keep its report, but grant nothing.
		if now.Sub(n.takeover.resumedAt) < Interval {
			e.ask.Want = 0
			e.ask.Demand = 0
		}
		n.takeover.keep(p.Number, e.id, &e.ask)
	} else if g, ok := n.answerAsk(now, v, p.Number, e.id, &e.ask); ok {
		n.frameFor(p, out).grant(e.id.Key, &g)
	}
}

// mustKeep reports whether an Ask for a counter must be stored and answered later. That is so while this node is its owner
// but does not know the count yet: the takeover is unconfirmed, or entries of the counter's record are missing.
func (n *Node) mustKeep(now limit.Instant, v *view, id estimate.ID) bool {
	state := n.ownership(v, ring.Partition(id.Key))
	lacksEntries := state == owned && !n.knows(now, id.Key, n.anyRuleOf(id))
	return state == awaited || lacksEntries
}

// answerAsk applies an Ask to the ledger, and returns the Grant to send. It returns false if this node does not own the
// counter or does not know the limit yet, or if the Ask is outdated or must wait for recalled tokens. The sender then gets no
// answer, and asks again. from is the sender's node number.
func (n *Node) answerAsk(now limit.Instant, v *view, from int32, id estimate.ID, a *Ask) (g Grant, ok bool) {
	sh := n.shardOf(id.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	params, rule := n.rateOf(now, id, a)
	if params == nil && n.ledgerRoom.HasDeleted(id.Limit) { // without an answer, the sender would take this node for silent
		return fullGrant(a, 0), true
	}
	if params == nil || n.ownership(v, ring.Partition(id.Key)) != owned {
		return Grant{}, false
	}
	if n.lacksRecord(rule) {
		return lackingGrant(a), true
	}
	if a.Want > 0 {
		n.lastWait = now
	}
	allowance := n.grantAllowance(now, sh, from, id.Key, rule, a)
	if allowance.Tokens > 0 {
		if a.reportsNothing() && sh.ledgers.find(id.Key) == nil {
			sh.decided.Answered++
			return grantWithAllowance(now, params, a, allowance), true
		}
		a = a.onlyReport()
	}
	l := n.ledger(now, sh, id, params, rule)
	if l == nil {
		return fullGrant(a, params.Burst()), true
	}
	sh.latest.Note(now)
	l.activate(now)
	share := n.longShare(now, v, l, v.peers[from])
	b, used, refunded := l.report(now, from, a)
	if ok = b != nil; ok {
		n.recordReport(now, l, a, used, refunded)
		needsRecall := allowance.Tokens == 0 && l.allowances > 0 && l.runsShort(now, a)
		if needsRecall && n.recallAllowances(now, l) {
			if a.Want > 0 {
				n.takeover.keep(from, id, a.forLease())
			}
			a = a.onlyReport()
			ok = false
		}
		g = n.respondOrDefer(sh.latest.TimeFor(params, now), sh, l, b, a)
		l.extend(now, b, a, &g, share)
		b.ahead = l.heldAfterRequests(b, a) > 0
		g.allowance = allowance
	}
	sh.decided.Answered++
	n.queueCopy(sh, l)
	return g, ok
}

// receiveGrant passes an owner's answer to the holder of the counter.
func (n *Node) receiveGrant(now limit.Instant, e *entry) {
	sh := n.shardOf(e.id.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	h := sh.holders.find(e.id.Key)
	if h == nil {
		return
	}
	wasLong := h.lease.long
	if wasLong || !n.acceptsLong(sh, h, &e.grant) {
		e.grant.Term = min(e.grant.Term, Term)
	}
	h.receiveGrant(now, &e.grant)
	n.acceptAllowance(now, h, e.grant.allowance)
	if h.lastAsk.cellStamp != 0 && !h.lastAsk.isOpen() && e.grant.Life == h.lease.generation {
		n.records.Delivered(now, e.id.Key, h.lastAsk.cellStamp)
		h.lastAsk.cellStamp = 0
	}
	n.returnForgone(sh, h)
	if h.lease.long && !wasLong {
		sh.addLong(h)
	}
	sh.trackActive(h)
}

// Active calls f for each counter without a record that this node owns, with the ID of its limit.
func (n *Node) Active(f func(limit uint64)) {
	v := n.view.Load()
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		sh.ledgers.each(0, sh.ledgers.slots, func(l *ledger) {
			if l.rule == nil && v.owned.Has(ring.Partition(l.id.Key)) {
				f(l.id.Limit)
			}
		})
		sh.mu.Unlock()
	}
}

// Stats returns the current statistics.
func (n *Node) Stats() Stats {
	s := n.stats
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		s.Books += sh.ledgers.len()
		s.Leases += sh.holders.len()
		s.Evicted += sh.evicted
		s.add(&sh.decided)
		sh.mu.Unlock()
	}
	return s
}
