package fair

import (
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// Node agrees on water levels with the other nodes of a pool. It implements pool.Protocol. Make one with
// NewNode.
type Node struct {
	seed       uint64
	view       *pool.View
	capacities map[uint64]*Capacity
	sorted     []*Capacity            // by limit, so that simulations are repeatable
	packers    map[int32]*pool.Packer // of the reachable peers, by number
	tickedAt   limit.Instant
}

// NewNode returns a Node without peers. The seed determines its pseudo-random numbers.
func NewNode(seed uint64) *Node { return &Node{seed: seed, view: pool.Alone()} }

// SetView implements pool.Protocol.
func (n *Node) SetView(_ limit.Instant, v *pool.View) {
	n.view = v
	n.packers = make(map[int32]*pool.Packer, len(v.Peers))
	for _, p := range v.Peers {
		if p.Reachable {
			n.packers[p.Number] = &pool.Packer{}
		}
	}
}

// owner returns the number of a capacity's owner, or -1 if this node cannot reach one.
func (n *Node) owner(c *Capacity) int32 {
	if n.view.Minority {
		return -1
	}
	owner, _ := n.view.Ring().Owner(limit.Key{Hi: c.id, Lo: c.id})
	return owner
}

// SetRules replaces the capacities, and returns them by limit. Don't change the result.
func (n *Node) SetRules(rules map[uint64]*Rule) map[uint64]*Capacity {
	old := n.capacities
	n.capacities = make(map[uint64]*Capacity, len(rules))
	n.sorted = nil
	for _, id := range slices.Sorted(maps.Keys(rules)) {
		c := old[id]
		if before := c; before == nil || !before.rule.equal(rules[id]) {
			c = newCapacity(id, rules[id], n.seed^id)
			c.peers.Store(int32(len(n.view.Peers)))
			if before != nil {
				c.setLevel(before.Level() * c.rule.Total / before.rule.Total)
				c.levelAt = before.levelAt
			}
			if before != nil && c.rule.Burst < before.rule.Burst { // the usage so far may empty the smaller total bucket
				c.recoveredAt.Store(int64(n.tickedAt.Add(limit.Second)))
			}
		}
		n.sorted = append(n.sorted, c)
		n.capacities[id] = c
	}
	return n.capacities
}

// Tick sends the reports and water levels that are due. It returns the time until the next ones.
func (n *Node) Tick(now limit.Instant, out pool.Outbox) (next limit.Span) {
	passed := now.Sub(n.tickedAt)
	if passed < interval {
		return interval - passed
	}
	n.tickedAt = now
	for _, c := range n.sorted {
		c.peers.Store(int32(len(n.view.Peers)))
		owner := n.owner(c)
		for _, m := range c.report(passed) {
			c.control.receive(now, pool.Self, &m)
			n.add(owner, &m)
		}
		if c.adjust(now, passed, owner == pool.Self) {
			for _, p := range n.view.Peers {
				n.add(p.Number, &message{kind: kindLevel, limit: c.id, level: c.Level()})
			}
		}
	}
	for _, p := range n.view.Peers {
		if packer := n.packers[p.Number]; packer != nil {
			packer.Flush(p.Address, out)
		}
	}
	return interval
}

// adjust sets the water level, unless another node does. It reports whether the peers need it.
func (c *Capacity) adjust(now limit.Instant, passed limit.Span, owns bool) (publish bool) {
	inUse := c.control.expire(now)
	if !owns {
		c.ownedSince = 0
	} else if c.ownedSince == 0 {
		c.ownedSince = now
	}
	if owns && inUse && now.Sub(c.ownedSince) > reportTime { // by then, all nodes have reported
		c.setLevel(c.control.next(c.Level(), seconds(min(passed, reportTime))))
		c.levelAt = now
		return true
	}
	c.control.restart()
	if now.Sub(c.levelAt) > levelTime {
		c.setLevel(c.control.guaranteed())
	}
	return false
}

// add appends a message to the frames for a reachable peer. It does nothing for other numbers.
func (n *Node) add(to int32, m *message) {
	if packer := n.packers[to]; packer != nil {
		packer.Add([]byte{Version}, m.appendTo(nil))
	}
}

// Flush implements pool.Protocol. No request waits for a water level.
func (*Node) Flush(limit.Instant, pool.Outbox) {}

// HasWaiters implements pool.Protocol.
func (*Node) HasWaiters(limit.Instant) bool { return false }

// Status implements pool.Protocol. The next messages replace all state, so there is nothing to wait for.
func (*Node) Status() pool.Status { return pool.Status{Joined: true, Drained: true} }

// Receive implements pool.Protocol. It ignores unknown limits: the policies of two nodes may differ for a
// moment.
func (n *Node) Receive(now limit.Instant, from string, frame []byte, _ pool.Outbox) error {
	messages, err := decode(frame)
	if err != nil {
		return err
	}
	sender := n.view.Sender(from)
	if sender == nil || !sender.Reachable {
		return pool.ErrStranger
	}
	for _, m := range messages {
		switch c := n.capacities[m.limit]; {
		case c == nil:
		case m.kind != kindLevel:
			c.control.receive(now, sender.Number, &m)
		case n.owner(c) == sender.Number:
			c.setLevel(m.level)
			c.levelAt = now
		}
	}
	return nil
}

// Statuses calls f for each capacity that this node owns.
func (n *Node) Statuses(f func(limit uint64, s Status)) {
	for _, c := range n.sorted {
		if o := &c.control; c.ownedSince != 0 {
			f(c.id, Status{
				Total: c.rule.Total, Used: max(0, o.mean.tokens), Level: max(c.Level(), o.guaranteed()), Guaranteed: o.guaranteed(),
				Active: sumOf(o.active.count(1)), HeldBack: sumOf(o.denied.count(1)),
			})
		}
	}
}
