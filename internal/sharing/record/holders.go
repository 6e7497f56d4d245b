package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// holders says whose grants still count. It is immutable.
//
//	a holder is    if                                              its grants
//	reachable      it is in the view, and answers                  count until a recall
//	missing        it has vanished without sending all its usage   count
//	gone           it has left in order, or see forgetMissing      no longer count
type holders struct {
	reachable, missing []uint64 // writers

	// knowsAll means that this node has seen the pool complete, or has waited long enough for the rest of it, and has watched it
	// ever since. Without knowsAll, any unknown process counts as missing.
	knowsAll bool
}

func (b *holders) isReachable(writer uint64) bool { return slices.Contains(b.reachable, writer) }

func (b *holders) isMissing(writer uint64) bool {
	return !b.isReachable(writer) && (!b.knowsAll || slices.Contains(b.missing, writer))
}

func (b *holders) anyMissing() bool { return !b.knowsAll || len(b.missing) > 0 }

// MissesHolders reports whether this node still waits for an enforcer that is out of reach, and may have usage that it has not
// sent. See forgetMissing for the end of that wait.
func (n *Node) MissesHolders() bool { return n.view.Load().holders.anyMissing() }

// mayRun reports whether a process may still have an allowance, or usage that it has not sent.
func (b *holders) mayRun(writer uint64) bool { return b.isReachable(writer) || b.isMissing(writer) }

// mayGetAllowances reports whether a peer can get allowances. Guests come and go too often for that.
func (p *peer) mayGetAllowances() bool { return p.Owns && !p.Guest }

// sharersOf returns among how many enforcers the allowances of a counter are divided, or 0 if a view allows none.
func sharersOf(v *pool.View) int {
	sharers := 1
	for _, m := range v.Peers {
		if m.Reachable && m.Owns && !m.Guest {
			sharers++
		}
	}
	if sharers == 1 || v.Minority || v.Self.Guest || !v.Self.Owns {
		return 0
	}
	return sharers
}

// nextHolders returns the holders of a new view, whose peers the node already has.
func (n *Node) nextHolders(now limit.Instant, old *holders, oldPeers []*peer) holders {
	next := holders{knowsAll: old.knowsAll && len(old.reachable) > 0 && !n.pool.Minority} // alone, it has seen nothing of the pool
	for _, p := range n.peers {
		if !p.Guest {
			next.reachable = append(next.reachable, p.writer)
		}
	}
	next.missing = slices.DeleteFunc(slices.Clone(old.missing), next.isReachable)
	if len(next.missing) == 0 {
		n.awaitedOwners = 0
	}
	for _, writer := range old.reachable {
		if !next.isReachable(writer) && !slices.Contains(n.drained, writer) {
			next.missing = append(next.missing, writer)
			n.vanishedAt = now
			if wasOwner := func(p *peer) bool { return p.writer == writer && p.Owns }; slices.ContainsFunc(oldPeers, wasOwner) {
				n.awaitedOwners = max(n.awaitedOwners, countOwners(oldPeers))
			}
		}
	}
	n.drained = slices.DeleteFunc(n.drained, func(writer uint64) bool {
		return !slices.ContainsFunc(n.peers, func(p *peer) bool { return p.writer == writer && !p.Owns })
	})
	if len(next.missing) > maxMissing {
		next.missing = nil
		next.knowsAll = false
	}
	return next
}

// noteSynced notes that a peer has answered Sync. If it is leaving, it has then given up its allowances, and sent their usage.
func (n *Node) noteSynced(p *peer) {
	if !p.Owns && !slices.Contains(n.drained, p.writer) {
		n.drained = append(n.drained, p.writer)
	}
}

// forgetMissing frees the grants of missing holders: soon if other enforcers have taken their places, and otherwise after
// replacementTime. It is not enough that discovery no longer lists them, because a pod that is only frozen soon fails its
// readiness probe.
//
// A holder that still runs has no allowance by then, because its view has changed or it was frozen. Only the usage that it could
// not send may be granted again.
func (n *Node) forgetMissing(now limit.Instant) {
	v := n.view.Load()
	if !v.holders.anyMissing() || !n.synced || v.minority {
		return
	}
	since := n.vanishedAt
	patience := orphanTime
	switch {
	case !n.reachesAllEnforcers(): // the others may have reached the holder while this node was away
		since = max(since, n.watchesSince)
		patience = replacementTime
	case countOwners(n.peers) < n.awaitedOwners:
		patience = replacementTime
	}
	if now.Sub(since) > patience {
		next := *v
		next.holders = holders{reachable: v.holders.reachable, knowsAll: true}
		n.view.Store(&next)
		n.awaitedOwners = 0
	}
}

func countOwners(peers []*peer) (count int) {
	for _, p := range peers {
		if p.mayGetAllowances() {
			count++
		}
	}
	return count
}

func (n *Node) reachesAllEnforcers() bool {
	isAway := func(m pool.Member) bool { return !m.Guest && !m.Reachable }
	return len(n.pool.Peers)+1 >= n.pool.Expected && !slices.ContainsFunc(n.pool.Peers, isAway)
}
