package lease

import (
	"fmt"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// ErrStranger means that a frame came from a node that is not in the pool, or from an earlier
// start of it. Such a frame has no effect.
var ErrStranger = fmt.Errorf("lease %w", pool.ErrStranger)

// Outbox sends the frames of a Node.
type Outbox interface {
	// Send sends one frame to an address. Frames may get lost. Send must not block, and must
	// not keep the frame after it returns.
	Send(to string, frame []byte)
}

// Options configure a Node.
type Options struct {
	// Name identifies the node in the pool; required.
	Name limit.NodeID

	// Life is the incarnation: a number that differs for each start of the node; required.
	Life uint64

	// Params returns the parameters of a limit's variant, or nil if this node does not know
	// them; required. Only Receive and Tick call it.
	Params func(now limit.Instant, id uint64, variant uint16) *decide.Params

	// Rule returns how Records counts a variant of a limit (its own rate, or an override), or nil if that variant has no
	// usage records. Rule and Records are optional. Only the driver's methods call Rule.
	Rule    func(id uint64, variant uint16) *record.Rule
	Records *record.Node

	// KeepsDebt reports whether the cost of finished work may overdraw a counter, by a bounded amount that refill repays. A
	// bucket that all clients share needs this, because its queue keeps it empty. KeepsDebt is optional, and must be safe
	// for concurrent use.
	KeepsDebt func(estimate.ID) bool

	// MaxKeys bounds the ledgers, and separately the leases, that the node remembers. The
	// minimum is 64.
	MaxKeys int

	// Room divides MaxKeys among namespaces and limits. Without it, all limits are equal.
	Room *memquota.Plan

	// Wake makes the driver call Tick now. The node calls it when there is new work and the
	// last Tick returned more than Interval. Wake may run under a lock, so it must not block
	// and must not call the Node. It is optional.
	Wake func()

	// Hurry makes the driver call Flush now, because a request waits. Otherwise it is like
	// Wake.
	Hurry func()

	// KeepLevels makes the node track which ledgers have changed, so that TakeLevels can pass them to storage.
	KeepLevels bool
}

// Node shares counters with the other nodes of a pool. Take, Look, Undo, Forgo, Refresh, Owner and Leased may
// be called from any number of goroutines. All other methods belong to the driver, which calls
// one at a time.
type Node struct {
	name        limit.NodeID
	incarnation uint64
	params      func(limit.Instant, uint64, uint16) *decide.Params
	rule        func(uint64, uint16) *record.Rule
	records     *record.Node
	keepsDebt   func(estimate.ID) bool
	wake        func()
	hurry       func()
	maxKeys     int64
	keepsLevels bool

	ledgerRoom, holderRoom *memquota.Table

	shards       [shardCount]shard
	ledgerCount  atomic.Int64  // in all shards
	holderCount  atomic.Int64  // in all shards
	generations  atomic.Uint32 // of leases, so far
	tickSoon     atomic.Bool   // the driver will call Tick within Interval
	urgentShards atomic.Uint64 // a bit for each shard with entries in queues.urgent or queues.newRecalls

	shares shares

	adopting      atomic.Bool // see SetAdopting
	anyStandalone atomic.Bool // some holder decides standalone
	view          atomic.Pointer[view]
	watchdog      pool.Watchdog

	// The rest belongs to the driver.
	byAddr       map[string]*peer
	frameNumbers pool.FrameNumbers
	seedTag      uint32

	toRescan     pool.Partitions // their ledgers have a new owner or backup
	rescan       rescan
	leaving      pool.Partitions // this node is handing their ledgers over to new owners
	handovers    []uint16        // the partitions in leaving
	nextHandover limit.Instant
	takeover     takeover

	lastWait  limit.Instant // when a request, here or at a node that asked, last waited for an answer
	nextRound limit.Instant
	unsent    []*peer // with an unfinished frame, or acknowledgements to send
	sweeper   sweeper
	received  frame
	cells     []byte // reused for encoding
	stats     Stats
}

// Stats describe a Node. Books, Leases and Silent are current values, the others count since
// New.
type Stats struct {
	Books   int    // ledgers, including the copies of other nodes' ledgers
	Leases  int    // counters of other owners that the node knows
	Silent  int    // owners that do not answer
	Evicted uint64 // ledgers removed because the store was full
	Decided

	Frames, Malformed, Strange uint64 // received; malformed and strange ones had no effect
	Sent, Bytes                uint64 // frames, and their size
}

// Decided counts how charges were decided.
type Decided struct {
	Here     uint64 // by this node, as the owner
	Leased   uint64 // by a lease or an allowance, or denied because of the owner's last answer
	Asked    uint64 // charges that waited for the owner; a charge may wait more than once
	Late     uint64 // denied because the owner did not answer in time
	Alone    uint64 // standalone, as OnUnreachable says
	Full     uint64 // denied because the store was full, here or at the owner
	Answered uint64 // Asks of other nodes that this node answered
}

func (d *Decided) add(o *Decided) {
	d.Here += o.Here
	d.Leased += o.Leased
	d.Asked += o.Asked
	d.Late += o.Late
	d.Alone += o.Alone
	d.Full += o.Full
	d.Answered += o.Answered
}

// New returns a Node without a pool. Until SetPool it decides standalone.
func New(o Options) (*Node, error) {
	if o.Name == "" || o.Params == nil || o.MaxKeys < minKeys {
		return nil, fmt.Errorf("lease needs a Name, Params, and MaxKeys of at least %d", minKeys)
	}
	n := &Node{name: o.Name, incarnation: o.Life, params: o.Params, wake: o.Wake, hurry: o.Hurry, maxKeys: int64(o.MaxKeys), byAddr: map[string]*peer{}}
	n.rule = o.Rule
	n.records = o.Records
	n.keepsLevels = o.KeepLevels
	n.keepsDebt = o.KeepsDebt
	if n.keepsDebt == nil {
		n.keepsDebt = func(estimate.ID) bool { return false }
	}
	// Long limits need no protection from eviction here. Their usage is in records, so they lose nothing with a ledger.
	n.ledgerRoom = o.Room.NewTable()
	n.holderRoom = o.Room.NewTieredTable()
	for i := range n.shards {
		n.shards[i].ledgers.total = &n.ledgerCount
		n.shards[i].holders.total = &n.holderCount
	}
	n.view.Store(&view{table: &ring.Table{}, owned: new(pool.Partitions), poolSize: 1, sharers: 1})
	return n, nil
}

// forgetCounters removes all counters, because a new hash seed changes their keys.
func (n *Node) forgetCounters() {
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		sh.holders.each(0, sh.holders.slots, func(h *holder) { h.waiters.wake() })
		sh.ledgers.clear()
		sh.holders.clear()
		sh.queues = queues{}
		sh.mu.Unlock()
	}
}

