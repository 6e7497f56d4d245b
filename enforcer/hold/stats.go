package hold

import "maps"

// owned counts the open holds that a node owns. It follows each change, because a pass over a full table would hold
// up all callers.
type owned struct {
	counters     map[uint64]int // with slots in use, by limit
	reservations int            // with tokens
}

// countOwned adds an open record, or subtracts it. Alone means that its counter has no other slot.
func (n *Node) countOwned(r *record, by int, alone bool) {
	switch {
	case !n.owns(r.id):
	case r.withTokens:
		n.owned.reservations += by
	case r.slot && alone && len(r.parts) > 0:
		addTo(n.owned.counters, r.parts[0].Counter.Limit, by)
	}
}

// recountOwned counts again after a change of the owners.
func (n *Node) recountOwned() {
	n.owned = owned{counters: map[uint64]int{}}
	seen := make(map[uint64]bool, len(n.slots))
	for _, r := range n.expiries {
		n.countOwned(r, 1, !seen[r.id.Hi])
		if r.slot {
			seen[r.id.Hi] = true
		}
	}
}

// CountersByLimit returns the number of counters with slots in use whose owner is this node.
func (n *Node) CountersByLimit() map[uint64]int { return maps.Clone(n.owned.counters) }

// Counters calls f for each counter of CountersByLimit.
func (n *Node) Counters(f func(limit uint64)) {
	for id, counters := range n.owned.counters {
		for range counters {
			f(id)
		}
	}
}

// Reservations returns the number of open holds with tokens that this node owns, and how many have expired here.
func (n *Node) Reservations() (open int, expired uint64) { return n.owned.reservations, n.expiredHolds }
