package hold

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

const self = pool.Self

// ID identifies a hold.
type ID limit.Key

// Slot returns the ID of one of a counter's slots. The caller chooses number to tell the slots apart.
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

	// Since is when this node got the hold. That is just after the reservation, unless the hold has
	// moved here in a change of the pool.
	Since limit.Instant

	// IsEstimate means that Cost is only a better estimate, and another Correction follows. This package never sets it.
	IsEstimate bool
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

	// MaxHolds bounds the open holds that the node grants to one namespace, and separately the ended holds of all.
	MaxHolds int

	// Room knows the namespace of each limit. Without it, each limit counts as a namespace.
	Room *memquota.Plan

	// KeepChanges makes the node track which holds have changed, so that TakeChanges can pass them to storage.
	KeepChanges bool
}

// Node keeps holds together with the other nodes of a pool. It is not safe for concurrent use. Make
// one with New.
type Node struct {
	incarnation uint64
	maxHolds    int
	memory      *memquota.Table
	seedTag     uint32
	header      []byte // of each frame
	message     []byte // reused for encoding

	// The view of the pool.
	owners   *ring.Table
	digest   uint64 // of owners
	minority bool
	poolSize limit.Amount
	peers    map[int32]*peer
	byAddr   map[string]*peer
	sorted   []*peer // by number, so that simulations are repeatable

	apartAt       limit.Instant // when this node was last without peers, or without some of them
	ownersMovedAt limit.Instant // last change of the digest
	hadGuests     bool          // in any view

	takeover takeover
	watchdog pool.Watchdog

	table
	canceled  canceled
	searches  searches
	asks      asks
	idle      bool          // the last Tick returned idle
	hurries   bool          // or doubtInterval
	tickAt    limit.Instant // when the next Tick is due
	lastAsk   limit.Instant // when an Ask began here, or arrived
	corrected []Correction

	expiredHolds uint64 // reservations of tokens that have expired at this node

	capacities map[uint64]*fair.Rule  // by limit
	shares     map[uint64]*fair.Slots // who uses the slots of each capacity, by limit
	denied     uint64                 // number of the Ask that shares have just denied, see unavailableTo

	abandonedTimes map[uint64]limit.Span // see SetKeepAbandoned

	queues
	loads
	lastEpoch  uint32 // the highest queueEpoch given to any peer
	lastNotice uint64 // the number of the last Cost or Loss

	keepsChanges bool
	changes      map[ID]struct{} // since the last TakeChanges
}

// peer is the state of the protocol with one other node.
type peer struct {
	pool.Member
	pool.Packer
	outbound
	claims
	waits
	asks    int // sent to the peer, and not answered yet
	backoff pool.Backoff
}

// New returns a Node without peers.
func New(o Options) *Node {
	n := &Node{
		incarnation: o.Life, maxHolds: o.MaxHolds, memory: o.Room.NewTable(), keepsChanges: o.KeepChanges, changes: map[ID]struct{}{}, searches: searches{},
		owners: pool.Alone().Table(), poolSize: 1, asks: asks{byNumber: map[uint64]*pendingAsk{}}, message: make([]byte, 0, wire.MaxFrame),
	}
	n.announced = map[uint64]announcement{}
	n.queues = newQueues()
	n.forget()
	return n
}

// forget drops all holds, shares and queues, without correcting any counter.
func (n *Node) forget() {
	n.memory.Clear()
	n.table = newTable()
	n.shares = map[uint64]*fair.Slots{}
	n.header = newHeader(n.incarnation, n.seedTag)
	n.dropQueues()
}

