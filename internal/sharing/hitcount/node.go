package hitcount

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

const (
	// Patience is how long a call waits for owners. Larger: Envoy, which waits 20 ms, admits the request
	// unchecked. Smaller: a busy pool counts less exactly.
	Patience = 10 * limit.Millisecond

	// silentTime is how long a node does not ask an owner that has sent nothing since a late call. Larger:
	// after one lost frame, it counts less exactly for longer. Smaller: more calls wait for a crashed owner.
	silentTime = 100 * limit.Millisecond

	// interval is the time between two rounds of Copies. Larger: a crash loses more hits. Smaller: more frames.
	interval = 5 * limit.Millisecond

	// After idleTime without calls, a node no longer asks the driver for frequent ticks.
	idleTime = limit.Second

	// resendAfter is the age at which a Fetch counts as lost. It grows while the peer is slow or silent, see
	// pool.Backoff. Larger: a lost frame delays the start more.
	resendAfter = 20 * limit.Millisecond
)

// Node counts together with the other nodes of a pool. It is not safe for concurrent use. Make one with New.
type Node struct {
	table    table
	changed  []ID // the peers need a Copy
	unstored changes

	peers    []*peer // the reachable ones
	byNumber map[int32]*peer
	view     *pool.View
	header   []byte // of each frame
	message  []byte // reused for encoding

	waiting map[uint64]*Hit // by the number of the Add
	number  uint64
	late    uint64
	usedAt  limit.Instant
}

type peer struct {
	pool.Member
	pool.Packer       // for the next Flush
	heardAt, missedAt limit.Instant

	// This node copies all hit counts of a new peer, with a window of one Fetch.
	fetched  bool
	next     position
	fetching bool          // a Fetch waits for its Page
	sentAt   limit.Instant // of that Fetch
	backoff  pool.Backoff
}

func (p *peer) silent(now limit.Instant) bool {
	return p.missedAt > p.heardAt && now.Sub(p.missedAt) < silentTime
}

// needsFetch reports whether the next Fetch is due, or the last one is lost.
func (p *peer) needsFetch(now limit.Instant) bool {
	return !p.fetched && (!p.fetching || now.Sub(p.sentAt) >= p.backoff.Timeout(now, resendAfter))
}

// New returns a Node without peers that keeps at most so many hit counts.
func New(maxCounts int) *Node {
	return &Node{table: table{max: maxCounts}, waiting: map[uint64]*Hit{}, view: pool.Alone(), header: appendHeader(nil, 0)}
}

// Clear deletes all hit counts. Call it when the value of the hash seed changes, because all clients then have other keys.
func (n *Node) Clear() {
	n.table.windows = nil
	n.table.size = 0
	n.changed = nil
	n.unstored = changes{}
}

// SetView implements pool.Protocol. Another seed tag deletes nothing, because the keys stay the same when a pool restarts
// with stored counts.
func (n *Node) SetView(_ limit.Instant, v *pool.View) {
	old := n.byNumber
	if v.SeedTag != n.view.SeedTag { // frames with the old tag are lost, so fetch everything again
		n.header = appendHeader(nil, v.SeedTag)
		old = nil
	}
	n.view = v
	n.peers = nil
	n.byNumber = map[int32]*peer{}
	for _, m := range v.Peers {
		if !m.Reachable {
			continue
		}
		p := old[m.Number]
		if p == nil {
			p = &peer{}
		}
		n.peers = append(n.peers, p)
		n.byNumber[m.Number] = p
		p.Member = m
	}
}

// owner returns the owner of a hit count, or nil for this node.
func (n *Node) owner(k limit.Key) *peer {
	number, _ := n.view.Ring().Owner(k)
	return n.byNumber[number]
}

// fetched reports whether the node has the hit counts of all reachable peers.
func (n *Node) fetched() bool {
	return !slices.ContainsFunc(n.peers, func(p *peer) bool { return !p.fetched })
}

// Status implements pool.Protocol.
func (n *Node) Status() pool.Status {
	return pool.Status{Joined: n.fetched(), Drained: len(n.changed) == 0}
}

// HasWaiters reports whether calls may be waiting, so that the driver should handle each frame at once.
func (n *Node) HasWaiters(now limit.Instant) bool {
	return len(n.peers) > 0 && now.Sub(n.usedAt) < idleTime
}

// Stats returns the number of hit counts, of evicted ones, and of hits whose owner did not answer in time.
func (n *Node) Stats() (size int, evicted, late uint64) {
	return n.table.size, n.table.evicted, n.late
}

// Tick does the periodic work. It returns the longest time until the next call.
func (n *Node) Tick(now limit.Instant, out pool.Outbox) (next limit.Span) {
	for _, id := range n.changed {
		if e := n.table.find(id); e != nil {
			e.changed = false
			for _, p := range n.peers {
				n.add(p, message{kind: kindCopy, id: id, total: e.total})
			}
		}
	}
	n.changed = n.changed[:0]
	n.table.expire(now)
	n.Flush(now, out)
	if n.HasWaiters(now) || !n.fetched() {
		return interval
	}
	return idleTime
}

// Flush sends the messages that calls and starting nodes wait for.
func (n *Node) Flush(now limit.Instant, out pool.Outbox) {
	for _, p := range n.peers {
		if p.needsFetch(now) {
			p.fetching = true
			p.sentAt = now
			p.backoff.Sent(now)
			n.add(p, message{kind: kindFetch, from: p.next})
		}
		p.Flush(p.Address, out)
	}
}

// add appends messages to one frame for a peer.
func (n *Node) add(p *peer, messages ...message) {
	n.message = n.message[:0]
	for i := range messages {
		n.message = messages[i].appendTo(n.message)
	}
	p.Add(n.header, n.message)
}

// Receive implements pool.Protocol.
func (n *Node) Receive(now limit.Instant, from string, frame []byte, _ pool.Outbox) error {
	seedTag, messages, err := decode(frame)
	if err != nil {
		return err
	}
	sender := n.view.Sender(from)
	if sender == nil || !sender.Reachable || seedTag != n.view.SeedTag {
		return pool.ErrStranger
	}
	p := n.byNumber[sender.Number]
	p.heardAt = now
	n.usedAt = now
	for i, m := range messages {
		switch m.kind {
		case kindAdd:
			n.receiveAdd(p, &m, capOf(messages[:i]))
		case kindSum:
			n.receiveSum(&m)
		case kindCopy:
			n.raise(m.id, m.total)
		case kindFetch:
			n.sendPage(p, m.from)
		case kindPage:
			if m.from == p.next && !p.fetched {
				p.backoff.Answered(now, p.sentAt)
				p.fetched = m.next == position{}
				p.next = m.next
				p.fetching = false
			}
		}
	}
	return nil
}

func (n *Node) sendPage(p *peer, from position) {
	entries, next := n.table.page(from, pageSize)
	messages := make([]message, 0, pageSize+1)
	for _, e := range entries {
		messages = append(messages, message{kind: kindCopy, id: ID{e.key, next.ends}, total: e.total})
	}
	n.add(p, append(messages, message{kind: kindPage, from: from, next: next})...)
}
