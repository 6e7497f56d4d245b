package gossip

import (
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
			Name: n.name, Zone: n.zone, Incarnation: n.incarnation, Revision: NewestRevision(), Guest: n.guest, Reachable: true,
			Owns: n.mayOwn() && (!n.leaving || allLeave),
		},
		SeedTag: n.seed.tag(), Expected: n.expected, Minority: n.maybeMinority || n.cutOff || n.volumes.missing,
	}
	for _, p := range n.peers {
		if p != nil {
			v.Peers = append(v.Peers, pool.Member{
				Name: p.Name, Number: p.number, Address: p.Address, Zone: p.Zone, Incarnation: p.incarnation, Revision: p.Revision, Guest: p.Guest,
				Owns: n.peerMayOwn(p) && (!p.isLeaving() || allLeave), Reachable: p.State != Unreachable,
			})
		}
	}
	n.poolView = v
	return v
}

// Standing is this node's view of the pool, for programs that drive package lease themselves.
type Standing struct {
	Nodes []NodeStanding // the others, by number

	// Keeps means that this node can own counters. It has joined, and it is not leaving unless
	// it is the last node.
	Keeps bool

	// Holding means that this node may be in a minority partition: at most half of the pool is
	// reachable.
	Holding bool

	Zone     string // of this node; empty if unknown
	Expected int    // nodes that the pool should have
	SeedTag  uint32 // identifies the seed that keys are hashed with
}

// NodeStanding is this node's view of another.
type NodeStanding struct {
	Name      limit.NodeID
	Number    int32 // new after each start of the node
	Address   string
	Zone      string // empty if unknown
	Life      uint64 // the node's incarnation, as in its frames; 0 before the first frame
	Keeps     bool   // as in Standing
	Reachable bool
}

// Standing returns the view of the pool. It returns false if that has not changed since version,
// and updates version. The zero version is older than any.
func (n *Node) Standing(version *uint32) (s Standing, changed bool) {
	if *version == n.epoch {
		return s, false
	}
	*version = n.epoch
	v := n.PoolView()
	s = Standing{Keeps: v.Self.Owns, Holding: v.Minority, Zone: v.Self.Zone, Expected: v.Expected, SeedTag: v.SeedTag}
	for _, p := range v.Peers {
		s.Nodes = append(s.Nodes, NodeStanding{
			Name: p.Name, Number: p.Number, Address: p.Address, Zone: p.Zone, Life: p.Incarnation, Keeps: p.Owns, Reachable: p.Reachable,
		})
	}
	return s, true
}

// Life returns the node's incarnation, which its frames carry.
func (n *Node) Life() uint64 { return n.incarnation }