// SetView replaces the view of the pool, and starts to move holds to their new owners and backups.
func (n *Node) SetView(now limit.Instant, v *pool.View) {
	if v.SeedTag != n.seedTag { // all counters start from zero, so no hold can be corrected
		n.seedTag = v.SeedTag
		unsaved := n.unsavedHolds()
		n.forget()
		for _, r := range unsaved {
			n.store(r, self)
		}
	}
	old := n.owners
	oldPeers := n.peers
	oldDigest := n.digest
	wasMinority := n.minority
	wasApart := n.minority || len(oldPeers) == 0 // other nodes may have decided meanwhile
	if wasApart || n.hasUnreachablePeer() {
		n.apartAt = now
	}
	if n.losesPeerIn(v) {
		n.doubtSlots()
	}
	n.peers = map[int32]*peer{}
	n.byAddr = map[string]*peer{}
	n.sorted = nil
	var stayed []*peer
	for _, m := range v.Peers {
		n.hadGuests = n.hadGuests || m.Guest
		p := cmp.Or(oldPeers[m.Number], &peer{})
		if oldPeers[m.Number] != nil && p.Incarnation == m.Incarnation {
			stayed = append(stayed, p)
		}
		n.sorted = append(n.sorted, p)
		n.peers[m.Number] = p
		n.byAddr[m.Address] = p
		p.Member = m
	}
	n.owners = pool.Alone().Table()
	n.digest = v.Digest()
	n.minority = v.Minority
	n.poolSize = v.Sharers()
	if len(v.Peers) > 0 {
		n.owners = v.Table()
	}
	if n.digest != oldDigest {
		n.ownersMovedAt = now
	}
	if n.digest != oldDigest || n.minority != wasMinority || len(n.peers) != len(oldPeers) {
		n.recountOwned()
	}
	if n.digest != oldDigest || n.minority != wasMinority || len(stayed) < len(oldPeers) {
		n.restartWaits(now, oldPeers, stayed)
	}
	if n.missesNodes(oldPeers) {
		for _, r := range n.expiries {
			r.stray = true
		}
	}
	n.resync(old, wasApart)
	n.startTakeover(now, old, wasApart)
	n.asks.examined = 0
}

// losesPeerIn reports whether a reachable peer is unreachable in a new view, or has gone without a hand-over.
func (n *Node) losesPeerIn(v *pool.View) bool {
	return slices.ContainsFunc(n.sorted, func(p *peer) bool {
		at := slices.IndexFunc(v.Peers, func(m pool.Member) bool { return m.Number == p.Number })
		if at < 0 {
			return p.Reachable && p.Owns
		}
		return p.Reachable && !v.Peers[at].Reachable
	})
}

// missesNodes reports whether this node is in a minority partition, or a peer is unreachable or has left without a hand-over.
// The missing nodes may still have open copies of holds that end here.
func (n *Node) missesNodes(oldPeers map[int32]*peer) bool {
	for number, p := range oldPeers {
		if p.Owns && n.peers[number] == nil {
			return true
		}
	}
	return n.minority || n.hasUnreachablePeer()
}

func (n *Node) hasUnreachablePeer() bool {
	return slices.ContainsFunc(n.sorted, func(p *peer) bool { return !p.Reachable })
}

// TakeCorrections returns and clears the charges and refunds that result from ended holds. This package does not apply them
// to the counters, so the caller must: call TakeCorrections after every other method.
func (n *Node) TakeCorrections() []Correction {
	all := n.corrected
	n.corrected = nil
	return all
}

// Prompt reports whether callers may be waiting for frames that are on their way. The driver then
// handles each frame at once.
func (n *Node) Prompt(now limit.Instant) bool {
	return now.Sub(n.lastAsk) < promptTime || n.nextRefill() != limit.Never
}

// Len returns the number of holds that the node knows, including those that have ended.
func (n *Node) Len() int { return len(n.holds) }

// Left reports whether a node that leaves the pool has passed on all its holds and settlements. It is
// also true if no node can take them.
func (n *Node) Left() bool {
	if n.minority {
		return true
	}
	return n.asks.open == 0 && !n.sending()
}

// sending reports whether any hold still has to be sent to a peer, or acknowledged by one.
func (n *Node) sending() bool {
	return slices.ContainsFunc(n.sorted, func(p *peer) bool { return !p.drained() })
}

