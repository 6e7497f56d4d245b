package hold

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// This file copies holds to the nodes that have to keep them: the owner and the backup.

// priority is the order in which the holds for one peer are sent.
type priority uint8

const (
	changes   priority = iota // callers may be waiting for these
	handOvers                 // open holds, after a change of the pool
	history                   // ended holds, after a change of the pool

	priorities = history + 1
)

// priority returns how urgently to send a hold again, after a change of the pool or a lost Put. An ended hold goes last if a
// second node has already learned of its end.
func (r *hold) priority() priority {
	if !r.open() && r.replicated {
		return history
	}
	return handOvers
}

// outbound has the holds on their way to one peer.
type outbound struct {
	queues   [priorities][]*hold
	inFlight []put // at most putWindow, the oldest first

	// moving is the number of holds that the peer needs as their new owner, and has not confirmed.
	moving int
}

// put is a Put that may not be acknowledged yet.
type put struct {
	*hold
	revision uint32
	at       limit.Instant
}

// keepers returns the node numbers of the owner and the backup of a hold. A number is negative if there is no such node.
func (n *Node) keepers(id ID) (owner, backup int32) { return n.owners.At(id.partition()) }

// target returns where this node sends a hold: to the backup if this node is the owner, and otherwise to the owner. keeps is
// true if this node is the owner or the backup.
func (n *Node) target(id ID) (to int32, keeps bool) {
	owner, backup := n.keepers(id)
	if owner == self {
		return backup, true
	}
	return owner, backup == self
}

// retarget sets the node to which a hold must be sent. If that is a different node than before, the earlier acknowledgement
// no longer counts.
func (n *Node) retarget(r *hold, to int32) {
	if r.sentTo != to {
		n.setMoving(r, false)
		r.sentTo = to
		r.confirmed = 0
	}
}

// sync schedules a hold to be sent, from the owner to the backup or from any other node to the owner, unless the receiver has its
// latest revision. Once the receiver has it, a node that is neither owner nor backup deletes its copy. In a minority partition
// nothing is scheduled or deleted.
func (n *Node) sync(r *hold, prio priority) {
	to, keeps := n.target(r.id)
	n.retarget(r, to)
	p := n.peers[to]
	owns := n.owns(r.id)
	arrived := p != nil && r.confirmed >= r.revision
	if r.alone && (owns || arrived) {
		n.count(r, -1)
		r.alone = false
		n.count(r, 1)
	}
	switch {
	case n.minority || p == nil:
	case arrived && !keeps:
		n.remove(r)
	case arrived:
		n.setMoving(r, false)
	default:
		ownerNeedsIt := !owns && prio != history
		n.setMoving(r, r.moving || ownerNeedsIt)
		if !r.queued {
			r.queued = true
			p.queues[prio] = append(p.queues[prio], r)
		}
	}
}

func (n *Node) setMoving(r *hold, moving bool) {
	switch p := n.peers[r.sentTo]; {
	case r.moving == moving:
	case moving:
		p.moving++
	default:
		p.moving--
	}
	r.moving = moving
}

// resync schedules holds to be sent to their owners and backups after a change of the view. It discards a hold's acknowledgement
// if its keepers have changed, or if all is set. Otherwise two nodes that leave together could each delete a hold because the
// other had it.
func (n *Node) resync(old *ring.Table, all bool) {
	for _, p := range n.sorted {
		p.outbound = outbound{}
	}
	for _, r := range n.all {
		r.queued = false
		r.moving = false
	}
	for _, r := range slices.Backward(n.all) { // sync may remove a hold
		owner, backup := old.At(r.id.partition())
		if newOwner, newBackup := n.keepers(r.id); all || owner != newOwner || backup != newBackup {
			r.confirmed = 0
		}
		n.sync(r, r.priority())
	}
}

