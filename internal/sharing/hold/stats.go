package hold

import "maps"

// owned counts the open holds that a node owns. It follows each change, because a pass over a full table would hold
// up all callers.
type owned struct {
	counters     map[uint64]int // with slots in use, by limit
	slots        map[uint64]int // in use, by limit
	reservations int            // with tokens
}

// countSlot changes the number of slots in use at r's counter by 1 or -1, and keeps the statistics up to date.
func (n *Node) countSlot(r *hold, by int) {
	c, existed := n.slots[r.id.Hi]
	if !existed && len(r.parts) > 0 {
		c.limit = r.parts[0].Counter.Limit
	}
	c.inUse += by
	if c.inUse > 0 {
		n.slots[r.id.Hi] = c
	} else {
		delete(n.slots, r.id.Hi)
	}
	if !n.reportsCounter(r.id.Hi, c) {
		return
	}
	addTo(n.owned.slots, c.limit, by)
	if !existed || c.inUse == 0 {
		addTo(n.owned.counters, c.limit, by)
	}
}

func (n *Node) reportsCounter(hi uint64, c slotCount) bool { return c.limit != 0 && n.owns(ID{Hi: hi}) }

func (n *Node) countReservation(r *hold, by int) {
	if r.withTokens && n.owns(r.id) {
		n.owned.reservations += by
	}
}

// recountOwned rebuilds the statistics of the slot counters and reservations that this node owns, after a change of the view.
func (n *Node) recountOwned() {
	n.owned = owned{counters: map[uint64]int{}, slots: map[uint64]int{}}
	for hi, c := range n.slots {
		if n.reportsCounter(hi, c) {
			n.owned.counters[c.limit]++
			n.owned.slots[c.limit] += c.inUse
		}
	}
	for _, r := range n.expiries {
		n.countReservation(r, 1)
	}
}

// CountersByLimit returns, for each limit ID, how many of the counters that this node owns have slots in use.
func (n *Node) CountersByLimit() map[uint64]int { return maps.Clone(n.owned.counters) }

// OwnedSlots returns how many slots of a limit are in use at the counters that this node owns.
func (n *Node) OwnedSlots(limitID uint64) int { return n.owned.slots[limitID] }

// OwnsCapacity reports whether this node owns the key Capacity(limitID). One node of a pool does, for any limit.
func (n *Node) OwnsCapacity(limitID uint64) bool { return n.owns(ID(Capacity(limitID))) }

// Counters calls f with the ID of the limit, once for each counter that this node owns and that has slots in use.
func (n *Node) Counters(f func(limit uint64)) {
	for id, counters := range n.owned.counters {
		for range counters {
			f(id)
		}
	}
}

// Reservations returns the number of open holds with tokens that this node owns, and how many have expired here.
func (n *Node) Reservations() (open int, expired uint64) { return n.owned.reservations, n.expiredHolds }
