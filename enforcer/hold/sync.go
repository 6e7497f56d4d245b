package hold

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// owner returns the owner of a hold, or a negative number without an owner.
func (n *Node) owner(id ID) int32 {
	owner, _ := n.table.At(id.partition())
	return owner
}

// target returns the node that has to get the hold from this one: the backup from the owner, and
// the owner from all others. Stays says whether this node keeps the hold.
func (n *Node) target(id ID) (to int32, stays bool) {
	owner, backup := n.table.At(id.partition())
	if owner == self {
		return backup, true
	}
	return owner, backup == self
}

// sync sends holds to the nodes that do not have their latest revision. It deletes a hold that this
// node need not keep.
func (n *Node) sync(now limit.Instant, out Outbox) {
	if n.minority {
		return
	}
	n.unsynced = slices.DeleteFunc(n.unsynced, func(id ID) bool {
		r := n.records[id]
		if r == nil {
			return true
		}
		to, stays := n.target(id)
		p := n.peers[to]
		if r.sentTo != to {
			r.sentTo, r.sentAt, r.confirmed = to, -limit.Never, 0
		}
		if p != nil && r.confirmed < r.revision {
			if now.Sub(r.sentAt) >= resendAfter {
				r.sentAt = now
				p.Add(n.header, appendPut(nil, now, r))
			}
			return false
		}
		r.queued = false
		if p != nil && !stays {
			n.remove(r)
		}
		return true
	})
}

// Left reports whether a node that leaves the pool has passed on all its holds. It is also true if no
// node can take them.
func (n *Node) Left() bool { return len(n.unsynced) == 0 || n.minority }

// Receive handles a frame from an address. Flush sends the answers.
func (n *Node) Receive(now limit.Instant, from string, data []byte, out Outbox) error {
	p := n.byAddr[from]
	if p == nil {
		return ErrStranger
	}
	f, err := decode(data)
	switch {
	case err != nil:
		return err
	case f.life != p.Incarnation || f.seedTag != n.seedTag:
		return ErrStranger
	}
	for i := range f.entries {
		n.receive(now, p, &f.entries[i], out)
	}
	return nil
}

func (n *Node) receive(now limit.Instant, p *peer, e *entry, out Outbox) {
	switch e.kind {
	case kindPut:
		if revision := n.receivePut(now, p, e); revision > 0 {
			p.Add(n.header, appendAck(nil, e.id, revision))
		}
	case kindAck:
		if r := n.records[e.id]; r != nil && r.sentTo == p.Number {
			r.confirmed = max(r.confirmed, e.revision)
			n.queue(r) // sync may delete it now
			n.answerAsker(now, r, out)
		}
	case kindAsk:
		if !n.owns(e.ask.Hold) {
			return // the sender asks again, and its view will have changed by then
		}
		n.lastAsk = now
		if result := n.apply(now, e.ask, p.Number); result != Waiting {
			p.Add(n.header, appendAnswer(nil, e.ask.Number, result, n.unavailable(e.ask.Hold, e.ask.Parts)))
		}
	case kindAnswer:
		if a := n.asks.byNumber[e.ask.Number]; a != nil && a.result == Waiting {
			a.inUse = e.inUse
			a.finish(now, e.result)
		}
	}
}

// answerAsker answers the Ask for a hold that the backup has confirmed.
func (n *Node) answerAsker(now limit.Instant, r *record, out Outbox) {
	if r.number == 0 || r.endedBy != 0 || !n.owns(r.id) || n.granted(r) != Done {
		return
	}
	if a := n.asks.byNumber[r.number]; r.asker == self && a != nil {
		a.finish(now, Done)
	} else if p := n.peers[r.asker]; p != nil {
		p.Add(n.header, appendAnswer(nil, r.number, Done, n.unavailable(r.id, r.parts)))
	}
	r.number = 0
}

// receivePut stores a newer revision of a hold, and returns the one that this node has. It returns 0
// if the node has too many holds.
func (n *Node) receivePut(now limit.Instant, from *peer, e *entry) (revision uint32) {
	r := n.records[e.id]
	if r == nil {
		if len(n.records) >= n.maxHolds {
			return 0
		}
		r = &record{id: e.id, slot: e.slot, endedBy: expired}
		n.records[e.id] = r
	}
	if e.revision > r.revision {
		n.count(r, -1)
		r.revision, r.endedBy, r.parts = e.revision, e.endedBy, e.parts
		n.count(r, 1)
		r.endsAt = now.Add(e.left)
		r.sentTo, r.confirmed = from.Number, e.revision
		n.changed(r)
	}
	return r.revision
}