// sendPuts sends a peer the holds that it still needs, most urgent first, with only a limited number awaiting acknowledgement.
// It resends those that were not acknowledged in time.
func (n *Node) sendPuts(now limit.Instant, p *peer) {
	timeout := p.backoff.Timeout(now, resendAfter)
	for ; len(p.inFlight) > 0; p.inFlight = p.inFlight[1:] {
		f := p.inFlight[0]
		if f.position < 0 || f.confirmed >= f.revision {
			continue
		}
		if now.Sub(f.at) < timeout {
			break
		}
		if f.hold.revision == f.revision { // otherwise a later one is on its way
			n.sync(f.hold, f.priority())
		}
	}
	for prio := range p.queues {
		queue := &p.queues[prio]
		for ; len(*queue) > 0 && len(p.inFlight) < putWindow; *queue = (*queue)[1:] {
			r := (*queue)[0]
			r.queued = false
			if r.position >= 0 && r.confirmed < r.revision {
				r.offered = true
				r.sentAt = now
				p.inFlight = append(p.inFlight, put{r, r.revision, now})
				p.backoff.Sent(now)
				n.send(p, appendPut(n.message[:0], now, r))
			}
		}
	}
}

// drained reports whether a peer has all holds that it needs from this node.
func (o *outbound) drained() bool {
	return len(o.inFlight)+len(o.queues[changes])+len(o.queues[handOvers])+len(o.queues[history]) == 0
}

// receivePut stores a newer revision of a hold. Only a keeper acknowledges it: another node would delete it
// again. Such a node still passes the hold on, because the sender may be about to stop.
//
// A keeper also acknowledges a hold for which it has no room. Otherwise the Puts of one full namespace would fill the
// sender's window, and the holds of all others would wait.
func (n *Node) receivePut(now limit.Instant, from *peer, e *entry) {
	n.merge(now, e.hold(now), from.Number)
	if n.owns(e.id) && n.takeover.awaits(e.id) {
		n.takeover.handedOverAt = now
	}
	if n.owns(e.id) { // the sender may have missed the first notice that this node has taken over its keys
		n.depose(now, from)
	}
	if _, keeps := n.target(e.id); keeps && !n.minority {
		n.send(from, appendAck(n.message[:0], e.id, e.revision))
	}
}

// hold converts a decoded Put message to a hold. A Put carries the time left, which is added to the given instant to get the
// deadline.
func (e *entry) hold(at limit.Instant) *hold {
	return &hold{
		id: e.id, slot: e.slot, parts: e.parts, terms: e.terms, revision: e.revision, endedBy: e.endedBy,
		endsAt: at.Add(e.left), endedAt: at.Add(min(0, e.left-endedTime)), since: at,
	}
}

// merge stores a hold unless this node has a newer one. It returns false if there is no room for it. from is the number of the
// node that sent the hold, or self.
func (n *Node) merge(now limit.Instant, next *hold, from int32) bool {
	r := n.holds[next.id]
	alreadyHasRoom := r != nil && r.open()
	needsRoom := next.open() && !alreadyHasRoom
	if needsRoom && !n.mayKeep(now, next) {
		return false
	}
	n.endWait(now, next.id)
	if r == nil || next.replaces(r) {
		n.store(next, from)
		n.forgetEnded(now)
	}
	return true
}

// replaces reports whether r should overwrite old, another version of the same hold. The higher revision wins. At equal
// revisions, as after a network split, a settled version beats an open one. A reservation always beats the note that a Settle
// found no hold, because that Settle has corrected no counter.
func (r *hold) replaces(old *hold) bool {
	switch {
	case old.endedBy == unknown && !r.slot:
		return true // only a slot can be ended in advance, because the note lacks the cost that a reservation needs
	case r.endedBy == unknown && !old.slot:
		return false
	case r.revision == old.revision:
		isSettled := !r.open() || r.terms.abandoned && !old.terms.abandoned
		return old.open() && isSettled
	}
	return r.revision > old.revision
}

func (n *Node) receiveAck(now limit.Instant, from *peer, e *entry) {
	r := n.holds[e.id]
	if r == nil || r.sentTo != from.Number || r.confirmed >= e.revision {
		return
	}
	from.backoff.Answered(now, r.sentAt)
	r.confirmed = min(e.revision, r.revision)
	if r.confirmed == r.revision {
		r.replicated = true
		n.answerAsker(now, r)
		n.sync(r, changes)
	}
}