// Tick does all work that is due. It returns the time after which the driver must call it
// again. Earlier calls do no harm.
func (n *Node) Tick(now limit.Instant, out Outbox) (next limit.Span) {
	n.tickSoon.Store(false)
	n.watchFreezes(now)
	n.finishTakeover(now)
	n.answerKeptAsks(now, out)
	next = n.nextRound.Sub(now)
	if next < roundTolerance {
		next = n.round(now, n.view.Load(), out)
	} else if !n.busy(n.view.Load()) {
		next += Idle - Interval // as the last round would have said
	}
	n.Flush(now, out)
	if next <= Interval {
		n.tickSoon.Store(true)
	}
	return next
}

// round does the background work: it sends due Asks, ledgers and Claims, advances hand-overs, and sweeps. It runs at most once
// per Interval, so that messages share frames. It returns the time until the next round.
func (n *Node) round(now limit.Instant, v *view, out Outbox) (next limit.Span) {
	n.nextRound = now.Add(Interval)
	n.findSilentOwners(now, v)
	for _, p := range v.sorted {
		n.resendLost(now, p)
		p.asks.expire(now)
	}
	n.rescanLedgers()
	n.sendAsks(now, v, out)
	v.forgetUnneededAsks(now)
	n.sendLedgers(now, v, out)
	n.finishHandovers(now, v)
	n.sendClaims(now, v, out)
	n.sweep(now, v)
	for _, p := range v.sorted {
		n.send(p, out)
	}
	if n.busy(v) {
		return Interval
	}
	return Idle
}

// busy reports whether background work is left, such as messages to send or a hand-over to finish, so that Tick must run again
// soon.
func (n *Node) busy(v *view) bool {
	for i := range n.shards {
		if n.shards[i].busy.Load() {
			return true
		}
	}
	return n.sweeper.whole > 0 || !n.rescan.done || len(n.handovers)+len(n.takeover.partitions) > 0 ||
		slices.ContainsFunc(v.sorted, func(p *peer) bool { return len(p.unacked) > 0 })
}

// Flush sends the messages that requests wait for: Asks, Recalls, and answers to other nodes. The driver calls it when the
// callback Options.Hurry asks for it, and after it has passed all available frames to Receive. So messages that are ready at
// the same time share a frame, and none of them waits.
func (n *Node) Flush(now limit.Instant, out Outbox) {
	v := n.view.Load()
	for set := n.urgentShards.Swap(0); set != 0; set &= set - 1 {
		n.sendUrgent(now, v, &n.shards[bits.TrailingZeros64(set)], out)
	}
	roundSoon := n.tickSoon.Load() // the next round sends the acknowledgements
	for _, p := range n.unsent {
		if p.frame.entries > 0 || !roundSoon {
			n.send(p, out)
		}
	}
	n.unsent = n.unsent[:0]
}

