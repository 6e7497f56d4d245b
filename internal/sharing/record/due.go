package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file decides when changes are sent, and to which nodes.

// schedule sets when to send a change that this node has made to a record. The change is urgent if the node is leaving, if all
// nodes need it, or if the unsent tokens of a Gossip counter are a large part of those left.
func (n *Node) schedule(now limit.Instant, sh *shard, r *record, rule *Rule, tokens limit.Amount) {
	v := n.view.Load()
	r.latest = sh.stamp
	if v.nodes == 1 { // a node that joins gets a hand-over
		r.sent, r.delivered = sh.stamp, sh.stamp
		return
	}
	tokens = max(tokens, -tokens)
	r.unsent, r.untold = r.unsent.Add(tokens), r.untold.Add(tokens)
	urgent := v.leaving || r.tellAll
	if othersDecideByIt := !rule.Exact && tokens > 0; othersDecideByIt && !urgent {
		urgent = r.unsent >= n.left(now, r)/limit.Amount(unsentPart*v.nodes)
	}
	n.markDirty(sh, r, r.dueAt(now, rule, urgent))
}

// scheduleMerged sets when to forward newly merged entries to the nodes that need them. Entries from the owner are not
// forwarded. At the owner, it also adds tokens admitted beyond a Gossip limit to the statistics. tokens is the rough size of
// the change, and from is its source: a peer's number, self or database.
func (n *Node) scheduleMerged(now limit.Instant, sh *shard, r *record, rule *Rule, tokens limit.Amount, from int32) {
	v := n.view.Load()
	switch owner, backup := v.table.Owner(r.key); {
	case from == self || v.nodes == 1:
		n.schedule(now, sh, r, rule, tokens)
	case from == owner:
		r.tellAll = false
	default:
		r.latest = sh.stamp
		r.untold = r.untold.Add(max(tokens, -tokens))
		urgent := v.leaving || n.mustTellAll(now, r, rule)
		if urgent || owner != self || from != backup || n.concernsOthers(now, r) {
			n.markDirty(sh, r, r.dueAt(now, rule, urgent))
		}
		if l := r.cached; owner == self && tokens > 0 && l.rule != nil && !rule.Exact && !rule.Params.ChargesAlways() {
			if over := -l.rule.Params.Level(l.state, now); over > 0 {
				n.stats.Over[rule.Limit] += min(over, float64(tokens))
			}
		}
	}
}

// concernsOthers reports whether the owner must act on a change although the backup already has it. It must if other nodes may
// need the settlement of a hold, or the level has moved enough to make allowances outdated.
func (n *Node) concernsOthers(now limit.Instant, r *record) bool {
	return r.holding || len(r.copies) > 0 || n.grantsAreOutdated(now, r)
}

// dueAt returns when to send a record's change to other nodes. Delayed sends are rounded to common times, so that many changes
// share a frame. An urgent change goes out at once, unless the record was just sent.
func (r *record) dueAt(now limit.Instant, rule *Rule, urgent bool) limit.Instant {
	delay := min(routineDelay, max(rule.sliceLength(), urgentDelay))
	switch {
	case !urgent && now < r.waitUntil:
		return nextMultiple(r.waitUntil, exactDelay)
	case urgent && now.Sub(r.sentAt) >= urgentDelay:
		return now
	case urgent:
		delay = urgentDelay
	case rule.Exact:
		delay = exactDelay
	}
	return nextMultiple(now, delay)
}

func nextMultiple(after limit.Instant, of limit.Span) limit.Instant {
	return after.Add(of - limit.Span(after)%of)
}

// left returns how many tokens a counter has left by this node's copy of its record. It returns 0 for an overdrawn counter or
// an empty record.
func (n *Node) left(now limit.Instant, r *record) limit.Amount {
	l := n.read(now, r)
	if l.rule == nil {
		return 0
	}
	return max(0, l.rule.leftOf(l.state, now))
}

// untoldReaches reports whether record.untold is at least 1/part of the tokens left.
func (n *Node) untoldReaches(now limit.Instant, r *record, part limit.Amount) bool {
	if r.untold == 0 {
		return false
	}
	if needsReplay := r.cached.rule == nil; needsReplay && r.untold < r.entries.leastLeft()/part {
		return false
	}
	return r.untold >= n.left(now, r)/part
}

// leastLeft returns a lower bound of the tokens left. It is much cheaper than computing the level.
func (rs entries) leastLeft() limit.Amount {
	if len(rs) == 0 || rs[0].rule.OnlyBills() {
		return 0
	}
	left := rs[0].rule.Params.Burst()
	for i := range rs {
		if !rs[i].rule.equal(rs[0].rule) || rs[i].kind == reset || rs[i].kind == receipt {
			return 0
		}
		left = left.Sub(max(0, rs.weigh(&rs[i])))
	}
	return left
}

// concernsAll reports whether a Gossip counter has used so much of its burst that every node needs its record, in case the
// client's next request arrives there. So may a counter with usage from the future, once the clocks are corrected.
func (n *Node) concernsAll(now limit.Instant, r *record) bool {
	if len(r.entries) == 0 || r.entries.latestRule().Exact {
		return false
	}
	return max(n.usedPart(now, r), n.suspendedPart(now, r)) > 1.0/untoldPart || r.entries.haveFutureUsage(now)
}

