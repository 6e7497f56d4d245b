package hold

import (
	"maps"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
)

// Capacity returns the key of the counter that all clients of a limit share: the slots of a limit with algorithm FairShare,
// or the tokens of a QueueRule.SharedRate. With a single key, one node owns the whole capacity and can divide it. The first
// Part of each hold says which client the hold belongs to.
func Capacity(limitID uint64) limit.Key { return limit.Key{Hi: limitID, Lo: limitID} }

// clientOf returns the client of a slot. It returns false if the slot is not part of a Capacity.
func clientOf(id ID, parts []Part) (estimate.ID, bool) {
	if len(parts) == 0 || parts[0].Counter.Limit != id.Hi {
		return estimate.ID{}, false
	}
	return parts[0].Counter, true
}

// SetCapacities sets how each FairShare limit divides its slots among clients. The map is keyed by limit ID, and replaces the
// previous one.
func (n *Node) SetCapacities(rules map[uint64]*fair.Rule) { n.capacities = rules }

func (n *Node) sharesOf(limitID uint64) *fair.Slots {
	if n.shares[limitID] == nil {
		n.shares[limitID] = &fair.Slots{}
	}
	return n.shares[limitID]
}

// admits reports whether an Ask can take a slot now, without exceeding the limit or overtaking a queue. For a FairShare limit,
// the clients' shares decide. A denial by the queue or the shares is remembered, so that the answer can report all slots as in
// use.
func (n *Node) admits(a Ask) bool {
	if len(n.queueRules) > 0 && len(a.Parts) > 0 {
		client := a.Parts[0].Counter
		if q := n.queueOf(client.Limit); q != nil {
			q.noteDemand(client.Variant)
			if n.isContended(q, client) {
				n.denied = a.Number
				return false
			}
		}
	}
	if c, ok := clientOf(a.Hold, a.Parts); ok && n.capacities[c.Limit] != nil {
		admits := n.sharesOf(c.Limit).Admits(n.capacities[c.Limit], c.Key, c.Variant)
		n.denied = 0
		if !admits {
			n.denied = a.Number
		}
		return admits
	}
	return limit.Amount(n.slots[a.Hold.Hi].inUse) < a.Most
}

// unavailableTo returns the number of slots to report as in use in the answer to an Ask. If fair sharing or a queue has just
// denied the Ask, that is all of them, even if one is set aside for the client's next request. Otherwise the asker would see
// Full with a free slot, and conclude that the owner is out of memory.
func (n *Node) unavailableTo(a *Ask) int {
	if n.denied != 0 && n.denied == a.Number {
		n.denied = 0
		return int(a.Most)
	}
	return n.unavailable(a.Hold, a.Parts)
}

// unavailable returns the slots of a counter that a client cannot take: those in use, and those that
// belong to the shares of others.
func (n *Node) unavailable(id ID, parts []Part) int {
	if c, ok := clientOf(id, parts); ok && n.capacities[c.Limit] != nil {
		return n.sharesOf(c.Limit).Unavailable(n.capacities[c.Limit], c.Key, c.Variant)
	}
	return n.slots[id.Hi].inUse
}

func (n *Node) expireShares(now limit.Instant) {
	maps.DeleteFunc(n.shares, func(_ uint64, s *fair.Slots) bool { return !s.Expire(now) })
}

// Statuses calls f with the limit ID, usage and shares of each FairShare capacity that this node owns.
func (n *Node) Statuses(f func(limit uint64, s fair.Status)) {
	for id, rule := range n.capacities {
		if n.owns(ID(Capacity(id))) {
			f(id, n.withQueue(id, n.sharesOf(id).Status(rule)))
		}
	}
	for id, rule := range n.queueRules {
		if rule.SharedRate != nil && n.owns(ID(Capacity(id))) {
			f(id, n.queueOf(id).rateStatus())
		}
	}
}
