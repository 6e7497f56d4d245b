package hold

import (
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/room"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file decides which holds have room, see package room.

// partsPerHold is the number of parts that take as much memory as the rest of a hold.
const partsPerHold = 8

// ofLimit is the low half of the key in a Part from OfLimit.
const ofLimit = 2

// OfLimit returns the only Part of a reservation that has charged nothing. Its hold then takes the room of this limit. Like
// StaysCharged it names no counter, so an owner of an earlier release ignores it.
func OfLimit(id uint64) Part {
	return Part{Counter: estimate.ID{Key: limit.Key{Hi: id, Lo: ofLimit}}}
}

// isOfLimit reports whether a Part comes from OfLimit.
func (p Part) isOfLimit() bool { return p == OfLimit(p.Counter.Key.Hi) }

// roomOf returns the part of the table that a hold uses: that of its first limit.
func (n *Node) roomOf(parts []Part) *room.Limit {
	switch {
	case len(parts) == 0:
		return n.room.Of(0, 0)
	case parts[0].isOfLimit():
		return n.room.Of(parts[0].Counter.Key.Hi, 0)
	}
	return n.room.Of(parts[0].Counter.Limit, parts[0].Counter.Variant)
}

// occupy counts a record that is being opened.
func (n *Node) occupy(r *record) {
	r.withTokens = r.awaitsSettlement()
	n.countReservation(r, 1)
	r.room, r.weight = n.roomOf(r.parts), uint8(1+len(r.parts)/partsPerHold)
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
	part, ok := n.makeRoom(now, a.Hold, a.Parts, n.maxHolds)
	if !ok {
		part.NoteRefused(now)
	}
	return ok
}

// mayKeep reports whether there is room for a hold that another node has granted. Otherwise it counts a loss. Such holds get
// more room than new ones, because the tables of two nodes are not equally full.
func (n *Node) mayKeep(now limit.Instant, r *record) bool {
	part, ok := n.makeRoom(now, r.id, r.parts, n.maxHolds+n.maxHolds/2)
	if !ok {
		part.NoteLost(now)
	}
	return ok
}

// makeRoom reports whether a table of a nominal size admits a hold. A full one first removes holds of deleted limits.
func (n *Node) makeRoom(now limit.Instant, id ID, parts []Part, size int) (part *room.Limit, ok bool) {
	if n.occupied < n.maxHolds {
		return nil, true
	}
	for range 2 + len(parts)/partsPerHold {
		slots := room.Slots{Len: len(n.expiries), Key: limit.Key{Lo: id.Hi ^ id.Lo}, Limit: func(i int) *room.Limit { return n.expiries[i].room }}
		i := n.room.Deleted(now, &slots)
		if i < 0 {
			break
		}
		n.remove(n.expiries[i])
	}
	part = n.roomOf(parts)
	return part, n.room.Admits(now, part, n.occupied, size)
}
