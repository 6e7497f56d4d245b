package hold

import "github.com/sluice-dev/sluice/internal/limit"

// This file has what a node does without the owner. It keeps such holds itself, and passes them on when it
// reaches the owner again.

// Unreachable reports whether it is useless to wait for the owner of a hold. That is so if there is no owner, the owner has
// stopped answering, or this node is in a minority partition.
func (n *Node) Unreachable(now limit.Instant, id ID) bool {
	if n.withoutOwner(id) {
		return true
	}
	owner, _ := n.keepers(id)
	p := n.peers[owner]
	return p != nil && n.stoppedAnswering(now, p)
}

// stoppedAnswering reports whether an owner has been silent for too long. A new owner gets more time, because it does not answer
// before it has received its holds.
func (n *Node) stoppedAnswering(now limit.Instant, p *peer) bool {
	silence := p.backoff.Silence(now)
	sinceMove := now.Sub(n.ownersMovedAt)
	mayBeTakingOver := silence <= sinceMove && sinceMove < silentTakeover
	return silence > silentAfter && !mayBeTakingOver
}

// withoutOwner reports whether there is no owner to ask about a hold: the view has none, or this node is in a minority
// partition.
func (n *Node) withoutOwner(id ID) bool {
	owner, _ := n.keepers(id)
	return n.minority || owner < 0
}

// HasShare reports whether this node may grant the slot that a asks for while the owner is unreachable. In a pool of N nodes,
// each may grant 1/N of the slots on its own, and at least one. The limit must also have a free slot, counting all slots that
// this node knows to be in use.
func (n *Node) HasShare(a Ask) bool {
	if a.Op == Take && n.hasOpen(a.Hold) {
		return true
	}
	return limit.Amount(n.alone[a.Hold.Hi]) < max(1, a.Most/n.poolSize) && n.admits(a)
}

// GrantAlone creates the hold that a asks for at this node, when the owner cannot be reached. The owner gets the hold later.
// It returns false if the limit's memory quota has no room.
func (n *Node) GrantAlone(now limit.Instant, a Ask) bool {
	asked := n.asks.byNumber[a.Number] != nil // so the owner may have the hold too
	n.Drop(a.Number)
	needsNoHold := a.Op == Count || a.Op == Keep
	if needsNoHold || n.hasOpen(a.Hold) {
		return true
	}
	if !n.mayGrant(now, &a) {
		return false
	}
	r := n.newHold(now, &a)
	r.alone = true
	n.store(r, self).offered = asked
	return true
}

// settleAlone ends a hold without the owner, and reports whether it could. Returning a slot twice is harmless, so a copy of
// the slot is enough. Settling tokens twice would correct the counters twice, so this node must be sure to have the only copy.
func (n *Node) settleAlone(now limit.Instant, a *Ask) bool {
	r := n.holds[a.Hold]
	if a.Op != Settle || r == nil || !r.open() {
		return false
	}
	isOnlyCopy := r.alone && !r.offered
	isSlotWithoutOwner := r.slot && (r.alone || n.withoutOwner(a.Hold))
	mayEnd := isOnlyCopy || isSlotWithoutOwner
	if mayEnd {
		n.settle(now, r, a)
	}
	return mayEnd
}
