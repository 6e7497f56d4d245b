package lease

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// takeover is the state of a node that becomes the owner of partitions. It sends Claims to all
// reachable nodes. When all have confirmed, it answers the Asks that arrived in the meantime.
type takeover struct {
	resumedAt limit.Instant // end of the last freeze of this node

	epoch      uint32   // of the view; a Confirm of an earlier epoch does not count
	partitions []uint16 // in ascending order

	// began says for each partition when this node began to await it. A new view does not change that,
	// because views may change all the time.
	began        []limit.Instant
	nextBegan    limit.Instant // the earliest one of a partition that is still awaited
	handedOverAt limit.Instant // last Handover for such a partition
	changedAt    limit.Instant // beginning of the epoch

	asks    []keptAsk
	index   map[askKey]int // of asks
	changed bool           // partitions have changed their state since asks were last answered
}

// askKey identifies the lease of one node for one counter.
type askKey struct {
	key  limit.Key
	node int32
}

// keptAsk is the latest Ask of one node for one counter.
type keptAsk struct {
	from int32
	id   estimate.ID
	ask  Ask
}

// keep stores an Ask until this node may answer it. Only the latest Ask per sender and counter is kept. If there is no room,
// the Ask is dropped, and the sender will repeat it. from is the sender's node number.
func (t *takeover) keep(from int32, id estimate.ID, a *Ask) {
	key := askKey{id.Key, from}
	i, known := t.index[key]
	switch {
	case known:
		last := &t.asks[i].ask
		if last.Life != a.Life || int32(a.Stamp-last.Stamp) > 0 {
			*last = *a
		}
	case len(t.asks) < maxKeptAsks:
		if t.index == nil {
			t.index = map[askKey]int{}
		}
		t.index[key] = len(t.asks)
		t.asks = append(t.asks, keptAsk{from, id, *a})
	}
}

// chunk returns the partitions to list in the i-th Claim message. A node may take over more partitions than fit into one
// message, so it claims them in chunks.
func (t *takeover) chunk(i int) []uint16 {
	return t.partitions[i*maxClaimed : min((i+1)*maxClaimed, len(t.partitions))]
}

// chunks returns how many Claim messages it takes to list all partitions that this node is taking over.
func (t *takeover) chunks() int { return (len(t.partitions) + maxClaimed - 1) / maxClaimed }

// await sets the partitions to take over, which must be sorted. A partition that the node already awaits keeps its start
// time, so that frequent changes of the view cannot postpone its deadline.
func (t *takeover) await(now limit.Instant, partitions []uint16) {
	began := make([]limit.Instant, len(partitions))
	before := 0
	t.nextBegan = limit.Never
	for i, p := range partitions {
		for before < len(t.partitions) && t.partitions[before] < p {
			before++
		}
		began[i] = now
		if before < len(t.partitions) && t.partitions[before] == p {
			began[i] = t.began[before]
		}
		t.nextBegan = min(t.nextBegan, began[i])
	}
	t.partitions = partitions
	t.began = began
	t.changed = true
}

// isTakingOver reports whether this node awaits a key, and its takeover has recently begun or received a ledger. It then
// acknowledges the Asks that it cannot answer yet, so that their senders do not mistake a slow takeover for a crash.
func (n *Node) isTakingOver(now limit.Instant, v *view, key limit.Key) bool {
	progressedAt := max(n.takeover.changedAt, n.takeover.handedOverAt)
	return now.Sub(progressedAt) < silentAfter && n.ownership(v, ring.Partition(key)) == awaited
}

// startTakeover begins to take over the partitions in awaited, which view v assigns to this node. It schedules Claims to all
// reachable peers, and discards their earlier confirmations.
func (n *Node) startTakeover(now limit.Instant, v *view, awaited []uint16) {
	t := &n.takeover
	t.epoch++
	t.changedAt = now
	t.await(now, awaited)
	for _, p := range v.sorted {
		p.confirmed = nil
		p.unconfirmed = 0
		p.nextClaim = now
		p.progressed = false
		if p.Reachable && len(t.partitions) > 0 {
			p.confirmed = make([]bool, t.chunks())
			p.unconfirmed = t.chunks()
		}
	}
}

