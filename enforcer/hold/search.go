package hold

import (
	"maps"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file finds out whether a hold that its owner lacks exists elsewhere: a node may have granted it alone, and not
// have reached the owner since. A Claim asks for exactly that, so a search is a takeover of no partition.

// searches has the time at which the owner first got each Renew of an unknown hold, by the number of the Ask.
type searches map[uint64]limit.Instant

// search answers a Renew of a hold that the owner does not have. The result is Unknown when all nodes have confirmed
// since then that they keep no hold from the owner. It is Full while one of them does not answer, or may be missing.
func (n *Node) search(now limit.Instant, a *Ask) Result {
	began, known := n.searches[a.Number]
	if !known && len(n.searches) < maxAsks {
		began = now
		n.searches[a.Number] = now
	}
	t := &n.takeover
	switch {
	case n.mayMeetGuests(now):
		return Full
	case len(n.sorted) == 0, began != 0 && t.confirmedAt >= began:
		return Unknown
	case now.Sub(began) > searchTime, n.hasUnreachablePeer():
		return Full
	case t.partitions == nil && now.Sub(t.changedAt) >= searchGap:
		t.partitions = new(pool.Partitions)
		t.began = now
		n.claim(now)
	}
	return Waiting
}

// mayMeetGuests reports whether further guests may be about to find this node. No list names them, so after a split, or a
// restart of all enforcers, each one has to come by itself.
func (n *Node) mayMeetGuests(now limit.Instant) bool {
	return n.hadGuests && now.Sub(n.apartAt) < rejoinTime
}

// forgetSearches removes the searches whose Asks have ended.
func (n *Node) forgetSearches(now limit.Instant) {
	maps.DeleteFunc(n.searches, func(_ uint64, began limit.Instant) bool { return now.Sub(began) > askTime })
}
