package gossip

import "github.com/sluice-dev/sluice/internal/limit"

// This file carries the frames of the other protocols, and watches whether they get through. If a peer
// answers none of them, this node probes it. The probes have two uses:
//
//   - If only the direct link is broken, they find a relay, as lost frames of counts do.
//   - If most of the pool answers no probe, this node is cut off. It knows that before membership lets
//     the others take over its keys, so it stops granting in time.
//
// While all peers answer, there are no probes.

// probing is the state of the probes to one peer.
type probing struct {
	heardAt      limit.Instant // last frame of another protocol
	waitingSince limit.Instant // first such frame to the peer since then; 0: none
	sentAt       limit.Instant // of the last probe
	unanswered   int           // probes
}

// Carrier is the Outbox for the other protocols. It sends their frames through a relay if the direct link
// is broken.
type Carrier struct {
	Node *Node
	Now  limit.Instant
	Out  Outbox
}

// Send implements Outbox.
func (c *Carrier) Send(to string, frame []byte) {
	n := c.Node
	p := c.Node.byAddr[to]
	if p == nil || p.State == Unreachable {
		c.Out.Send(to, frame)
		return
	}
	if c.Now.Sub(p.probing.heardAt) > answerTime { // otherwise it is probably an answer, which gets none
		n.await(c.Now, p)
	}
	if n.relay(c.Now, p) == nil {
		c.Out.Send(to, frame)
		return
	}
	n.begin(&n.scratch, kindTunnel)
	n.scratch.buf = append(n.scratch.buf, frame...)
	n.send(c.Now, p, &n.scratch, c.Out)
}

// Heard notes that a frame of another protocol has arrived from an address.
func (n *Node) Heard(now limit.Instant, from string) {
	switch p := n.byAddr[from]; {
	case p == nil:
	case !p.heard && p.State != Unreachable:
		n.await(now.Add(-probeAfter), p) // the other protocols drop its frames until an answer tells its incarnation
	default:
		p.probing = probing{heardAt: now}
	}
}

// Tunneled returns the frame of another protocol that the last call of Receive got through a relay, and the
// address of its sender. The frame is nil if there was none.
func (n *Node) Tunneled() (from string, frame []byte) { return n.tunneled.from, n.tunneled.frame }

// await notes that a peer owes an answer.
func (n *Node) await(now limit.Instant, p *peer) {
	if p.probing.waitingSince == 0 {
		p.probing.waitingSince = now
		n.awaited.add(p.number)
	}
}

// probe sends the probes that are due, and finds out whether this node is cut off.
func (n *Node) probe(now limit.Instant, out Outbox) {
	suspicious := false
	silent := 0
	n.probes = 0
	n.awaited.each(func(number int32) (stays bool) {
		p := n.byNumber(number)
		if p == nil || p.probing.waitingSince == 0 {
			return false
		}
		if p.State == Unreachable {
			p.probing = probing{}
			return false
		}
		n.probes++
		if waited := now.Sub(p.probing.waitingSince); waited >= probeAfter && now.Sub(p.probing.sentAt) >= min(max(probeEvery, waited/8), relayAfter) {
			suspicious = n.sendProbe(now, p, out) || suspicious
		}
		if !p.Guest && p.probing.unanswered > silentProbes {
			silent++
		}
		return true
	})
	if suspicious {
		n.probeAll(now)
	}
	if cutOff := silent > 0 && 2*(n.voters.expected-n.voters.reachable+silent) > n.voters.expected; cutOff != n.cutOff {
		n.cutOff = cutOff
		n.poolView = nil
	}
}

// sendProbe sends one probe, and reports whether the last one is lost.
func (n *Node) sendProbe(now limit.Instant, p *peer, out Outbox) (lost bool) {
	lost = p.probing.unanswered > 0
	if lost {
		p.link.noteLoss(now, p.probing.sentAt)
	}
	p.probing.sentAt = now
	p.probing.unanswered++
	n.begin(&n.scratch, kindProbe)
	n.send(now, p, &n.scratch, out)
	return lost
}

// probeAll probes all enforcers, because one is silent: the fault may be at this node.
func (n *Node) probeAll(now limit.Instant) {
	for _, p := range n.peers {
		if p != nil && !p.Guest && p.State != Unreachable {
			n.await(now.Add(-probeAfter), p)
		}
	}
}

// receiveSignal handles probes, their answers, tunnels and leave frames.
func (n *Node) receiveSignal(now limit.Instant, p *peer, f *frame, out Outbox) {
	switch f.kind {
	case kindProbe:
		n.begin(&n.scratch, kindProbeAck)
		n.send(now, p, &n.scratch, out)
	case kindProbeAck:
		p.probing = probing{heardAt: p.probing.heardAt}
		p.link.losingSince = 0
	case kindTunnel:
		p.probing = probing{heardAt: now}
		n.tunneled.from = p.Address
		n.tunneled.frame = f.payload
	case kindLeave:
		if !p.leaving {
			p.leaving = true
			n.rebuildRing(now)
		}
	}
}
