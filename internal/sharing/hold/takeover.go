package hold

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// takeover is the state of a node that has become the owner of partitions. It grants none of their slots
// until it has all their holds, and no other node acts as their owner.
type takeover struct {
	partitions *pool.Partitions // nil: there is no takeover
	epoch      uint32           // of the view; a Confirm of an earlier one does not count

	began, changedAt, handedOverAt limit.Instant
	afterFreeze                    limit.Instant // extends the deadline after a freeze of this node; 0: the takeover has another cause
	confirmedAt                    limit.Instant // start of the latest epoch whose Claim all peers have confirmed
}

// claims is the progress of takeovers with one peer.
type claims struct {
	// While this node takes partitions over.
	confirmed bool
	claimAt   limit.Instant // of the next Claim

	// The peer's last Claim, until this node has confirmed it.
	claimed bool
	epoch   uint32
	digest  uint64
}

func (t *takeover) awaits(id ID) bool {
	return t.partitions != nil && t.partitions.Has(id.partition())
}

// startTakeover claims the partitions that this node owns now, but did not own in old. If all is set, it claims all its
// partitions, because others may have taken them over while this node was frozen or cut off.
func (n *Node) startTakeover(now limit.Instant, old *ring.Table, all bool) {
	t := &n.takeover
	mayGain := len(n.sorted) > 0 && (all || n.owners != old)
	for i := 0; mayGain && i < ring.Partitions; i++ {
		before, _ := old.At(uint16(i))
		owner, _ := n.owners.At(uint16(i))
		ownedThroughout := before == self && !all
		if owner != self || ownedThroughout {
			continue
		}
		if t.partitions == nil {
			t.partitions = new(pool.Partitions)
			t.began = now
		}
		t.partitions.Add(uint16(i))
	}
	n.claim(now)
}

// claim starts a new epoch of the takeover, in which every peer has to confirm again that it has handed over its holds.
func (n *Node) claim(now limit.Instant) {
	t := &n.takeover
	t.epoch++
	t.changedAt = now
	for _, p := range n.sorted {
		p.confirmed = false
		p.claimAt = now
	}
	n.finishTakeover(now)
}

// mustConfirm reports whether a new owner waits for the Confirm of a peer.
func (p *peer) mustConfirm() bool { return p.Reachable && !p.confirmed }

// sendClaims does both sides of a takeover with one peer. It sends or repeats this node's Claim until the peer confirms. It
// confirms the peer's Claim once both agree on the owners, and the peer has acknowledged the holds that move to it.
func (n *Node) sendClaims(now limit.Instant, p *peer) {
	if t := &n.takeover; t.partitions != nil && p.mustConfirm() && now >= p.claimAt {
		p.claimAt = now.Add(max(resendAfter, now.Sub(t.changedAt)/4))
		n.send(p, appendClaim(n.message[:0], t.epoch, n.digest))
	}
	if n.takeover.partitions != nil {
		n.depose(now, p)
	}
	if p.claimed && p.digest == n.digest && p.moving == 0 {
		p.claimed = false
		n.send(p, appendConfirm(n.message[:0], p.epoch))
	}
}

// depose tells a peer that counts as unreachable that others own its keys now. It may be running, and not know that.
func (n *Node) depose(now limit.Instant, p *peer) {
	if !p.Reachable && p.Owns && now >= p.claimAt {
		p.claimAt = now.Add(resendAfter)
		n.send(p, appendClaim(n.message[:0], 0, 0))
	}
}

// receiveClaim notes a peer's Claim. One without an epoch and a digest comes from depose, so this node claims its keys again.
func (n *Node) receiveClaim(now limit.Instant, p *peer, e *entry) {
	if e.epoch == 0 && e.digest == 0 {
		n.startTakeover(now, n.owners, true)
		return
	}
	if e.epoch != p.epoch {
		n.resendBeforeConfirm(p)
	}
	p.claimed = true
	p.epoch = e.epoch
	p.digest = e.digest
}

// finishTakeover ends the takeover when all reachable peers have confirmed it, or at its deadline.
func (n *Node) finishTakeover(now limit.Instant) {
	t := &n.takeover
	if t.partitions == nil || n.minority {
		t.partitions = nil
		t.afterFreeze = 0
		return
	}
	missing := slices.ContainsFunc(n.sorted, (*peer).mustConfirm)
	if !slices.ContainsFunc(n.sorted, func(p *peer) bool { return !p.confirmed }) {
		t.confirmedAt = t.changedAt
	}
	if !missing || now >= pool.TakeoverDeadline(t.began, max(t.changedAt, t.handedOverAt, t.afterFreeze)) {
		t.partitions = nil
		t.afterFreeze = 0
	}
}

// watchFreezes claims all partitions again after a freeze of this node. Call it before the node decides anything.
func (n *Node) watchFreezes(now limit.Instant) {
	if n.watchdog.Frozen(now) {
		n.takeover.partitions = nil
		n.takeover.afterFreeze = pool.AfterFreeze(now)
		n.startTakeover(now, n.owners, true)
		// The order of a queue would count the freeze as time for which clients have used their slots.
		n.dropQueuesIf(func(q *queue) bool { return q.order != nil && q.hasSlots() })
	}
	n.watchdog.Feed(now, len(n.sorted) > 0)
}

// decides reports whether this node is the owner of a hold, and has all holds of its partition.
func (n *Node) decides(now limit.Instant, id ID) bool {
	return n.owns(id) && !n.takeover.awaits(id) && !n.watchdog.Frozen(now)
}

// owns reports whether this node is the owner of a hold.
func (n *Node) owns(id ID) bool {
	owner, _ := n.keepers(id)
	return owner == self && !n.minority
}