// mustTellAll reports whether a record must be broadcast, because other nodes would decide by an outdated copy. That is so
// after a reset or a new ban, and when a Gossip counter has changed by a large part of the tokens left.
func (n *Node) mustTellAll(now limit.Instant, r *record, rule *Rule) bool {
	if r.tellAll || rule.Exact {
		return r.tellAll
	}
	return n.untoldReaches(now, r, untoldPart) && (r.told != 0 || n.concernsAll(now, r))
}

// markDirty notes that an active record has something to send, and makes sure that the driver runs no later than the given
// time.
func (n *Node) markDirty(sh *shard, r *record, at limit.Instant) {
	if !r.dirty {
		r.dirty = true
		sh.dirty = append(sh.dirty, r)
	}
	if int64(at) < sh.dueAt.Load() {
		sh.dueAt.Store(int64(at))
		n.lowerDueAt(int64(at))
		n.needTick(at)
	}
}

func (n *Node) lowerDueAt(at int64) {
	for old := n.dueAt.Load(); at < old && !n.dueAt.CompareAndSwap(old, at); {
		old = n.dueAt.Load()
	}
}

// queueDue moves changed records to the send queues of the peers, for each shard whose time to send has come.
func (n *Node) queueDue(now limit.Instant, v *view) {
	if int64(now) < n.dueAt.Load() {
		return
	}
	n.dueAt.Store(int64(limit.Never))
	for i := range n.shards {
		sh := &n.shards[i]
		if at := sh.dueAt.Load(); at <= int64(now) {
			n.queueShard(now, v, sh)
		} else {
			n.lowerDueAt(at)
		}
	}
}

func (n *Node) queueShard(now limit.Instant, v *view, sh *shard) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	next := limit.Never
	listed := len(sh.dirty)
	waiting := slices.DeleteFunc(sh.dirty, func(r *record) bool {
		if r.index >= 0 && now < r.waitUntil && !r.tellAll && !r.resends {
			next = min(next, nextMultiple(r.waitUntil, exactDelay))
			return false
		}
		r.dirty = false
		r.waitUntil = 0
		hasMessage := r.latest > r.sent || r.asks || r.resends
		if r.index >= 0 && hasMessage {
			n.queue(now, v, sh, r)
		}
		return true
	})
	if len(sh.dirty) > listed { // queue has compacted a large record, and so has changed it again
		next = now
	}
	sh.dirty = append(waiting, sh.dirty[listed:]...)
	sh.dueAt.Store(int64(next))
	n.lowerDueAt(int64(next))
}

// queue works out which peers need a record's latest changes, and schedules sending them to each.
func (n *Node) queue(now limit.Instant, v *view, sh *shard, r *record) {
	ownerNumber, backupNumber := v.table.Owner(r.key)
	owner, backup := n.peer(ownerNumber), n.peer(backupNumber)
	replacesOwner := owner == nil || owner.backoff.Silence(now) > silentAfter
	if len(r.entries) > maxEntries && v.keeps(r.key) {
		n.compact(now, v, sh, r)
	}
	if owner != nil {
		owner.enqueue(sh, r, r.sent, r.asks)
	}
	if r.asks {
		r.askedAt = now
	}
	if backup != nil && replacesOwner {
		backup.enqueue(sh, r, r.sent, owner != nil)
	}
	standsIn := backupNumber == self && replacesOwner
	actsAsOwner := ownerNumber == self || standsIn
	// Without a keeper, as while a pool's only enforcer is paused, a node broadcasts when it has usage of its own.
	lacksKeepers := replacesOwner && backup == nil
	if (actsAsOwner || lacksKeepers && r.unsent > 0) && len(r.entries) > 0 && n.mustTellAll(now, r, r.entries.latestRule()) {
		for _, p := range n.peers {
			if p != backup {
				p.enqueue(sh, r, r.told, false)
			}
		}
		r.told = sh.stamp
		r.untold = 0
	}
	if ownerNumber == self {
		n.renewGrants(now, v, sh, r)
		n.queueReceipts(sh, r)
	}
	n.refreshCopies(now, sh, r)
	r.sent = sh.stamp
	r.sentAt = now
	r.unsent = 0
	r.asks = false
	r.tellAll = false
	r.resends = false
	if r.inFlight == 0 {
		r.delivered = r.sent
	}
}

// queueReceipts queues each new receipt for the node that made the hold. Only that node can replace the hold in its cell by
// the real cost.
func (n *Node) queueReceipts(sh *shard, r *record) {
	for i := range r.entries {
		entry := &r.entries[i]
		if entry.kind != receipt || entry.stamp <= r.sent {
			continue
		}
		if at := slices.IndexFunc(n.peers, func(p *peer) bool { return p.writer == entry.writer }); at >= 0 {
			n.peers[at].enqueue(sh, r, entry.stamp-1, false)
		}
	}
}
