package gossip

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// This file notices lost frames. Each frame with entries has a number, and the receiver
// acknowledges it. A lost frame is not repeated: its entries are sent again with current values.
// Only a window of frames may be unacknowledged. Other entries wait for a later sweep.

// receivedFrames are the numbers of the frames that arrived from a peer: the last one, and a bit
// for each of the 32 before it. The lowest bit is the nearest frame.
type receivedFrames struct{ last, mask uint32 }

// note adds a frame.
func (r *receivedFrames) note(seq uint32) {
	switch ahead := int32(seq - r.last); {
	case *r == receivedFrames{}: // the first one
		r.last = seq
	case ahead > 32:
		r.last = seq
		r.mask = 0
	case ahead > 0:
		r.mask = uint32(uint64(r.mask)<<ahead | 1<<(ahead-1))
		r.last = seq
	case ahead < 0 && ahead >= -32:
		r.mask |= 1 << (-ahead - 1)
	}
}

// has reports whether a frame is known to have arrived.
func (r *receivedFrames) has(seq uint32) bool {
	behind := int32(r.last - seq)
	if behind == 0 {
		return true
	}
	remembered := behind > 0 && behind <= 32
	return remembered && r.mask&(1<<(behind-1)) != 0
}

// sentFrame is a frame that waits for its acknowledgement.
type sentFrame struct {
	seq     uint32
	at      limit.Instant
	entries []sentEntry // empty: acknowledged, or unused
}

// sentEntry identifies an entry of a frame.
type sentEntry struct {
	estimate.ID
	isUpdate, isHandOver bool
}

// hasRoom reports whether the window to a peer has room for another entry. Urgent means that a request has
// just caused it. Otherwise the caller has to try again later.
func (n *Node) hasRoom(p *peer, urgent bool) bool {
	size := backgroundWindow
	if urgent {
		size = window
	}
	if p == nil || p.fitsInWindow(size) {
		return true
	}
	n.postpone()
	return false
}

// postpone notes that a later sweep has something to send. A leaving node waits for it.
func (n *Node) postpone() { n.backlog = 2 * ledgerSweepTicks }

// fitsInWindow reports whether another entry fits into a window of size frames.
func (p *peer) fitsInWindow(size int) bool {
	if p.unacknowledged == nil { // nothing was sent yet
		return true
	}
	// The entry may complete one frame and begin another. Neither may replace one that is not acknowledged.
	return p.inFlight < size && p.isFree(p.seq+1) && p.isFree(p.seq+2)
}

func (p *peer) isFree(seq uint32) bool { return len(p.unacknowledged[seq%window].entries) == 0 }

// recordSent notes the pending entries as sent now.
func (p *peer) recordSent(now limit.Instant) {
	if p.unacknowledged == nil {
		p.unacknowledged = new([window]sentFrame)
	}
	f := &p.unacknowledged[p.seq%window]
	f.seq = p.seq
	f.at = now
	p.inFlight++
	p.backoff.Sent(now)
	f.entries, p.pending = p.pending, f.entries[:0]
}

// acknowledged applies an acknowledgement. It calls done for each entry of a frame that has arrived
// or is lost.
func (p *peer) acknowledged(now limit.Instant, r receivedFrames, done func(e sentEntry, arrived bool)) {
	if p.unacknowledged == nil {
		return
	}
	for i := range p.unacknowledged {
		f := &p.unacknowledged[i]
		switch age := now.Sub(f.at); {
		case len(f.entries) == 0:
		case r.has(f.seq):
			p.end(f, true, done)
			p.backoff.Answered(now, f.at)
			p.link.losingSince = 0
			if p.bestRoundTrip == 0 || age < p.bestRoundTrip {
				p.bestRoundTrip = age
			}
		case age < lateAfter:
		case age >= 2*p.bestRoundTrip, int32(r.last-f.seq) >= overtakenBy:
			p.link.noteLoss(now, f.at) // the acknowledgement may have come through a relay
			p.end(f, false, done)
		}
	}
}

// dropOverdue calls done for each entry that was not acknowledged in time.
func (p *peer) dropOverdue(now limit.Instant, done func(e sentEntry, arrived bool)) {
	if p.unacknowledged == nil {
		return
	}
	timeout := p.backoff.Timeout(now, lostAfter)
	for i := range p.unacknowledged {
		if f := &p.unacknowledged[i]; len(f.entries) > 0 && now.Sub(f.at) >= timeout {
			p.link.noteLoss(now, f.at)
			p.end(f, false, done)
		}
	}
}

// end removes a frame from the window.
func (p *peer) end(f *sentFrame, arrived bool, done func(e sentEntry, arrived bool)) {
	for _, e := range f.entries {
		done(e, arrived)
	}
	f.entries = f.entries[:0]
	p.inFlight--
}

// delivered handles an entry that has arrived or is lost.
func (n *Node) delivered(now limit.Instant, p *peer, e sentEntry, arrived bool) {
	if !arrived {
		n.stats.Lost++
		n.postpone()
	}
	switch {
	case e.isHandOver:
		if l := n.ledgers.byKey[e.Key]; l != nil && l.moving.to == p.number {
			l.moving.delivered(arrived)
		}
	case !arrived:
		n.sendAgain(now, p, e)
	}
}

// sendAgain schedules a lost entry. It is sent with its value at that time.
func (n *Node) sendAgain(now limit.Instant, p *peer, e sentEntry) {
	if !e.isUpdate {
		n.counters.With(now, e.ID, false, func(c *estimate.Counter) { c.Estimate.ReportAgain() })
	} else if l := n.ledgers.byKey[e.Key]; l != nil {
		l.SendAgain(p.number)
		n.ledgers.markDirty(l)
	}
}

// watchFrames handles overdue frames, and sends the acknowledgements that are due.
func (n *Node) watchFrames(now limit.Instant, out Outbox) {
	n.watched.each(func(number int32) (stays bool) {
		p := n.byNumber(number)
		if p == nil {
			return false
		}
		p.dropOverdue(now, func(e sentEntry, arrived bool) { n.delivered(now, p, e, arrived) })
		if p.ackAt != 0 && now >= p.ackAt {
			n.acknowledge(now, p, out)
		}
		return p.inFlight > 0 || p.ackAt != 0 // the acknowledgement may have taken entries along
	})
}

// noteArrival notes a frame of counts and its acknowledgements. It reports whether the frame has
// new entries.
func (n *Node) noteArrival(now limit.Instant, p *peer, f *frame, out Outbox) bool {
	if f.acks {
		p.acknowledged(now, f.ack, func(e sentEntry, arrived bool) { n.delivered(now, p, e, arrived) })
	}
	if len(f.entries) == 0 {
		return false
	}
	repeated := p.received != (receivedFrames{}) && p.received.has(f.seq)
	p.received.note(f.seq)
	if p.ackAt == 0 {
		p.ackAt = now.Add(ackWait)
		n.watched.add(p.number)
	}
	p.unacked++
	if p.unacked >= ackEvery {
		n.acknowledge(now, p, out)
	}
	return !repeated
}

// acknowledge sends the next frame of counts early, or a separate frame if that has no entries.
func (n *Node) acknowledge(now limit.Instant, p *peer, out Outbox) {
	if p.out.entries > 0 {
		n.sendCounts(now, p, out)
		return
	}
	n.begin(&n.scratch, kindCounts)
	n.scratch.acknowledge(p.received)
	p.ackAt = 0
	p.unacked = 0
	n.send(now, p, &n.scratch, out)
}