// Receive handles a frame from an address. Flush sends the answers.
func (n *Node) Receive(now limit.Instant, from string, data []byte, out Outbox) error {
	n.stats.Frames++
	p := n.byAddr[from]
	if p == nil {
		n.stats.Strange++
		return fmt.Errorf("%w: %s", ErrStranger, from)
	}
	f := &n.received
	if err := f.decode(data); err != nil {
		n.stats.Malformed++
		return fmt.Errorf("from %s: %w", from, err)
	}
	if f.incarnation != p.Incarnation || f.seedTag != n.seedTag {
		n.stats.Strange++
		return fmt.Errorf("%w: %s", ErrStranger, from)
	}
	n.watchFreezes(now)
	p.waitingSince = 0
	p.silent.Store(false)
	for _, seq := range f.acks {
		p.acknowledge(now, seq)
	}
	if n.receiveEntries(now, p, f, out) && len(p.acks) < maxAcks {
		p.acks = append(p.acks, f.seq)
		n.unsent = append(n.unsent, p)
	}
	return nil
}

// receiveEntries handles each message in a peer's frame. It returns true if the frame needs an acknowledgement, because it
// carries a ledger, or an Ask that has to wait for a takeover.
func (n *Node) receiveEntries(now limit.Instant, p *peer, f *frame, out Outbox) (acknowledge bool) {
	for i := range f.entries {
		v := n.view.Load() // a Claim can change it
		e := &f.entries[i]
		switch e.kind {
		case kindAsk, kindRecordedAsk:
			n.receiveAsk(now, v, p, e, out)
			acknowledge = acknowledge || n.isTakingOver(now, v, e.id.Key)
		case kindGrant:
			p.asks.answered(now, timeOf(e.grant.Stamp, now))
			n.receiveGrant(now, e)
		case kindRecall:
			n.receiveRecall(now, p, e.id.Key)
		case kindCopy, kindHandover:
			acknowledge = true
			n.receiveLedger(now, v, p, f.seq, e)
			if partition := ring.Partition(e.id.Key); e.kind == kindCopy && v.owned.Has(partition) {
				n.depose(now, p, partition, out) // the first notice may have been lost
			}
		case kindConfirm:
			n.takeover.receiveConfirm(now, p, e)
		case kindClaim:
			n.receiveClaim(now, v, p, e, out)
		}
	}
	n.finishTakeover(now)
	n.answerKeptAsks(now, out)
	if p.progressed {
		n.sendClaims(now, n.view.Load(), out)
	}
	return acknowledge
}

// Prompt reports whether requests may be waiting for frames in flight. If so, the driver handles each frame at once.
// Otherwise it batches the frames that arrive within 1 ms.
func (n *Node) Prompt(now limit.Instant) bool { return now.Sub(n.lastWait) < promptTime }

// HasPeers reports whether the pool has other nodes. It is safe for concurrent use.
func (n *Node) HasPeers() bool { return len(n.view.Load().sorted) > 0 }

// Left reports whether a node that leaves the pool has handed over all its ledgers, and returned the
// tokens that it holds. It is also true if no node can take them.
func (n *Node) Left() bool {
	return n.rescan.done && len(n.handovers) == 0 && !n.owesReport()
}

// owesReport reports whether this node still has tokens to return, or usage to report, to any owner. A node that leaves the
// pool waits until it has neither. The result is false in a minority partition or without peers, where no owner can be told.
func (n *Node) owesReport() bool {
	if v := n.view.Load(); v.minority || len(v.peers) == 0 {
		return false
	}
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		owes := len(sh.long) > 0 || slices.ContainsFunc(sh.active, func(k limit.Key) bool {
			h := sh.holders.find(k)
			return h != nil && (h.needsSweep() || h.lease.long || h.lastAsk.isOpen())
		})
		sh.mu.Unlock()
		if owes {
			return true
		}
	}
	return false
}

// frameFor returns the frame being built for a peer, with room for one more message. If the current frame is full, it sends
// that first.
func (n *Node) frameFor(p *peer, out Outbox) *writer {
	if p.frame.entries > 0 && p.frame.full() {
		n.send(p, out)
	}
	if p.frame.entries == 0 {
		n.unsent = append(n.unsent, p)
		p.frame.begin(n.incarnation, n.seedTag, p.acks)
		p.acks = p.acks[:0]
	}
	return &p.frame
}

// send sends the unfinished frame for a node. Without one, it sends the acknowledgements, if
// any.
func (n *Node) send(p *peer, out Outbox) {
	if p.frame.entries == 0 {
		if len(p.acks) == 0 {
			return
		}
		n.frameFor(p, out)
	}
	p.seq++
	if len(p.pending.ledgers) > 0 {
		p.pending.seq = p.seq
		p.unacked = append(p.unacked, p.pending)
		p.pending = delivery{}
	}
	frame := p.frame.finish(p.seq)
	p.frame.entries = 0
	n.stats.Sent++
	n.stats.Bytes += uint64(len(frame))
	out.Send(p.Address, frame)
}