// sendClaims asks peers to confirm that they no longer decide on the partitions that this node is taking over. It repeats
// unconfirmed Claims with backoff.
func (n *Node) sendClaims(now limit.Instant, v *view, out Outbox) {
	t := &n.takeover
	if len(t.partitions) == 0 {
		return
	}
	for _, p := range v.sorted {
		n.depose(now, p, t.partitions[0], out)
		if p.unconfirmed == 0 || now < p.nextClaim {
			continue
		}
		window := firstClaims
		if p.progressed {
			window = claimWindow
		}
		p.nextClaim = now.Add(min(max(claimInterval, now.Sub(t.changedAt)/8), maxClaimInterval))
		p.progressed = false
		for i := 0; i < len(p.confirmed) && window > 0; i++ {
			if !p.confirmed[i] {
				n.frameFor(p, out).claim(t.epoch, uint16(i), t.chunk(i))
				window--
			}
		}
	}
}

// depose tells a peer that counts as unreachable that others own its keys now. It may be running, and not know that. The
// notice is a Claim without an epoch. It names a partition only because an empty Claim is malformed.
func (n *Node) depose(now limit.Instant, p *peer, partition uint16, out Outbox) {
	if !p.Reachable && p.Owns && now >= p.nextClaim {
		p.nextClaim = now.Add(maxClaimInterval)
		n.frameFor(p, out).claim(0, 0, []uint16{partition})
	}
}

// watchFreezes makes this node claim its partitions again after a freeze.
func (n *Node) watchFreezes(now limit.Instant) {
	v := n.view.Load()
	if n.watchdog.Frozen(now) {
		n.takeover.resumedAt = now
		n.claimAgain(now)
		for _, p := range v.sorted {
			p.waitingSince = 0 // the answers may be waiting in the socket
		}
	}
	n.watchdog.Feed(now, len(v.sorted) > 0)
}

// claimAgain starts a takeover of this node's own partitions, because other nodes may have taken them over. Until it ends,
// Take does not use the ledgers.
func (n *Node) claimAgain(now limit.Instant) {
	next := *n.view.Load()
	next.epoch++
	next.owned = new(pool.Partitions)
	var all []uint16
	for i := 0; i < ring.Partitions && !next.minority; i++ {
		if owner, _ := next.table.At(uint16(i)); owner == self {
			all = append(all, uint16(i))
		}
	}
	n.takeover.partitions = nil // the time until now does not count for their deadlines
	n.takeover.handedOverAt = pool.AfterFreeze(now)
	n.startTakeover(now, &next, all)
	n.view.Store(&next)
}

// receiveClaim confirms a new owner. First, this node reports to it what it admitted
// standalone.
//
// The sender may have just started and not know the present owner yet. So this node confirms
// only if its own view has the same owner, and if it is foreign to all claimed partitions.
func (n *Node) receiveClaim(now limit.Instant, v *view, p *peer, e *entry, out Outbox) {
	if v.minority {
		return
	}
	if e.epoch == 0 { // from depose
		n.claimAgain(now)
		n.wakeDriver()
		return
	}
	if p.claimEpoch != e.epoch {
		p.claimEpoch = e.epoch
		if n.reportStandalone(v, p.Number) {
			p.confirmAt = now.Add(confirmDelay)
		}
	}
	if now < p.confirmAt {
		return
	}
	disagrees := func(partition uint16) bool {
		owner, _ := v.table.At(partition)
		return owner != p.Number || n.ownership(v, partition) != foreign
	}
	if !slices.ContainsFunc(e.partitions, disagrees) {
		n.frameFor(p, out).confirm(e.epoch, e.chunk)
	}
}

