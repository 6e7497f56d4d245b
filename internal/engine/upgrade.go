package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file decides when a pool may keep usage records. While a node of an earlier release is in the pool, no limit
// has any. Only bans stay records then, which the other nodes share among themselves.

const (
	// cutOverDelay is how long the pool waits, after the last node of an earlier release has left, before it begins to use
	// records. It must be longer than all nodes take to notice that, and longer than the 2 s that record.Node.Raise looks back.
	cutOverDelay = 2500 * limit.Millisecond

	// missingOldTime is how long the pool waits for an unreachable node of an earlier release before it begins to record.
	// Smaller: that node's usage may count twice when it returns.
	missingOldTime = 10 * limit.Minute
)

// upgradeProgress tracks the nodes of releases without usage records. While a pool has such nodes, it is mixed, and counts
// without records. The cut-over is the time at which it begins to use them.
type upgradeProgress struct {
	mixed     bool
	old       []limit.NodeID // the nodes of earlier releases that are in the view
	reachable bool           // at least one node in old is reachable
	reachedAt limit.Instant  // when one was last reachable
	cutOverAt limit.Instant
	preparing bool   // the cut-over is near, so long limits report every token to their owners
	changes   uint64 // how many times limits have begun to use records

	quietUntil limit.Instant // until then, late messages of package gossip about limits with records are ignored
}

// see finds the nodes in a new view whose release has no usage records, and sets the time at which the pool may begin to use
// records.
func (u *upgradeProgress) see(now limit.Instant, v *pool.View) {
	if u.reachable {
		u.reachedAt = now
	}
	known := u.old
	u.old = nil
	u.reachable = false
	for _, p := range v.Peers {
		if p.Revision < record.Revision && (p.Reachable || slices.Contains(known, p.Name)) { // else its release is unknown
			u.old = append(u.old, p.Name)
			u.reachable = u.reachable || p.Reachable
		}
	}
	switch {
	case u.reachable || v.Minority:
		u.cutOverAt = limit.Never
	case len(u.old) > 0:
		u.cutOverAt = u.reachedAt.Add(missingOldTime)
	default:
		u.cutOverAt = min(u.cutOverAt, now.Add(cutOverDelay))
	}
}

// staysMixed reports whether the pool must go on counting without records: a node of a release without them is reachable, or
// the time to switch to records has not come yet.
func (u *upgradeProgress) staysMixed(now limit.Instant) bool {
	awaitsCutOver := u.mixed && now < u.cutOverAt
	return u.reachable || awaitsCutOver
}

// prepare reports whether a mixed pool is about to switch to records, and whether that answer has changed since the last call.
func (u *upgradeProgress) prepare(now limit.Instant) (near, changed bool) {
	near = u.mixed && u.cutOverAt.Sub(now) <= cutOverDelay
	changed = near != u.preparing
	u.preparing = near
	return near, changed
}

// ignoreLateGossip makes the node briefly ignore gossip about limits that have just got records. Their usage has moved to the
// records, so late messages about the old counters are outdated.
func (u *upgradeProgress) ignoreLateGossip(now limit.Instant) { u.quietUntil = now.Add(cutOverDelay) }

// followPeer handles a peer that sends records to a node in a mixed pool, and reports whether to start recording at once. If
// hasBans is set, the peer may only be sharing bans, so followPeer schedules the switch after the usual delay, and returns
// false. It does nothing while a node of a release without records is reachable.
func (u *upgradeProgress) followPeer(now limit.Instant, hasBans bool) (begins bool) {
	if !u.mixed || u.reachable {
		return false
	}
	if hasBans { // the peer may only be sharing bans, so the pool needs its usual time
		u.cutOverAt = min(u.cutOverAt, now.Add(cutOverDelay))
	}
	return !hasBans
}

// viewOfRecords returns the view to pass to package record, normally v. In a mixed pool, the view has no peers, so records are
// not shared. But if a limit has a ban, the view keeps the peers that understand records, so that bans reach them.
func (u *upgradeProgress) viewOfRecords(v *pool.View, hasBans bool) *pool.View {
	if !u.mixed {
		return v
	}
	peers := slices.DeleteFunc(slices.Clone(v.Peers), func(m pool.Member) bool { return m.Revision < record.Revision })
	if !hasBans || len(peers) == 0 {
		return pool.Alone()
	}
	return &pool.View{Self: v.Self, Peers: peers, SeedTag: v.SeedTag, Expected: v.Expected - len(v.Peers) + len(peers), Minority: v.Minority}
}
