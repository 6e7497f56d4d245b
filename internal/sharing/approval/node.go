package approval

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// Node is one node's side of the protocol. The driver calls SetRules and the methods of pool.Protocol, one at a time. All
// other methods are safe for concurrent use.
type Node struct {
	requestTick, requestFlush func()

	view     atomic.Pointer[view]
	rules    atomic.Pointer[map[uint64]*Rule] // by their id
	counters counters

	charges, refunds paces // of large limits
	doubts           doubts

	number      atomic.Uint64 // of the last question or refund
	open        atomic.Int64  // questions at all peers
	hasOutgoing atomic.Bool
	verdicts    [Flood + 1]atomic.Uint64

	// Only the driver uses these fields.
	members  *pool.View
	watchdog pool.Watchdog
	received []message
	sending  pool.Packer
}

// view is what requests need of a pool.View. It is immutable.
type view struct {
	table *ring.Table // nil while this node neither asks nor approves
	peers map[int32]*peer
}

// New returns a Node without peers and rules. It calls the functions when the driver should call Tick or Flush soon. They must
// not block.
func New(requestTick, requestFlush func()) *Node {
	n := &Node{requestTick: requestTick, requestFlush: requestFlush, members: pool.Alone()}
	n.view.Store(&view{})
	n.rules.Store(new(map[uint64]*Rule))
	return n
}

// SetRules replaces the rules, and ignores those that are nil. A limit that stays small keeps its counters.
func (n *Node) SetRules(now limit.Instant, rules []*Rule) {
	before := *n.rules.Load()
	ratesOf := map[uint64]*replacedRate{}
	for _, old := range before {
		if old.record == nil && !old.large {
			params := *old.params // a replaced rate must not keep all its policies in memory
			ratesOf[old.limit] = &replacedRate{rate{id: old.id, params: &params, since: old.since}, ratesOf[old.limit]}
		}
	}
	byID := map[uint64]*Rule{}
	for _, r := range rules {
		if r == nil {
			continue
		}
		r.since = now
		if !r.large {
			r.replaced = ratesOf[r.limit]
		}
		if old := before[r.id]; old != nil {
			r.replaced = old.replaced
			r.since = old.since
			r.spentUntil.Store(old.spentUntil.Load())
		}
		byID[r.id] = r
	}
	n.rules.Store(&byID)
}

// HasPeers reports whether other nodes may admit requests too. Otherwise there is nothing to approve.
func (n *Node) HasPeers() bool { return len(n.view.Load().peers) > 0 }

// ownerOf returns the owner of a key, which is nil for this node. It returns false if no owner can be asked.
func (n *Node) ownerOf(key limit.Key) (owner *peer, ok bool) {
	v := n.view.Load()
	if v.table == nil {
		return nil, false
	}
	number, _ := v.table.Owner(key)
	return v.peers[number], number >= pool.Self
}

// Refund tells the owner of a key that some tokens no longer count. For a large limit, it does so only during a burst of refunds.
func (n *Node) Refund(now limit.Instant, r *Rule, u Use) {
	switch owner, ok := n.ownerOf(u.Key); {
	case !ok || u.Tokens <= 0:
	case r.large && !n.isSuddenRefund(now, r, u):
	case owner == nil:
		n.counters.giveBack(now, r, r.counterKey(u), u.Tokens)
	default:
		owner.giveBack(now, message{kind: refundKind, number: n.number.Add(1), key: r.counterKey(u), rule: r.id, tokens: u.Tokens})
	}
}

// Reset forgets what this node knows about a key. Call it at every node.
func (n *Node) Reset(key limit.Key) {
	switch owner, ok := n.ownerOf(key); {
	case !ok:
	case owner == nil:
		n.counters.forget(key)
	default:
		owner.forgetRejection(key)
	}
}

// Stats counts the questions of this node's decided requests by their Verdict.
type Stats struct{ Answered, NoOwner, Late, Flood uint64 }

// Stats returns the counts since the node has started.
func (n *Node) Stats() Stats {
	count := func(v Verdict) uint64 { return n.verdicts[v].Load() }
	return Stats{Answered: count(Approved) + count(Rejected), NoOwner: count(NoOwner), Late: count(Late), Flood: count(Flood)}
}

// SetView implements pool.Protocol.
func (n *Node) SetView(now limit.Instant, members *pool.View) {
	n.number.CompareAndSwap(0, uint64(now)) // above the numbers from before a restart
	old := n.view.Load()
	next := &view{peers: map[int32]*peer{}}
	for _, m := range members.Peers {
		next.peers[m.Number] = old.peers[m.Number]
		if next.peers[m.Number] == nil {
			next.peers[m.Number] = newPeer(n)
		}
	}
	if len(members.Peers) > 0 && !members.Minority {
		next.table = members.Table()
	}
	if next.table != old.table { // refunds may have gone to another owner
		n.counters.forgetAll(now)
	}
	n.members = members
	n.view.Store(next)
}

// Receive implements pool.Protocol.
func (n *Node) Receive(now limit.Instant, from string, frame []byte, _ pool.Outbox) (err error) {
	sender := n.members.Sender(from)
	if sender == nil {
		return pool.ErrStranger
	}
	n.noticeFreeze(now)
	n.received, err = decode(n.received[:0], frame)
	p := n.view.Load().peers[sender.Number]
	for i := range n.received {
		switch m := &n.received[i]; m.kind {
		case answerKind:
			if w := p.noteAnswer(now, m); w != nil {
				w.Wake()
			}
		case receiptKind:
			p.noteReceipt(now, m.number)
		default:
			n.serve(now, p, m)
		}
	}
	return err
}

// noticeFreeze forgets all counters if the process has been frozen, because another node may have owned them meanwhile.
func (n *Node) noticeFreeze(now limit.Instant) {
	if n.watchdog.Frozen(now) {
		n.counters.forgetAll(now)
	}
	n.watchdog.Feed(now, n.HasPeers())
}

// Tick implements pool.Protocol.
func (n *Node) Tick(now limit.Instant, out pool.Outbox) limit.Span {
	n.noticeFreeze(now)
	next := idleTick
	for _, p := range n.view.Load().peers {
		if p.tick(now) {
			next = repeatAfter
		}
	}
	n.Flush(now, out)
	return next
}

// Flush implements pool.Protocol.
func (n *Node) Flush(_ limit.Instant, out pool.Outbox) {
	if !n.hasOutgoing.Swap(false) {
		return
	}
	peers := n.view.Load().peers
	for i := range n.members.Peers {
		m := &n.members.Peers[i]
		peers[m.Number].swapOutgoing(&n.sending)
		n.sending.Flush(m.Address, out)
	}
}

// HasWaiters implements pool.Protocol. An owner may read the questions of a millisecond together, so that a small limit does not
// make the frames of all other limits more expensive.
func (n *Node) HasWaiters(limit.Instant) bool { return n.open.Load() > 0 }

// Status implements pool.Protocol. A cache needs no hand-over.
func (*Node) Status() pool.Status { return pool.Status{Joined: true, Drained: true} }
