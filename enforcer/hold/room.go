package hold

import (
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/room"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file decides which holds have room, see package room.

// partsPerHold is the number of parts that take as much memory as the rest of a hold.
const partsPerHold = 8

// weightOf returns the memory of a hold, in holds without parts.
func weightOf(parts []Part, terms Terms) int { return 1 + (len(parts)+terms.marks())/partsPerHold }

// roomOf returns the part of the table that a hold uses: that of its first limit.
func (n *Node) roomOf(parts []Part, terms Terms) *room.Limit {
	if len(parts) == 0 {
		return n.room.Of(terms.Limit, 0)
	}
	return n.room.Of(parts[0].Counter.Limit, parts[0].Counter.Variant)
}

// occupy counts a record that is being opened.
func (n *Node) occupy(r *record) {
	r.withTokens = r.awaitsSettlement()
	n.countReservation(r, 1)
	r.room, r.weight = n.roomOf(r.parts, r.terms), uint8(weightOf(r.parts, r.terms))
	r.room.Add(int(r.weight))
	n.occupied += int(r.weight)
}

// vacate undoes occupy.
func (n *Node) vacate(r *record) {
	n.countReservation(r, -1)
	r.room.Add(-int(r.weight))
	n.occupied -= int(r.weight)
}

// mayGrant reports whether there is room for a new hold. Otherwise it counts a refusal.
func (n *Node) mayGrant(now limit.Instant, a *Ask) bool {
	part, ok := n.makeRoom(now, a.Hold, a.Parts, a.Terms, n.maxHolds)
	if !ok {
		part.NoteRefused(now)
	}
	return ok
}

// mayKeep reports whether there is room for a hold that another node has granted. Otherwise it counts a loss. Such holds get
// more room than new ones, because the tables of two nodes are not equally full.
func (n *Node) mayKeep(now limit.Instant, r *record) bool {
	part, ok := n.makeRoom(now, r.id, r.parts, r.terms, n.maxHolds+n.maxHolds/2)
	if !ok {
		part.NoteLost(now)
	}
	return ok
}

// makeRoom reports whether a table of a nominal size admits a hold. A full one first removes holds of deleted limits.
func (n *Node) makeRoom(now limit.Instant, id ID, parts []Part, terms Terms, size int) (part *room.Limit, ok bool) {
	if n.occupied < n.maxHolds {
		return nil, true
	}
	for range 1 + weightOf(parts, terms) {
		slots := room.Slots{Len: len(n.expiries), Key: limit.Key{Lo: id.Hi ^ id.Lo}, Limit: func(i int) *room.Limit { return n.expiries[i].room }}
		i := n.room.Deleted(now, &slots)
		if i < 0 {
			break
		}
		n.remove(n.expiries[i])
	}
	part = n.roomOf(parts, terms)
	return part, n.room.Admits(now, part, n.occupied, size)
}
