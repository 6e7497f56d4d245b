package transport

import (
	"net/netip"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
)

// The first byte of a datagram of seal.Probe.
const (
	kindProbe  = 1
	kindAnswer = 2
)

// A probe is as long as the longest frame, because some paths drop only large datagrams. Its answer goes by UDP too, so
// both peers use TCP if one direction is blocked.
var (
	probePayload  = [MaxDatagram]byte{kindProbe}
	answerPayload = [1]byte{kindAnswer}
)

// PeersOverTCP returns the addresses of the peers that get all frames by TCP, in order.
func (t *Transport) PeersOverTCP() (addresses []string) {
	for address := range t.packetLinks.Range {
		addresses = append(addresses, address.(netip.AddrPort).String())
	}
	slices.Sort(addresses)
	return addresses
}

// setProbed starts to probe the listed peers, and forgets the paths to all others.
func (d *driver) setProbed(names []string) {
	before := d.probed
	d.probed = map[netip.AddrPort]*peer{}
	for _, name := range names {
		if p := d.peers.byName[name]; p != nil {
			d.probed[p.address] = p
		}
	}
	for address, p := range before {
		if d.probed[address] != p {
			p.path = path{}
			d.endFallback(p)
		}
	}
	d.nextProbe = time.Time{}
}

// sendProbes sends the probes that are due.
func (d *driver) sendProbes(now time.Time) {
	if now.Before(d.nextProbe) {
		return
	}
	d.nextProbe = now.Add(probeIdle)
	for _, p := range d.probed {
		if !now.Before(p.path.due()) {
			_ = d.sendDatagram(seal.Probe, probePayload[:], p.address) // a probe that a local firewall refuses is lost
			p.path.noteProbe(now)
			d.followPath(p)
		}
		d.scheduleProbe(p)
	}
}

// scheduleProbe makes the driver wake for the next probe to a peer.
func (d *driver) scheduleProbe(p *peer) { d.nextProbe = earlier(d.nextProbe, p.path.due()) }

// receiveProbe handles a probe, or its answer.
func (d *driver) receiveProbe(from netip.AddrPort, payload []byte) {
	switch p := d.probed[from]; {
	case len(payload) == 0:
		d.counters.drop(garbled)
	case payload[0] == kindProbe:
		_ = d.sendDatagram(seal.Probe, answerPayload[:], from) // the peer notices a missing answer
	case payload[0] == kindAnswer && p != nil:
		before := p.path.state
		p.path.noteAnswer()
		if before == overTCP && p.path.state == overUDP {
			d.opts.Log.Info("UDP reaches a peer again", "peer", from)
		}
		d.followPath(p)
		d.scheduleProbe(p)
	}
}

// followPath opens or ends the links that the state of a peer's path calls for.
func (d *driver) followPath(p *peer) {
	switch {
	case p.path.state == overUDP && p.packets != nil:
		d.endFallback(p)
	case p.path.state == connecting && p.packets == nil:
		p.packets = d.startLink(p, seal.Packets)
	case p.path.state == overTCP:
		if _, known := d.packetLinks.Swap(p.address, p.packets); !known {
			d.opts.Log.Info("UDP does not reach a peer; sharing counts with it by TCP", "peer", p.address)
		}
	}
}

func (d *driver) endFallback(p *peer) {
	d.packetLinks.Delete(p.address)
	p.endLinks()
}

// noteConnection is the driver's task after a link has connected.
func (d *driver) noteConnection(l *link) {
	if p := d.probed[l.to]; p != nil && p.packets == l {
		p.path.noteConnection()
		d.scheduleProbe(p)
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