// Tick does all work that is due. It returns the time after which the driver must call it again.
func (n *Node) Tick(now limit.Instant, out Outbox) (next limit.Span) {
	n.watchFreezes(now)
	n.finishTakeover(now)
	n.expire(now)
	n.forgetEnded(now)
	n.expireShares(now)
	n.forgetAsks(now)
	n.forgetSearches(now)
	n.sweepQueues(now)
	n.noteRefills(now)
	for _, p := range n.sorted {
		n.repeatNotices(p, out)
		n.repeatCalls(now, p)
		n.poll(now, p)
	}
	n.Flush(now, out)
	n.idle = !n.busy()
	n.hurries = n.asks.doubts.open > 0
	switch {
	case n.hurries:
		next = doubtInterval
	case n.idle:
		next = idle
	default:
		next = interval
	}
	n.tickAt = min(now.Add(next), n.nextRefill())
	return n.tickAt.Sub(now)
}

// busy reports whether there is something to send or to repeat.
func (n *Node) busy() bool {
	return len(n.asks.list) > 0 || n.takeover.partitions != nil || n.sending() || len(n.changed) > 0 ||
		slices.ContainsFunc(n.sorted, (*peer).mayRepeat)
}

// NeedsTick reports whether the driver has to call Tick now, although the last Tick returned a
// longer time.
func (n *Node) NeedsTick() bool {
	hasNewDoubt := !n.hurries && n.asks.doubts.open > 0
	hasNewWork := n.idle && n.busy() || hasNewDoubt
	refillsBeforeTick := n.nextRefill() < n.tickAt
	needs := hasNewWork || refillsBeforeTick
	if needs {
		n.idle = false
		n.hurries = n.hurries || hasNewDoubt
		n.tickAt = 0
	}
	return needs
}

// Flush sends the messages that callers wait for.
func (n *Node) Flush(now limit.Instant, out Outbox) {
	n.sendAsks(now)
	for ; len(n.changed) > 0; n.sendAsks(now) {
		n.dispatch(now)
	}
	for _, p := range n.sorted {
		if !n.minority {
			n.sendPuts(now, p)
			n.sendClaims(now, p)
		}
		if p.asks == 0 && len(p.inFlight) == 0 && len(p.parked) == 0 {
			p.backoff.Cancel()
		}
		p.Flush(p.Address, out)
	}
}

// send adds a message to the next frame for a peer.
func (n *Node) send(p *peer, message []byte) { p.Add(n.header, message) }

// Receive handles a frame from an address. Flush sends the answers.
func (n *Node) Receive(now limit.Instant, from string, data []byte, _ Outbox) error {
	p := n.byAddr[from]
	if p == nil {
		return ErrStranger
	}
	f, err := decode(data)
	switch {
	case err != nil:
		return err
	case f.incarnation != p.Incarnation || f.seedTag != n.seedTag:
		return ErrStranger
	}
	n.watchFreezes(now)
	p.heardAt = now
	for i := range f.entries {
		n.receive(now, p, &f.entries[i])
	}
	return nil
}

func (n *Node) receive(now limit.Instant, p *peer, e *entry) {
	switch e.kind {
	case kindPut:
		n.receivePut(now, p, e)
	case kindAck:
		n.receiveAck(now, p, e)
	case kindAsk, kindWait:
		n.receiveAsk(now, p, &e.ask)
	case kindAnswer:
		n.receiveAnswer(now, p, e)
	case kindQueued:
		n.receiveQueued(now, p, e)
	case kindTurn:
		n.lastAsk = now
		n.receiveTurn(e.ask.Number, e.ask.round)
	case kindPoll:
		n.send(p, appendQueued(n.message[:0], 0, 0, n.epochOf(p)))
	case kindLoad:
		n.receiveLoad(now, e.limit, e.load)
	case kindCost:
		if p.notices.add(p.Incarnation, e.ask.Number) {
			n.receiveCost(now, e.parts[0], e.cost, e.isEstimate)
		}
	case kindLoss:
		if p.notices.add(p.Incarnation, e.ask.Number) {
			n.receiveLoss(now, e.parts[0].Counter, e.ask.age)
		}
	case kindClaim:
		n.receiveClaim(now, p, e)
	case kindConfirm:
		p.confirmed = p.confirmed || e.epoch == n.takeover.epoch
		n.finishTakeover(now)
		n.asks.examined = 0
	}
}
