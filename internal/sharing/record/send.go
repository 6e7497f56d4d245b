package record

import (
	"encoding/binary"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// peer is the state of the protocol with one other node that this node reaches.
type peer struct {
	pool.Member
	writer uint64 // of its cells

	queue    []delivery      // not sent yet
	queued   map[*record]int // only while queue is long: the record's index in queue, plus p.taken
	taken    int             // deliveries that have left the queue
	enqueued uint64          // deliveries so far
	scan     scan
	arrival  arrival

	frame   []byte       // unfinished
	pending []delivery   // in that frame
	spare   [][]delivery // of acknowledged frames, to use again
	number  uint32       // of the last frame with Entries
	unacked []sentFrame  // the oldest first
	acks    []uint32     // to send
	backoff pool.Backoff
	sentAt  [timedFrames]limit.Instant // of the last frames, by number

	synced bool // it has answered this node's Sync
	syncAt limit.Instant
	asked  syncRequest
}

// delivery is a task: send a peer the latest version of each entry that has changed after a stamp.
type delivery struct {
	*record // nil for a part of a scan that has been sent, because that does not keep its record unpacked
	key     limit.Key
	after   uint64
	number  uint64 // see peer.enqueued; 0 for a part of a scan
	asks    bool   // this node wants the peer's entries too
	tracked bool   // counts in activity.inFlight
}

type sentFrame struct {
	number     uint32
	sentAt     limit.Instant
	deliveries []delivery
}

func (p *peer) busy() bool { return len(p.queue)+len(p.unacked) > 0 || p.scan.running }

// untilDue returns the time until a Tick may have something to send to the peer, from busyInterval to idleInterval.
func (p *peer) untilDue(now limit.Instant) limit.Span {
	switch {
	case len(p.queue) > 0 || p.scan.running:
		return busyInterval
	case len(p.unacked) > 0:
		return max(busyInterval, p.unacked[0].sentAt.Add(ackTimeout).Sub(now))
	}
	return idleInterval
}

// oldest returns the sequence number of the oldest record update that the peer has not acknowledged, whether queued or sent.
// If there is none, it returns the next unused number.
func (p *peer) oldest() uint64 {
	oldest := p.enqueued + 1
	for _, d := range p.queue {
		oldest = min(oldest, d.number)
	}
	for _, f := range append(slices.Clip(p.unacked), sentFrame{deliveries: p.pending}) {
		for _, d := range f.deliveries {
			oldest = min(oldest, d.number)
		}
	}
	return oldest
}

// enqueue schedules sending the peer the entries of r that have changed since the given stamp (after). If asks is set, the
// peer is asked for its entries in return. Once the backlog is long, updates of the same record are merged to bound it. The
// returned pointer to the scheduled delivery is valid until the next call. The lock of the record must be held.
func (p *peer) enqueue(sh *shard, r *record, after uint64, asks bool) *delivery {
	at, waits := p.queued[r]
	if !waits {
		sh.activate(r)
		r.inFlight++
		p.enqueued++
		at = p.taken + len(p.queue)
		if len(p.queue) >= longQueue {
			p.queued[r] = at
		}
		p.queue = append(p.queue, delivery{record: r, key: r.key, after: after, number: p.enqueued, tracked: true})
	}
	d := &p.queue[at-p.taken]
	d.after = min(d.after, after)
	d.asks = d.asks || asks
	return d
}

// release notes that a record update to a peer is no longer in flight; acknowledged says whether it arrived. If it did, and no
// other update of the record is in flight, all changes sent so far count as received. The lock of the record must be held.
func (d *delivery) release(acknowledged bool) {
	if !d.tracked {
		return
	}
	if acknowledged && d.asks {
		d.answered = true
	}
	d.inFlight--
	if d.inFlight == 0 && acknowledged {
		d.delivered = d.sent
	}
}

func (n *Node) releaseAll(now limit.Instant, deliveries []delivery, acknowledged bool) {
	for i := range deliveries {
		if d := &deliveries[i]; d.tracked {
			sh := n.shardOf(d.key)
			sh.mu.Lock()
			d.release(acknowledged)
			if acknowledged {
				n.putAwayEarly(now, sh, d.record)
			}
			sh.mu.Unlock()
		}
	}
}

// abandon gives up the queued and unacknowledged record updates for those peers in old that are no longer in the view, or are
// there with another seed. A hand-over later sends such a peer the records that it needs.
func (n *Node) abandon(now limit.Instant, old []*peer) {
	for _, p := range old {
		if n.peer(p.Number) == p {
			continue
		}
		n.releaseAll(now, p.queue, false)
		n.releaseAll(now, p.pending, false)
		for _, f := range p.unacked {
			n.releaseAll(now, f.deliveries, false)
		}
	}
}

func (n *Node) receiveAck(now limit.Instant, p *peer, number uint32) {
	// Measure the round trip even if the frame already counts as lost, which only means that the timeout was too short.
	if p.number-number < min(p.number, timedFrames) {
		p.backoff.Answered(now, p.sentAt[number%timedFrames])
		if p.scan.running {
			p.scan.pace.acknowledged(now, p.sentAt[number%timedFrames])
		}
	}
	if i := slices.IndexFunc(p.unacked, func(f sentFrame) bool { return f.number == number }); i >= 0 {
		if !p.Guest && p.unacked[i].hasScanned() {
			n.progress.movedAt.Store(int64(now))
		}
		n.releaseAll(now, p.unacked[i].deliveries, true)
		clear(p.unacked[i].deliveries)
		if len(p.spare) < window {
			p.spare = append(p.spare, p.unacked[i].deliveries[:0])
		}
		p.unacked = slices.Delete(p.unacked, i, i+1)
	}
}

// resendLost queues record updates again if the peer has not acknowledged their frames in time. A large record is in several
// consecutive frames, and is queued only once for all of them. Otherwise each retransmission would multiply the frames.
func (n *Node) resendLost(now limit.Instant, p *peer) {
	var previous delivery
	for timeout := p.backoff.Timeout(now, ackTimeout); len(p.unacked) > 0 && now.Sub(p.unacked[0].sentAt) > timeout; {
		for _, lost := range p.unacked[0].deliveries {
			sh := n.shardOf(lost.key)
			sh.mu.Lock()
			if lost != previous {
				n.requeue(now, sh, p, lost)
			}
			previous = lost
			lost.release(false)
			sh.mu.Unlock()
		}
		p.unacked = slices.Delete(p.unacked, 0, 1)
	}
}

// requeue schedules a record's changes to be sent again after their frame was lost. If the peer is the owner and has stopped
// answering, they go to the backup too. The lock of the record must be held.
func (n *Node) requeue(now limit.Instant, sh *shard, p *peer, lost delivery) {
	if !lost.tracked {
		lost.record = sh.find(lost.key)
	}
	if lost.record == nil { // it has been removed
		return
	}
	again := p.enqueue(sh, lost.record, lost.after, lost.asks)
	again.number = min(again.number, lost.number)
	owner, backup := n.view.Load().table.Owner(lost.key)
	if owner == p.Number && p.backoff.Silence(now) > silentAfter && n.peer(backup) != nil {
		n.peer(backup).enqueue(sh, lost.record, lost.after, true)
	}
}

// sendEntries sends a peer the pending changes of records, and then continues any hand-over to it. It stops when too many
// frames are unacknowledged.
func (n *Node) sendEntries(now limit.Instant, v *view, p *peer, out pool.Outbox) {
	sent := 0
	for ; sent < len(p.queue) && len(p.unacked) < window; sent++ {
		d := p.queue[sent]
		if at, ok := p.queued[d.record]; ok && at == p.taken+sent {
			delete(p.queued, d.record)
		}
		sh := n.shardOf(d.key)
		sh.mu.Lock()
		n.deliver(now, sh, p, d, out)
		sh.mu.Unlock()
	}
	clear(p.queue[:sent])
	p.taken += sent
	if sent == len(p.queue) && cap(p.queue) <= 2*longQueue {
		p.queue = p.queue[:0]
	} else {
		p.queue = p.queue[sent:]
	}
	n.continueScan(now, v, p, out)
}

// deliver writes the entries of d's record that the peer may lack into the frames for that peer. The lock of the record must
// be held.
func (n *Node) deliver(now limit.Instant, sh *shard, p *peer, d delivery, out pool.Outbox) {
	isNews := func(r *entry) bool { return r.isNews(p, d.after) }
	for rest, first := n.withGrants(d.record, p, d.after), true; first || len(rest) > 0; first = false {
		b := appendUvarints(append(n.buffer[:0], byte(kindEntries)), d.after, sh.stamp)
		if d.asks && first {
			have := uint64(0)
			if d.haveFrom == p.Number {
				have = d.have
			}
			b = appendUvarints(append(b[:0], byte(kindAsk)), have)
		}
		start := len(b)
		n.buffer, rest = appendGroup(b, d.key, rest, isNews)
		if n.buffer[start+wire.KeySize] == 0 && !d.asks {
			break
		}
		n.send(now, p, n.buffer, out)
		if d.tracked {
			d.inFlight++
			p.pending = append(p.pending, d)
		} else {
			p.pending = append(p.pending, delivery{key: d.key})
		}
	}
	n.noteCopy(now, p, d)
	d.asks = false // only the acknowledgement of a frame is an answer
	d.release(true)
}

// send adds a message to the next frame for a peer.
func (n *Node) send(now limit.Instant, p *peer, message []byte, out pool.Outbox) {
	if len(p.frame)+len(message) > wire.MaxPayload {
		n.finishFrame(now, p, out)
	}
	if len(p.frame) == 0 {
		p.frame = append(p.frame, n.header...)
	}
	p.frame = append(p.frame, message...)
}

func (n *Node) sendAcks(now limit.Instant, p *peer, out pool.Outbox) {
	for _, number := range p.acks {
		n.buffer = binary.BigEndian.AppendUint32(append(n.buffer[:0], byte(kindAck)), number)
		n.send(now, p, n.buffer, out)
	}
	p.acks = p.acks[:0]
}

// finishFrame sends the unfinished frame for a peer, if any.
func (n *Node) finishFrame(now limit.Instant, p *peer, out pool.Outbox) {
	if len(p.frame) == 0 {
		return
	}
	if len(p.pending) > 0 {
		p.number = max(1, p.number+1)
		binary.BigEndian.PutUint32(p.frame[numberOffset:], p.number)
		p.unacked = append(p.unacked, sentFrame{p.number, now, p.pending})
		p.pending = nil
		if last := len(p.spare) - 1; last >= 0 {
			p.pending, p.spare = p.spare[last], p.spare[:last]
		}
		p.sentAt[p.number%timedFrames] = now
		p.backoff.Sent(now)
	}
	out.Send(p.Address, p.frame)
	p.frame = p.frame[:0]
}
