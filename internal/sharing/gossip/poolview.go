package gossip

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// PoolView returns the view of the pool for the other protocols. It is the same pointer until the pool
// changes.
func (n *Node) PoolView() *pool.View {
	if n.poolView != nil {
		return n.poolView
	}
	// If all nodes are leaving, they keep their counters: there is nowhere to hand them over to.
	allLeave := n.otherOwners == 0 && (n.leaving || !n.mayOwn())
	v := &pool.View{
		Self: pool.Member{
			Name: n.name, Zone: n.zone, Incarnation: n.incarnation, Guest: n.guest, Reachable: true,
			Owns: n.mayOwn() && (!n.leaving || allLeave),
		},
		SeedTag: n.seed.tag(), Expected: n.expected, Minority: n.maybeMinority || n.cutOff || n.volumes.missing,
	}
	if n.volumes.missing {
		v.Awaited = max(0, n.volumes.enforcers-n.voters.expected)
	}
	for _, p := range n.peers {
		if p != nil {
			v.Peers = append(v.Peers, pool.Member{
				Name: p.Name, Number: p.number, Address: p.Address, Zone: p.Zone, Incarnation: p.incarnation, Guest: p.Guest,
				Owns: p.mayOwn() && (!p.isLeaving() || allLeave), Reachable: p.State != Unreachable, LostPlace: p.lostPlace,
			})
		}
	}
	n.poolView = v
	return v
}

// placeTime is how long an unreachable node keeps its place in the table of owners. Larger: a node that has started meanwhile waits
// longer for its hand-over. Smaller: keys may move again before the backups have taken over.
const placeTime = 5 * limit.Second

// endPlaces removes the nodes that stay unreachable from the table of owners. A node that starts later never meets them, so its
// table would differ from this one for good. An older peer keeps them in its table, so this node then does too.
func (n *Node) endPlaces(now limit.Instant) {
	isOlder := func(p *peer) bool { return p != nil && p.Older && p.State != Unreachable && !p.Guest }
	for _, p := range n.peers {
		if p == nil || p.State != Unreachable || p.lostPlace {
			continue
		}
		if now.Sub(p.unreachableAt) >= placeTime && !n.maybeMinority && !slices.ContainsFunc(n.peers, isOlder) {
			p.lostPlace = true
			n.poolView = nil
		}
	}
}

// Life returns the node's incarnation, which its frames carry.
func (n *Node) Life() uint64 { return n.incarnation }
