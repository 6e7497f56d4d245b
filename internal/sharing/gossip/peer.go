package gossip

import (
	"encoding/binary"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// peer is another node.
type peer struct {
	Member
	number int32  // in estimate.OwnerRef and estimate.Sender; new after a restart
	hash   uint64 // of the name

	// The incarnations of the last frame and of the one before. They are random numbers without
	// an order, so a late frame of the former incarnation is recognised by its value.
	incarnation, formerIncarnation uint64

	heard           bool // it has sent a frame
	lastHeard       limit.Instant
	unansweredSince limit.Instant // first frame with entries since lastHeard; 0: none
	joined          bool          // before that it owns no counters
	leaving         bool          // it has sent a leave frame; membership reports that up to 100 ms later
	awaits          bool          // it waits for volumes
	awaitsNone      bool          // it has said that it does not, after it had joined
	reachableAt     limit.Instant // when it entered the view, or became reachable again
	unreachableAt   limit.Instant // when it last became unreachable
	lostPlace       bool          // see endPlaces
	treatedAs       treatment
	link            link
	probing         probing

	greetAt   limit.Instant // when to send the next hello frame
	greetings int           // hello frames left at greetAgain
	pull      pull          // this node's request for the peer's counters
	serving   serving       // this node's answer to the peer's request

	out     writer        // the next frame of counts, if it has entries
	pending []sentEntry   // its entries
	sendAt  limit.Instant // when to send it

	seq            uint32             // of the last frame with entries
	unacknowledged *[window]sentFrame // by seq; nil before the first one
	inFlight       int                // frames in unacknowledged
	backoff        pool.Backoff
	bestRoundTrip  limit.Span // shortest time to an acknowledgement; 0: none yet

	received receivedFrames
	ackAt    limit.Instant // when to acknowledge; 0: nothing new
	unacked  int           // frames received since the last acknowledgement
}

func (p *peer) isLeaving() bool { return p.State == Leaving || p.leaving }

// greetAll tells all peers at once that this node has joined, or is leaving.
func (n *Node) greetAll(now limit.Instant) {
	for _, p := range n.peers {
		if p != nil {
			p.greetAt = now
			p.greetings = joinGreetings
		}
	}
}

// greet sends the hello frames that are due. They carry the name and the seed of this node.
func (n *Node) greet(now limit.Instant, out Outbox) {
	for _, p := range n.peers {
		if p != nil && now >= p.greetAt {
			n.hello(now, p, out)
		}
	}
}

func (n *Node) hello(now limit.Instant, p *peer, out Outbox) {
	p.greetAt = now.Add(greetEvery)
	if p.greetings > 0 {
		p.greetAt = now.Add(greetAgain)
		if n.leaving && p.greetings == joinGreetings {
			p.greetAt = now.Add(leaveAgain)
		}
		p.greetings--
	}
	if p.link.isSilent(now) && now.Sub(p.lastHeard) > silentAfter { // the relay does not work either
		p.link.relayIndex++
	}
	w := &n.scratch
	n.begin(w, kindHello)
	w.buf[2] |= flagIf(n.volumes.awaits(), flagAwaits)
	w.buf = append(w.buf, n.seed.Value[:]...)
	w.buf = binary.BigEndian.AppendUint64(w.buf, uint64(n.seed.Born))
	w.buf = append(w.buf, n.name...)
	n.send(now, p, w, out)
	if n.leaving {
		n.begin(w, kindLeave)
		n.send(now, p, w, out)
	}
}

// noteSender notes what a frame's header says about its sender. It reports whether to use the
// rest of the frame.
func (n *Node) noteSender(now limit.Instant, p *peer, f *frame, out Outbox) bool {
	switch {
	case f.incarnation == p.incarnation:
	case f.incarnation == p.formerIncarnation:
		return false
	case p.incarnation == 0:
		p.incarnation = f.incarnation
		n.poolView = nil
	default: // the peer has restarted, and has lost its ledgers
		p.formerIncarnation, p.incarnation = p.incarnation, f.incarnation
		p.greetAt = now
		p.serving = serving{}
		n.renumber(now, p)
		n.rebuildRing(now)
	}
	p.heard = true
	p.lastHeard = now
	p.unansweredSince = 0
	p.link.noteFrame(now, f)
	sameSeed := f.tag == n.seed.tag()
	switch {
	case f.kind == kindHello:
		sameSeed = n.agree(now, p, f, out)
	case !sameSeed:
		n.stats.Foreign++
		p.greetAt = min(p.greetAt, now.Add(greetAgain))
	}
	announcedJoin := f.joined || p.joined // a frame from before the join may be late
	if joined := announcedJoin && sameSeed; joined != p.joined {
		p.joined = joined
		p.greetAt = now // the peer may not know yet that this node has joined
		n.rebuildRing(now)
	}
	if f.kind == kindHello && (sameSeed || n.mayYieldTo(f)) {
		n.noteAwaits(now, p, f)
	}
	return sameSeed
}

// silentSince returns the time since which a peer that is down has admitted nothing. It would
// have answered earlier frames. 0 means unknown, because there was no such frame.
func (p *peer) silentSince(now limit.Instant) limit.Instant {
	if p.unansweredSince == 0 {
		return 0
	}
	return min(now, p.unansweredSince.Add(ackWait+lateAfter))
}

// begin starts a frame of this node.
func (n *Node) begin(w *writer, k kind) {
	w.begin(k, n.mayOwn(), n.incarnation, n.sentTag(k))
}

// addEntry makes room for one more entry in the next frame to a peer. Wait is how long the entry
// may wait for others. The caller then writes the entry to p.out.
func (n *Node) addEntry(now limit.Instant, p *peer, out Outbox, e sentEntry, wait limit.Span) {
	if p.out.entries > 0 && p.out.full() {
		n.sendCounts(now, p, out)
	}
	if p.out.entries == 0 {
		n.begin(&p.out, kindCounts)
		p.sendAt = limit.Never
		p.out.acknowledge(p.received)
		n.filling.add(p.number)
	}
	if wait == 0 { // its loss must be noticed on time
		n.pace.alert(now)
	}
	p.sendAt = min(p.sendAt, now.Add(wait))
	p.pending = append(p.pending, e)
}

// flush sends the frames of counts that are due.
func (n *Node) flush(now limit.Instant, out Outbox) {
	n.filling.each(func(number int32) (stays bool) {
		p := n.byNumber(number)
		if p == nil {
			return false
		}
		mayWaitForMore := now < p.sendAt && !n.leaving
		if p.out.entries > 0 && !mayWaitForMore {
			n.sendCounts(now, p, out)
		}
		return p.out.entries > 0
	})
}

func (n *Node) sendCounts(now limit.Instant, p *peer, out Outbox) {
	if p.unansweredSince == 0 {
		p.unansweredSince = now
	}
	p.seq++
	p.out.updateAcknowledged(p.received)
	p.out.writeAges(now)
	p.ackAt = 0
	p.unacked = 0
	p.recordSent(now)
	n.watched.add(p.number)
	n.send(now, p, &p.out, out)
}

// send sends a frame with the number of the last one that had entries. If the link is broken, the
// frame goes through a relay. Hello frames take both ways, to find out when the link works again.
func (n *Node) send(now limit.Instant, p *peer, w *writer, out Outbox) {
	frame := w.number(p.seq)
	w.entries = 0
	if p.link.isSilent(now) {
		w.reportSilentLink()
	}
	relay := n.relay(now, p)
	if relay == nil || kind(frame[1]) == kindHello {
		n.transmit(p, frame, out)
	}
	if relay != nil {
		n.transmit(relay, w.routed(route{from: n.hash, to: p.hash}), out)
	}
}

// transmit gives a frame to the network, and counts it.
func (n *Node) transmit(p *peer, frame []byte, out Outbox) {
	n.stats.Sent++
	n.stats.SentBytes += uint64(len(frame))
	out.Send(p.Address, frame)
}
