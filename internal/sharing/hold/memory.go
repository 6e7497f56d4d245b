package hold

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// This file decides which holds have room, see package memquota.

// partsPerHold is the number of parts that take as much memory as the rest of a hold.
const partsPerHold = 8

// weightOf returns how much a hold counts toward the memory limit, Options.MaxHolds. A small hold counts as 1, and one that
// charges many counters as more.
func weightOf(parts []Part, terms Terms) int { return 1 + (len(parts)+terms.marks())/partsPerHold }

// memoryOf returns the memory quota that a hold counts toward: that of its first part's limit, or without parts that of
// terms.Limit.
func (n *Node) memoryOf(parts []Part, terms Terms) *memquota.Limit {
	if len(parts) == 0 {
		return n.memory.Of(terms.Limit, 0)
	}
	return n.memory.Of(parts[0].Counter.Limit, parts[0].Counter.Variant)
}

// occupy adds a hold that is being opened to the memory in use, and to the statistics of open reservations.
func (n *Node) occupy(r *hold) {
	r.withTokens = r.awaitsSettlement()
	n.countReservation(r, 1)
	r.memory = n.memoryOf(r.parts, r.terms)
	r.weight = uint8(weightOf(r.parts, r.terms))
	r.memory.Add(int(r.weight))
	n.occupied += int(r.weight)
}

// vacate subtracts an open hold from the memory in use and from the statistics, when the hold ends, changes or is removed.
func (n *Node) vacate(r *hold) {
	n.countReservation(r, -1)
	r.memory.Add(-int(r.weight))
	n.occupied -= int(r.weight)
}

// mayGrant reports whether the memory quotas allow the hold that an Ask would create. If not, it counts a refusal for the hold's
// limit.
func (n *Node) mayGrant(now limit.Instant, a *Ask) bool {
	part, ok := n.makeRoom(now, a.Hold, a.Parts, a.Terms, n.maxHolds)
	if !ok {
		part.NoteRefused(now)
	}
	return ok
}

// mayKeep reports whether there is room for a hold that another node has granted. Otherwise it counts a loss. Such holds get
// more room than new ones, because the tables of two nodes are not equally full.
func (n *Node) mayKeep(now limit.Instant, r *hold) bool {
	part, ok := n.makeRoom(now, r.id, r.parts, r.terms, n.maxHolds+n.maxHolds/2)
	if !ok {
		part.NoteLost(now)
	}
	return ok
}

// makeRoom reports whether the memory quotas allow another hold in a table meant for size holds. If the table is full, it
// first removes some holds of deleted limits. It also returns the quota of the hold's limit, on which the caller counts a
// refusal, or nil while the table is not full.
func (n *Node) makeRoom(now limit.Instant, id ID, parts []Part, terms Terms, size int) (part *memquota.Limit, ok bool) {
	if n.occupied < n.maxHolds {
		return nil, true
	}
	for range 1 + weightOf(parts, terms) {
		slots := memquota.Slots{Len: len(n.expiries), Key: limit.Key{Lo: id.Hi ^ id.Lo}, Limit: func(i int) *memquota.Limit { return n.expiries[i].memory }}
		i := n.memory.Deleted(now, &slots)
		if i < 0 {
			break
		}
		n.remove(n.expiries[i])
	}
	part = n.memoryOf(parts, terms)
	return part, n.memory.Admits(now, part, n.occupied, size)
}
