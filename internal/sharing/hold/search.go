package hold

import (
	"maps"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// This file finds out whether a hold that its owner lacks exists elsewhere: a node may have granted it alone, and not
// have reached the owner since. A Claim asks for exactly that, so a search is a takeover of no partition.

// searches has the time at which the owner first got each Renew of an unknown hold, by the number of the Ask.
type searches map[uint64]limit.Instant

// search answers a Renew of a hold that the owner does not have. Another node may have granted the hold alone, so the owner
// asks all nodes to confirm that they have handed over their holds. The result is Waiting meanwhile, and Unknown once all
// have confirmed. It is Full, meaning "try again", if a node does not answer or may be missing from the view.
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

// mayMeetGuests reports whether guests may still be reconnecting, and bring holds that this node does not know. There is no
// list of guests, so after a network split or a restart of all enforcers, the node can only wait for them.
func (n *Node) mayMeetGuests(now limit.Instant) bool {
	return n.hadGuests && now.Sub(n.apartAt) < rejoinTime
}

// forgetSearches forgets the searches for missing holds that are so old that their askers have given up.
func (n *Node) forgetSearches(now limit.Instant) {
	maps.DeleteFunc(n.searches, func(_ uint64, began limit.Instant) bool { return now.Sub(began) > askTime })
}
