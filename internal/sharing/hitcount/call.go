package hitcount

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// Hit adds to one hit count.
type Hit struct {
	ID
	Hits  uint64 // 0 only reads the total
	Limit uint64 // above this total, the caller does not need the exact one
	Total uint64 // result: the hit count with Hits

	// Cap is another hit count, or nil. Hits are added only up to its total.
	Cap *ID

	call   *Call
	owner  *peer
	number uint64 // of the Add; 0 if no answer is missing
}

// Call has the hits of one request.
type Call struct {
	Hits   []Hit
	Waiter lease.Waiter // woken when all owners have answered

	missing int
	began   limit.Instant
}

// Begin counts the hits of a call. If it returns true, some owners have to answer: wait for the Waiter or
// for Patience, and then call Finish.
func (n *Node) Begin(now limit.Instant, c *Call) (waits bool) {
	c.missing = 0
	c.began = now
	n.usedAt = now
	for i := range c.Hits {
		h := &c.Hits[i]
		known := n.table.total(h.ID)
		h.Hits = min(h.Hits, maxTotal)
		h.Total = n.sum(known, h.Hits, h.Cap)
		h.number = 0
		h.owner = n.owner(h.Key)
		if h.owner == nil || h.owner.silent(now) {
			n.publish(h.ID, h.Total)
			continue
		}
		if known <= h.Limit {
			n.number++
			c.missing++
			h.call = c
			h.number = n.number
			n.waiting[n.number] = h
		}
		add := message{kind: kindAdd, id: h.ID, number: h.number, total: known, hits: h.Hits}
		if h.Cap != nil {
			n.add(h.owner, message{kind: kindCopy, id: *h.Cap, total: n.table.total(*h.Cap), number: capsNext}, add)
		} else {
			n.add(h.owner, add)
		}
	}
	return c.missing > 0
}

// Finish counts the hits without an answer at this node.
func (n *Node) Finish(c *Call) {
	for i := range c.Hits {
		h := &c.Hits[i]
		if h.number == 0 {
			continue
		}
		delete(n.waiting, h.number)
		h.Total = n.sum(n.table.total(h.ID), h.Hits, h.Cap)
		h.number = 0
		n.publish(h.ID, h.Total)
		if h.owner.heardAt < c.began {
			h.owner.missedAt = c.began
		}
		n.late++
	}
}

// Total returns a hit count as this node knows it.
func (n *Node) Total(id ID) uint64 { return n.table.total(id) }

// sum returns a total with more hits. Upto is as Hit.Cap.
func (n *Node) sum(total, hits uint64, upto *ID) uint64 {
	if upto != nil {
		return max(total, min(total+hits, n.table.total(*upto)))
	}
	return min(total+hits, maxTotal)
}

// publish raises a hit count, and sends it to all peers with the next Tick.
func (n *Node) publish(id ID, total uint64) {
	n.share(id, n.raise(id, total))
}

// share sends a hit count to all peers with the next Tick. It does nothing for nil.
func (n *Node) share(id ID, e *entry) {
	if e != nil && !e.changed && len(n.peers) > 0 {
		e.changed = true
		n.changed = append(n.changed, id)
	}
}

// receiveAdd adds hits even if this node is not the owner: views differ only for a moment.
func (n *Node) receiveAdd(p *peer, m *message, upto *ID) {
	total := n.sum(max(n.table.total(m.id), m.total), m.hits, upto)
	n.publish(m.id, total)
	if m.number != 0 {
		n.add(p, message{kind: kindSum, id: m.id, number: m.number, total: total})
	}
}

func (n *Node) receiveSum(m *message) {
	n.raise(m.id, m.total)
	h := n.waiting[m.number]
	if h == nil || h.ID != m.id {
		return
	}
	delete(n.waiting, m.number)
	h.Total = m.total
	h.number = 0
	h.call.missing--
	if h.call.missing == 0 {
		h.call.Waiter.Wake()
	}
}
