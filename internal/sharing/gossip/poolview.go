package gossip

import (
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
				Owns: p.mayOwn() && (!p.isLeaving() || allLeave), Reachable: p.State != Unreachable,
			})
		}
	}
	n.poolView = v
	return v
}

// Life returns the node's incarnation, which its frames carry.
func (n *Node) Life() uint64 { return n.incarnation }
