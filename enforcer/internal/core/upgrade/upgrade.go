// Package upgrade decides when a pool may keep usage records. While a node of an earlier release is in the pool, no limit
// has any. Only bans stay records then, which the other nodes share among themselves.
package upgrade

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

const (
	// cutOverDelay is how long after the last node of an earlier release the pool begins to record. It must be
	// above the time in which all nodes notice, and above the 2 s that record.Node.Raise looks back.
	cutOverDelay = 2500 * limit.Millisecond

	// missingOldTime is how long an unreachable node of an earlier release delays that. Smaller: its usage may
	// count twice when it returns.
	missingOldTime = 10 * limit.Minute
)

// Progress is the progress of a pool with nodes of earlier releases.
type Progress struct {
	Mixed     bool
	old       []limit.NodeID // the nodes of earlier releases that are in the view
	reachable bool           // one of them
	reachedAt limit.Instant  // when one was last reachable
	cutOverAt limit.Instant
	preparing bool   // the cut-over is near, so long limits report every token to their owners
	Changes   uint64 // of the limits with records

	QuietUntil limit.Instant // until then, late messages of package gossip about limits with records are ignored
}

// See notes the releases in a new view.
func (u *Progress) See(now limit.Instant, v *pool.View) {
	if u.reachable {
		u.reachedAt = now
	}
	known := u.old
	u.old, u.reachable = nil, false
	for _, p := range v.Peers {
		if p.Revision < record.Revision && (p.Reachable || slices.Contains(known, p.Name)) { // else its release is unknown
			u.old, u.reachable = append(u.old, p.Name), u.reachable || p.Reachable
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

// StaysMixed reports whether the pool has to count as the earlier release does.
func (u *Progress) StaysMixed(now limit.Instant) bool {
	return u.reachable || u.Mixed && now < u.cutOverAt
}

// Prepare reports whether the cut-over is near, and whether that has changed since the last call.
func (u *Progress) Prepare(now limit.Instant) (near, changed bool) {
	near = u.Mixed && u.cutOverAt.Sub(now) <= cutOverDelay
	changed, u.preparing = near != u.preparing, near
	return near, changed
}

// IgnoreLateGossip sets QuietUntil, after some limits have got records.
func (u *Progress) IgnoreLateGossip(now limit.Instant) { u.QuietUntil = now.Add(cutOverDelay) }

// FollowPeer notes that a peer sends records, and reports whether this node should begin to record at once. It does not
// while it still reaches an earlier release.
func (u *Progress) FollowPeer(now limit.Instant, hasBans bool) (begins bool) {
	if !u.Mixed || u.reachable {
		return false
	}
	if hasBans { // the peer may only be sharing bans, so the pool needs its usual time
		u.cutOverAt = min(u.cutOverAt, now.Add(cutOverDelay))
	}
	return !hasBans
}

// ViewOfRecords returns the nodes that share records. In a mixed pool, records stay at their writers unless a limit has a ban.
func (u *Progress) ViewOfRecords(v *pool.View, hasBans bool) *pool.View {
	if !u.Mixed {
		return v
	}
	peers := slices.DeleteFunc(slices.Clone(v.Peers), func(m pool.Member) bool { return m.Revision < record.Revision })
	if !hasBans || len(peers) == 0 {
		return pool.Alone()
	}
	return &pool.View{Self: v.Self, Peers: peers, SeedTag: v.SeedTag, Expected: v.Expected - len(v.Peers) + len(peers), Minority: v.Minority}
}
