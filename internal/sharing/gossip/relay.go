package gossip

import (
	"fmt"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file relays frames around a broken link. Two nodes may not reach each other while others
// reach both. Membership then reports both as alive, since it also probes through other nodes. So
// the ring stays, and a third node relays what the two send to each other. Each sender decides
// that alone. While all links work, relays cost nothing.

// route names the sender and the receiver of a relayed frame, by the hashes of their names.
type route struct{ from, to uint64 }

// link is the state of the direct link to a peer.
type link struct {
	heardAt     limit.Instant // last direct frame from the peer
	losingSince limit.Instant // first lost frame since an acknowledgement; 0: none
	relayUntil  limit.Instant
	relayIndex  int // selects the relay among the peers
}

// noteFrame notes a frame from the peer. The peer may report that it receives nothing directly. A relayed
// probe means that its direct ones got no answer.
func (l *link) noteFrame(now limit.Instant, f *frame) {
	if !f.routed {
		l.heardAt = now
	}
	directProbesFailed := f.routed && f.kind == kindProbe
	if f.silentLink || directProbesFailed {
		l.relayUntil = now.Add(relayTime)
	}
}

// isSilent reports whether the peer's direct frames do not arrive.
func (l *link) isSilent(now limit.Instant) bool { return now.Sub(l.heardAt) > silentAfter }

// isBroken reports whether the link loses frames in either direction.
func (l *link) isBroken(now limit.Instant) bool { return l.isSilent(now) || now < l.relayUntil }

// noteLoss notes a lost frame. After relayAfter without a success, frames take a relay, or the
// next one.
func (l *link) noteLoss(now, sent limit.Instant) {
	switch {
	case l.losingSince == 0 || sent.Sub(l.losingSince) > 2*relayAfter: // lost entries are sent again earlier than that
		l.losingSince = sent
	case sent >= l.losingSince && now.Sub(l.losingSince) >= relayAfter: // and the frame took the current way
		if l.isBroken(now) {
			l.relayIndex++
		}
		l.relayUntil = now.Add(relayTime)
		l.losingSince = now
	}
}

// relay returns the node that relays frames to a peer. It returns nil if the link works, or if
// there is no relay.
func (n *Node) relay(now limit.Instant, p *peer) *peer {
	if p.State == Unreachable || !p.link.isBroken(now) {
		return nil
	}
	if q := n.findRelay(now, p, false); q != nil {
		return q
	}
	return n.findRelay(now, p, true) // guests come last, because they may stop at any time
}

// findRelay returns the current or the next relay to a peer, either among the guests or among the enforcers.
func (n *Node) findRelay(now limit.Instant, p *peer, guest bool) *peer {
	for range n.peers {
		q := n.peers[(int(p.number)+p.link.relayIndex)%len(n.peers)]
		if q != nil && q != p && q.Guest == guest && q.canRelay(now) {
			return q
		}
		p.link.relayIndex++
	}
	return nil
}

// canRelay reports whether p can pass this node's frames on to other peers.
func (p *peer) canRelay(now limit.Instant) bool {
	return p.State == Alive && p.heard && !p.link.isBroken(now)
}

// originalSender returns the node that sent a frame, which may have arrived through the peer p. If
// the frame is for another node, it passes it on and returns nil. No frame is relayed twice.
func (n *Node) originalSender(p *peer, f *frame, data []byte, out Outbox) (*peer, error) {
	if !f.routed {
		return p, nil
	}
	from, to := n.byHash(f.route.from), n.byHash(f.route.to)
	switch mine := f.route.to == n.hash; {
	case mine && from != nil:
		return from, nil
	case mine || from != p:
		n.stats.Strange++
		return nil, fmt.Errorf("%w: relayed by %s", ErrStranger, p.Address)
	case to != nil && to.State != Unreachable:
		n.stats.Passed++
		n.transmit(to, data, out)
	}
	return nil, nil
}

// byHash returns the peer with the hash of a name, or nil. If two had the name one after the
// other, it returns the reachable one.
func (n *Node) byHash(hash uint64) (found *peer) {
	for _, p := range n.peers {
		if p == nil || p.hash != hash {
			continue
		}
		if found == nil || found.State == Unreachable {
			found = p
		}
	}
	return found
}
