package lease

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

const self = pool.Self

// ownership is the state of a partition at this node. The package comment has a table of the
// states.
type ownership uint8

const (
	foreign ownership = iota // another node owns it, or none does
	awaited                  // this node takes it over, and waits for confirmations
	owned                    // this node decides about its keys
	leaving                  // this node hands its ledgers over to another node
)

// view is what a decision needs to know about the pool. It is immutable.
type view struct {
	epoch uint32 // differs from that of the previous view
	table *ring.Table
	owned *pool.Partitions

	// Requests read these copies, because the driver changes the fields of a peer.
	names     map[int32]limit.NodeID
	reachable map[int32]bool

	peers    map[int32]*peer
	sorted   []*peer      // by number, so that simulations are repeatable
	minority bool         // this node may be in a minority partition
	poolSize limit.Amount // expected number of nodes, at least 1
	sharers  limit.Amount // see pool.View.Sharers
}

// ownership returns this node's role for a partition of the keys. The node owns it, is waiting to take it over (awaited), is
// handing it over (leaving), or none of these (foreign).
func (n *Node) ownership(v *view, partition uint16) ownership {
	switch owner, _ := v.table.At(partition); {
	case v.owned.Has(partition):
		return owned
	case n.leaving.Has(partition):
		return leaving
	case owner == self && !v.minority:
		return awaited
	}
	return foreign
}

// owner returns the node to ask about a partition that this node does not own, and whether that
// node is unreachable.
func (v *view) owner(partition uint16) (owner int32, unreachable bool) {
	owner, _ = v.table.At(partition)
	if owner == self {
		return self, v.minority
	}
	p := v.peers[owner]
	return owner, v.minority || p == nil || p.silent.Load()
}

func (v *view) reaches(node int32) bool { return node == self || v.reachable[node] }

// peer is the state of the protocol with one other node.
type peer struct {
	pool.Member
	frame   writer   // the unfinished frame
	pending delivery // the ledgers in it

	seq     uint32       // of the last frame that was sent
	unacked []delivery   // the oldest first
	acks    []uint32     // acknowledgements to send
	backoff pool.Backoff // for frames with ledgers

	asks askQueue

	// While this node takes partitions over: the chunks of them that the peer has confirmed.
	confirmed   []bool
	unconfirmed int // number of missing chunks; 0 if the peer is unreachable
	nextClaim   limit.Instant
	progressed  bool // it has confirmed a chunk since the last Claims

	// While the peer takes partitions over.
	claimEpoch uint32        // of its latest Claim
	confirmAt  limit.Instant // earliest time for a Confirm

	silent       atomic.Bool   // it does not answer Asks
	waitingSince limit.Instant // time of the oldest unanswered Ask, or 0
	neededAt     limit.Instant // when a holder last waited for its answer, or wanted to ask it
	nextProbe    limit.Instant // when to ask a silent peer again
}

// SetView replaces the view of the pool, and starts to take over and to hand over partitions. If the hash seed has changed,
// it forgets all counters.
func (n *Node) SetView(now limit.Instant, v *pool.View) {
	n.watchFreezes(now)
	old := n.view.Load()
	next := &view{
		owned: new(pool.Partitions), names: map[int32]limit.NodeID{self: n.name}, reachable: map[int32]bool{}, peers: map[int32]*peer{},
		epoch: old.epoch + 1, table: v.Table(), minority: v.Minority, poolSize: limit.Amount(max(1, v.Expected)), sharers: v.Sharers(),
	}
	for _, p := range old.sorted {
		if v.Peer(p.Number) == nil {
			n.frameNumbers.Keep(p.Address, p.seq)
		}
	}
	clear(n.byAddr)
	for _, p := range v.Peers {
		known := old.peers[p.Number]
		if known == nil {
			known = &peer{seq: n.frameNumbers.Resume(p.Address)}
		}
		if p.Reachable && !known.Reachable { // it may have missed Asks, but it is back
			known.waitingSince = 0
			known.silent.Store(false)
		}
		known.Member = p
		next.names[p.Number] = p.Name
		next.reachable[p.Number] = p.Reachable
		next.peers[p.Number] = known
		next.sorted = append(next.sorted, known)
		n.byAddr[p.Address] = known
	}
	// With another seed all nodes start from zero, so there is nothing to take over. The first
	// peers of a new node have counts, though.
	fromZero := v.SeedTag != n.seedTag && len(old.sorted) > 0
	if v.SeedTag != n.seedTag {
		n.seedTag = v.SeedTag
		n.forgetCounters()
	}
	n.startTakeover(now, next, n.assignPartitions(old, next, fromZero))
	n.view.Store(next)
	n.rescan = rescan{}
	n.sweeper.whole = shardCount
	n.finishTakeover(now)
	if len(next.sorted) > 0 {
		n.wakeDriver()
	}
}

// assignPartitions determines the state of each partition in the next view, and which ledgers to send because their owner or
// backup has changed. It returns the partitions to take over. If fromZero is set, a new hash seed has reset all counters, so
// this node owns its new partitions at once, without a takeover.
func (n *Node) assignPartitions(old, next *view, fromZero bool) (toAwait []uint16) {
	if next.table == old.table && !next.minority && !old.minority && len(n.handovers)+len(n.takeover.partitions) == 0 {
		next.owned = old.owned
		return nil
	}
	n.handovers = n.handovers[:0]
	if next.minority {
		n.leaving = pool.Partitions{}
		return nil
	}
	for i := range ring.Partitions {
		p := uint16(i)
		owner, backup := next.table.At(p)
		oldOwner, oldBackup := old.table.At(p)
		// This node has the only copies if the old owner is gone.
		inherited := oldOwner != self && oldBackup == self && !old.minority && !next.reaches(oldOwner)
		switch {
		case owner == self:
			if fromZero || old.owned.Has(p) {
				next.owned.Add(p)
			} else {
				toAwait = append(toAwait, p)
			}
			n.leaving.Remove(p)
			if oldOwner != self || oldBackup != backup {
				n.toRescan.Add(p)
			}
		case inherited || n.ownership(old, p) != foreign:
			n.leaving.Add(p)
			n.toRescan.Add(p)
			n.handovers = append(n.handovers, p)
		}
	}
	return toAwait
}
