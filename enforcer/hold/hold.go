package hold

import (
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/ring"
)

const self = pool.Self

// ID identifies a hold.
type ID limit.Key

// Slot returns the ID of a slot of a counter. Number is what the caller identifies the slot by.
func Slot(counter limit.Key, number uint64) ID { return ID{Hi: counter.Hi, Lo: number} }

func (id ID) partition() uint16 { return ring.Partition(limit.Key(id)) }

// Part is what a hold has charged to one counter.
type Part struct {
	Counter estimate.ID
	Tokens  limit.Amount
}

// Correction is a charge that the engine has to make because a hold has ended. Tokens are negative
// for a refund.
type Correction struct {
	Part

	// Cost is the real cost. It is 0 if the hold was cancelled or has expired.
	Cost limit.Amount
}

// Waiter is a caller that waits for the owner's answer.
type Waiter interface {
	// Wake says that Do should be called again. It must not block and must not call the Node.
	Wake()
}

// Outbox sends the frames of a Node.
type Outbox interface {
	// Send sends one frame to an address. Frames may get lost. Send must not block, and must
	// not keep the frame after it returns.
	Send(to string, frame []byte)
}

// ErrStranger means that a frame came from a node that is not in the pool, or from an earlier
// start of it. Such a frame has no effect.
var ErrStranger = fmt.Errorf("hold %w", pool.ErrStranger)

// Options configure a Node.
type Options struct {
	// Life is the incarnation: a number that differs for each start of the node.
	Life uint64

	// MaxHolds bounds the holds that the node remembers.
	MaxHolds int

	// KeepChanges lists changed holds, for TakeChanges.
	KeepChanges bool
}

// Node keeps holds together with the other nodes of a pool. It is not safe for concurrent use. Make
// one with New.
type Node struct {
	life     uint64
	maxHolds int
	seedTag  uint32
	header   []byte // of each frame

	table    *ring.Table
	minority bool
	peers    map[int32]*peer
	byAddr   map[string]*peer
	sorted   []*peer // by number, so that simulations are repeatable

	// Until stableAt, this node is a new owner of the partitions in fresh.
	stableAt limit.Instant
	fresh    [ring.Partitions / 64]uint64

	records   map[ID]*record
	slots     map[uint64]int // in use, by the first half of their IDs
	unsynced  []ID           // another node may need the latest revision
	endings   endings
	asks      asks
	idle      bool          // the last Tick returned idle
	lastAsk   limit.Instant // when an Ask began here, or arrived
	corrected []Correction

	capacities map[uint64]*fair.Rule  // by limit
	shares     map[uint64]*fair.Slots // the same

	keepsChanges bool
	changes      map[ID]struct{} // since the last TakeChanges
}

// peer is another node, and the unfinished frame for it.
type peer struct {
	pool.Member
	pool.Packer
}

// New returns a Node without peers.
func New(o Options) *Node {
	n := &Node{life: o.Life, maxHolds: o.MaxHolds, keepsChanges: o.KeepChanges, changes: map[ID]struct{}{}, table: pool.Alone().Table(), asks: newAsks()}
	n.forget()
	return n
}

// forget removes all holds.
func (n *Node) forget() {
	n.records, n.slots, n.unsynced, n.endings = map[ID]*record{}, map[uint64]int{}, nil, nil
	n.shares = map[uint64]*fair.Slots{}
	n.header = newHeader(n.life, n.seedTag)
}

// SetPool replaces the view of the pool. Name is that of this node.
func (n *Node) SetPool(now limit.Instant, name limit.NodeID, p lease.Pool) {
	n.SetView(now, p.View(name))
}

// SetView is SetPool for the view that all protocols of an engine share.
func (n *Node) SetView(now limit.Instant, v *pool.View) {
	if v.SeedTag != n.seedTag { // all counters start from zero, so no hold can be corrected
		n.seedTag = v.SeedTag
		n.forget()
	}
	table := v.Table()
	if len(v.Peers) == 0 && !v.Self.Owns {
		table = pool.Alone().Table()
	}
	old := n.peers
	n.peers, n.byAddr, n.sorted = map[int32]*peer{}, map[string]*peer{}, nil
	for _, p := range v.Peers {
		known := old[p.Number]
		if known == nil {
			known = &peer{}
		}
		known.Member = p
		n.peers[p.Number], n.byAddr[p.Address] = known, known
		n.sorted = append(n.sorted, known)
	}
	n.setTable(now, table, v.Minority)
	for _, r := range n.records {
		n.queue(r)
	}
	slices.SortFunc(n.unsynced, func(a, b ID) int { return compare(a, b) })
}

// setTable replaces the owners, and notes the partitions that are new to this node.
func (n *Node) setTable(now limit.Instant, next *ring.Table, minority bool) {
	if now >= n.stableAt {
		n.fresh = [len(n.fresh)]uint64{}
	}
	wasMinority := n.minority
	for i := range ring.Partitions {
		before, _ := n.table.At(uint16(i))
		if owner, _ := next.At(uint16(i)); owner == self && (before != self || wasMinority) {
			n.fresh[i/64] |= 1 << (i % 64)
		}
	}
	n.table, n.minority, n.stableAt = next, minority, now.Add(settleTime)
}

// decides reports whether this node is the owner of a hold, and has been for long enough.
func (n *Node) decides(now limit.Instant, id ID) bool {
	p := id.partition()
	return n.owns(id) && (now >= n.stableAt || n.fresh[p/64]>>(p%64)&1 == 0)
}

// owns reports whether this node is the owner of a hold.
func (n *Node) owns(id ID) bool { return n.owner(id) == self && !n.minority }

// TakeCorrections returns the corrections since its last call. Call it after each other method.
func (n *Node) TakeCorrections() []Correction {
	all := n.corrected
	n.corrected = nil
	return all
}

// Prompt reports whether callers may be waiting for frames that are on their way. The driver then
// handles each frame at once.
func (n *Node) Prompt(now limit.Instant) bool { return now.Sub(n.lastAsk) < promptTime }

// Len returns the number of holds that the node knows, including those that have ended.
func (n *Node) Len() int { return len(n.records) }

// Tick does all work that is due. It returns the time after which the driver must call it again.
func (n *Node) Tick(now limit.Instant, out Outbox) (next limit.Span) {
	n.expire(now)
	n.expireShares(now)
	n.Flush(now, out)
	n.idle = !n.busy()
	if n.idle {
		return idle
	}
	return interval
}

// busy reports whether there is something to send or to repeat.
func (n *Node) busy() bool { return len(n.unsynced)+len(n.asks.list) > 0 }

// NeedsTick reports whether the driver has to call Tick now, although the last Tick returned a
// longer time.
func (n *Node) NeedsTick() bool {
	needs := n.idle && n.busy()
	n.idle = n.idle && !needs
	return needs
}

// Flush sends the messages that callers wait for.
func (n *Node) Flush(now limit.Instant, out Outbox) {
	n.sendAsks(now, out)
	n.sync(now, out)
	for _, p := range n.sorted {
		p.Flush(p.Address, out)
	}
}
