package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// The pools of a database have the same hash seed, so each accepts the signatures of the others. The ID of a
// reservation therefore names its pool, where release 0.3 expects random bits:
//
//	Hi: originMark (32 bits) | hash of the pool's name (16) | random (16), which select the owner
const originMark = 0x706f6f6c

// origin returns the 48-bit prefix that marks a reservation ID as made by this pool, or 0 without a database.
func (n *Node) origin() uint64 {
	s := n.stored.Load()
	if s == nil || s.Name == "" {
		return 0
	}
	return originMark<<16 | ring.Hash(limit.NodeID(s.Name))>>48
}

// MarkOrigin returns a reservation ID with this pool's mark in it, so that other pools on the same database can tell that the
// reservation is not theirs. Without a database, it returns id unchanged.
func (n *Node) MarkOrigin(id limit.Key) limit.Key {
	if origin := n.origin(); origin != 0 {
		id.Hi = origin<<16 | id.Hi&0xffff
	}
	return id
}

// IsForeign reports whether another pool made reservation id, and any of the tickets is for a limit that is not Global here.
func (n *Node) IsForeign(id limit.Key, tickets []Ticket) bool {
	origin := n.origin()
	own := n.own.Load()
	hasOtherMark := origin != 0 && id.Hi>>32 == originMark && id.Hi>>16 != origin
	isUnshared := func(t Ticket) bool { return own == nil || !own.limits[t.Rule().Limit] }
	return hasOtherMark && slices.ContainsFunc(tickets, isUnshared)
}
