package hold

import (
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file has the owner's side: it performs Asks.

// apply performs an Ask at the hold's owner. The result is Waiting if it cannot answer yet, for example during a takeover, or
// until the backup has confirmed a new hold. from is the asker's node number.
func (n *Node) apply(now limit.Instant, a *Ask, from int32) Result {
	r := n.holds[a.Hold]
	if a.Op == Settle || r != nil {
		n.giveUp(now, a)
	}
	neverArrived := r == nil || r.endedBy == unknown // see endInAdvance
	wantsNewSlot := a.Op == Take && r == nil
	switch {
	case n.concernsQueue(a):
		return n.applyInQueue(now, a, from)
	case a.Op == Keep: // without a Part, it names no queue
		return Full
	case a.Op == Reserve && neverArrived:
		return n.grant(now, a, from)
	case a.Op == Count || wantsNewSlot:
		return n.takeSlot(now, a, from)
	case a.Op == Take && !r.open():
		// A caller may repeat a request with the same ID, so this Take may be new. But it may also be a late frame of the
		// earlier request, whose slot has already returned.
		if now.Sub(r.endedAt) < lateTime {
			return Waiting
		}
		if n.peers[from] != nil && a.Remark != stillWanted {
			return Settled
		}
		return n.takeSlot(now, a, from)
	case r == nil && !n.decides(now, a.Hold):
		return Waiting // another node may have the hold
	case a.Op == Renew && neverArrived && !a.leavesNoTrace:
		return n.search(now, a)
	case r == nil:
		n.endInAdvance(now, a, from)
		return Unknown
	case !r.open():
		return r.resultAfterEnd(a)
	case a.Op == Take || a.Op == Reserve:
		return n.granted(r)
	case a.Op == Renew && r.terms.abandoned:
		return Settled
	case a.Op == Renew && a.Number == r.renewedBy: // repeated
	case a.Op == Renew:
		next := *r
		next.renewedBy = a.Number
		next.endsAt = max(r.endsAt, now.Add(a.Timeout))
		next.revision = r.revision + 1
		n.store(&next, self)
	default:
		n.settle(now, r, a)
	}
	return Done
}

func (r *hold) resultAfterEnd(a *Ask) Result {
	switch r.endedBy {
	case a.Number: // repeated
		return Done
	case expired:
		return Expired
	case unknown:
		return Unknown
	}
	return Settled
}

// endInAdvance remembers a Settle for a hold that the owner does not know. The slot may still arrive, by a delayed Take or
// from a node that granted it while cut off. Without this note, it would then stay in use until its timeout. from is the
// asker's node number.
func (n *Node) endInAdvance(now limit.Instant, a *Ask, from int32) {
	switch {
	case a.Op != Settle:
	case !a.leavesNoTrace:
		n.store(&hold{id: a.Hold, slot: true, revision: 2, endedBy: unknown, endedAt: now, endsAt: now.Add(endedTime)}, self)
		n.forgetEnded(now)
	case from != self:
		n.canceled.add(now, a.Hold)
	}
}

// canceled remembers for lateTime the slots whose Take was refused and then canceled. Otherwise a duplicate of that Take
// could get a slot that nobody returns. Refusals come in floods, so they are not stored as ended holds, nor sent to the
// backup.
type canceled struct {
	at      map[ID]limit.Instant
	sweptAt limit.Instant
}

func (c *canceled) add(now limit.Instant, id ID) {
	if c.at == nil {
		c.at = map[ID]limit.Instant{}
	}
	if now.Sub(c.sweptAt) >= lateTime {
		maps.DeleteFunc(c.at, func(id ID, _ limit.Instant) bool { return !c.has(now, id) })
		c.sweptAt = now
	}
	c.at[id] = now
}

func (c *canceled) has(now limit.Instant, id ID) bool {
	at, ok := c.at[id]
	return ok && now.Sub(at) < lateTime
}

// takeSlot answers a Take or a Count at the owner. Both get Full if the client has no free slot, but only a Take occupies one.
// from is the asker's node number.
func (n *Node) takeSlot(now limit.Instant, a *Ask, from int32) Result {
	late := a.Op == Take && from != self && n.canceled.has(now, a.Hold)
	switch {
	case !n.decides(now, a.Hold):
		return Waiting
	case a.Op == Count && a.Most == 0, !n.wouldBeServed(now, a) && !n.admits(*a): // a request for zero slots does not claim a share
		return Full
	case a.Op == Count:
		return Done
	case late:
		// The Take may be a late duplicate of one that was canceled, so do not grant it. If a caller has really repeated its
		// request, its node will ask again.
		return Waiting
	}
	return n.grant(now, a, from)
}

// grant creates the hold that an Ask requests, at its owner. It returns Full if the limit's memory quota has no room, Waiting
// if the backup still has to confirm the hold, and otherwise Done. from is the asker's node number.
func (n *Node) grant(now limit.Instant, a *Ask, from int32) Result {
	if !n.mayGrant(now, a) {
		return Full
	}
	r := n.newHold(now, a)
	r.asker = from
	r.number = a.Number
	return n.granted(n.store(r, self))
}

// newHold builds the hold that an Ask for tokens or a slot requests. It does not store the hold.
func (n *Node) newHold(now limit.Instant, a *Ask) *hold {
	r := &hold{id: a.Hold, slot: a.Op == Take, parts: a.Parts, terms: a.Terms, revision: 1, endsAt: now.Add(a.Timeout), since: now}
	if old := n.holds[a.Hold]; old != nil {
		r.revision = old.revision + 1
	}
	return r
}

// granted returns the answer for an open hold: Done if the backup has confirmed it or there is no backup, and otherwise
// Waiting. The wait lets a granted hold survive a crash of the owner.
func (n *Node) granted(r *hold) Result {
	if n.peers[r.sentTo] != nil && r.confirmed < r.revision {
		return Waiting
	}
	return Done
}

// receiveAsk performs a peer's Ask, and sends the answer. It sends nothing if this node is not the owner or cannot answer yet;
// the peer then asks again.
func (n *Node) receiveAsk(now limit.Instant, p *peer, a *Ask) {
	if !n.owns(a.Hold) {
		return
	}
	n.lastAsk = now
	switch result := n.apply(now, a, p.Number); result {
	case Waiting:
	case Queued:
		n.send(p, appendQueued(n.message[:0], a.Number, a.round, n.epochOf(p)))
	default:
		n.send(p, appendAnswer(n.message[:0], a.Number, result, n.unavailableTo(a)))
	}
}

// answerAsker tells the node that asked for a hold that it is granted. That answer is delayed until the backup has confirmed
// the hold.
func (n *Node) answerAsker(now limit.Instant, r *hold) {
	if r.number == 0 || !r.open() || !n.owns(r.id) {
		return
	}
	if a := n.asks.byNumber[r.number]; r.asker == self && a != nil && a.result == Waiting {
		n.finish(now, a, Done, n.unavailable(r.id, r.parts))
	} else if p := n.peers[r.asker]; p != nil {
		n.send(p, appendAnswer(n.message[:0], r.number, Done, n.unavailable(r.id, r.parts)))
	}
	r.number = 0
}

// ReturnSlots ends all slots of a client, if this node is their owner.
func (n *Node) ReturnSlots(now limit.Instant, counter limit.Key) {
	for _, r := range slices.Clone(n.expiries) {
		client, _ := clientOf(r.id, r.parts)
		belongsToClient := r.id.Hi == counter.Hi || client.Key == counter // in its own counter, or in a shared capacity
		if r.slot && belongsToClient && n.owns(r.id) {
			n.end(now, r, 0, expired)
		}
	}
}
