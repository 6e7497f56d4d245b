// Package pool has what all protocols between enforcers have in common: the view of the pool, the
// interface by which the engine drives a protocol, and the packing of messages into frames.
package pool

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// Self is the number of this node.
const Self = 0

// Member is one node of the pool.
type Member struct {
	Name        limit.NodeID
	Number      int32  // Self, or above 0 for a peer; a restarted peer gets another one
	Address     string // for Outbox.Send and Receive; empty for this node
	Zone        string // empty if unknown
	Incarnation uint64 // as in the node's frames; 0 before its first frame
	Guest       bool
	Owns        bool // it can own counters: it has joined and is not leaving; for guests, see gossip.Options.Guest
	Reachable   bool
	LostPlace   bool // it has been unreachable for so long that the Table leaves it out
}

// View is the pool as one node sees it. Package gossip makes a new one for each change, and all
// protocols share it. Don't change it. Its methods are not safe for concurrent use, but their results are.
type View struct {
	Self     Member
	Peers    []Member // ordered by number
	SeedTag  uint32   // identifies the seed of the key hashes; all counters reset when it changes
	Expected int      // nodes that the pool should have, this one included

	// Minority means that this node may be in a minority partition: it reaches at most half of the enforcers.
	// It is also set while the pool waits for volumes.
	Minority bool

	// Awaited is the number of enforcers whose volumes this node waits for, and that Expected lacks.
	Awaited int

	table     *ring.Table
	ring      *ring.Ring
	byAddress map[string]*Member
}

// Sharers returns the number of nodes that divide a limit while they lack its owner. It includes the awaited enforcers, because
// they may be running before discovery lists them.
func (v *View) Sharers() limit.Amount { return limit.Amount(max(1, v.Expected+v.Awaited)) }

// Table returns the owners and backups of counters and holds that need exactly one owner. An unreachable
// node keeps its place, and the backups own its keys, until it is back or has LostPlace. The first call takes milliseconds.
func (v *View) Table() *ring.Table {
	if v.table == nil {
		v.table = ring.NewTable(v.tableMembers())
	}
	return v.table
}

func (v *View) tableMembers() (members []ring.Member) {
	for m := range v.owners {
		members = append(members, ring.Member{Name: m.Name, Number: m.Number, Zone: m.Zone, Down: !m.Reachable})
	}
	return members
}

// Inherit makes a new view use the Table and Ring of the previous one, if the owners are the same. So a guest that joins
// or leaves delays no request, and protocols see by the pointer that no key has moved.
func (v *View) Inherit(previous *View) {
	if slices.Equal(v.tableMembers(), previous.tableMembers()) {
		v.table, v.ring = cmp.Or(v.table, previous.table), cmp.Or(v.ring, previous.ring)
	}
}

// Digest identifies the Table. Nodes with the same digest agree on all owners and backups.
func (v *View) Digest() (sum uint64) {
	for m := range v.owners {
		sum += ring.Hash(limit.NodeID(fmt.Sprint(m.Name, "/", m.Zone, "/", m.Reachable)))
	}
	return sum
}

// ReachesMoreThan reports whether this node reaches an enforcer that it did not reach in an old view.
func (v *View) ReachesMoreThan(old *View) bool {
	return slices.ContainsFunc(v.Peers, func(m Member) bool {
		before := old.Peer(m.Number)
		return m.Reachable && !m.Guest && (before == nil || !before.Reachable)
	})
}

// Ring returns the owners of capacities and tallies. It has only reachable nodes.
func (v *View) Ring() ring.Ring {
	if v.ring == nil {
		var nodes []ring.Node
		for m := range v.owners {
			if m.Reachable {
				nodes = append(nodes, ring.Node{Name: m.Name, Number: m.Number})
			}
		}
		owners := ring.New(nodes)
		v.ring = &owners
	}
	return *v.ring
}

// owners yields the nodes that can own counters.
func (v *View) owners(yield func(*Member) bool) {
	if v.Self.Owns && !yield(&v.Self) {
		return
	}
	for i := range v.Peers {
		if p := &v.Peers[i]; p.Owns && !p.LostPlace && !yield(p) {
			return
		}
	}
}

// Peer returns the peer with a number, or nil.
func (v *View) Peer(number int32) *Member {
	i, found := slices.BinarySearchFunc(v.Peers, number, func(m Member, n int32) int { return cmp.Compare(m.Number, n) })
	if !found {
		return nil
	}
	return &v.Peers[i]
}

// Sender returns the peer at an address, or nil.
func (v *View) Sender(address string) *Member {
	if v.byAddress == nil {
		v.byAddress = make(map[string]*Member, len(v.Peers))
		for i := range v.Peers {
			v.byAddress[v.Peers[i].Address] = &v.Peers[i]
		}
	}
	return v.byAddress[address]
}

// Alone returns the view of a node without peers.
func Alone() *View { return &View{Self: Member{Owns: true, Reachable: true}, Expected: 1} }