// reportStandalone queues Asks that tell an owner what this node has admitted without it, and returns whether there are any.
// The argument to is that owner's node number.
func (n *Node) reportStandalone(v *view, to int32) (found bool) {
	if !n.anyStandalone.Swap(false) {
		return false
	}
	anyLeft := false
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		sh.holders.each(0, sh.holders.slots, func(h *holder) {
			if h.standalone == nil {
				return
			}
			anyLeft = true
			if owner, _ := v.table.At(ring.Partition(h.id.Key)); owner == to {
				found = true
				h.mustAsk = true
				h.lastAsk.attempts = 0
				n.queueAsk(sh, h)
				n.queueUrgentAsk(sh, h)
			}
		})
		sh.mu.Unlock()
	}
	if anyLeft {
		n.anyStandalone.Store(true)
	}
	return found
}

// receiveConfirm notes a peer's answer to one Claim: the peer no longer decides on the partitions listed in it. Answers from
// an earlier takeover are ignored.
func (t *takeover) receiveConfirm(now limit.Instant, p *peer, e *entry) {
	if e.epoch == t.epoch && int(e.chunk) < len(p.confirmed) && !p.confirmed[e.chunk] {
		p.confirmed[e.chunk] = true
		if p.unconfirmed == len(p.confirmed) { // the first one, so the peer is ready for the others
			p.nextClaim = now
		}
		p.unconfirmed--
		p.progressed = true
	}
}

// finishTakeover makes this node the owner of the awaited partitions when all reachable nodes
// have confirmed, or at the deadline of each. Its own waiting requests then try again.
func (n *Node) finishTakeover(now limit.Instant) {
	v := n.view.Load()
	t := &n.takeover
	if len(t.partitions) == 0 {
		return
	}
	confirmed := !slices.ContainsFunc(v.sorted, func(p *peer) bool { return p.unconfirmed > 0 })
	if !confirmed && now < pool.TakeoverDeadline(t.nextBegan, t.handedOverAt) {
		return
	}
	next := *v
	next.owned = new(pool.Partitions)
	*next.owned = *v.owned
	t.nextBegan = limit.Never
	for i, p := range t.partitions {
		switch {
		case v.owned.Has(p): // already taken over, because its deadline passed in an earlier call
		case confirmed || now >= pool.TakeoverDeadline(t.began[i], t.handedOverAt):
			next.owned.Add(p)
			// Only an owner sends copies, so the backup has none yet.
			n.toRescan.Add(p)
			n.rescan = rescan{}
		default:
			t.nextBegan = min(t.nextBegan, t.began[i])
		}
	}
	if t.nextBegan == limit.Never {
		t.partitions = nil
		t.began = nil
		t.handedOverAt = 0
	}
	t.changed = true
	n.view.Store(&next)
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		sh.holders.each(0, sh.holders.slots, func(h *holder) { n.sweepHolder(now, &next, sh, h) })
		sh.mu.Unlock()
	}
}

// answerKeptAsks answers the Asks that arrived during a takeover. First it charges what all
// nodes have used, and then it grants tokens.
func (n *Node) answerKeptAsks(now limit.Instant, out Outbox) {
	t := &n.takeover
	if !t.changed || len(t.asks) == 0 {
		return
	}
	v := n.view.Load()
	kept := t.asks
	t.asks = nil
	t.index = nil
	t.changed = false
	kept = slices.DeleteFunc(kept, func(k keptAsk) bool {
		isAwaited := n.mustKeep(now, v, k.id)
		if isAwaited {
			t.keep(k.from, k.id, &k.ask)
		}
		return isAwaited
	})
	for i := range kept {
		k := &kept[i]
		n.answerAsk(now, v, k.from, k.id, k.ask.onlyReport())
	}
	for i := range kept {
		k := &kept[i]
		p := v.peers[k.from]
		if g, ok := n.answerAsk(now, v, k.from, k.id, &k.ask); ok && p != nil {
			n.frameFor(p, out).grant(k.id.Key, &g)
		}
	}
}
