package transport

import (
	"fmt"
	"net/netip"
	"slices"
)

// maxUnlisted limits the peers that are not in the list. A few exist for a short time, because the
// node learns of a new peer shortly before the transport or after it.
const maxUnlisted = 1024

// peer is a receiver of frames.
type peer struct {
	address netip.AddrPort // unmapped
	name    string         // address as text
	path    path

	// Membership has its own link, so that its probes never wait behind a hand-over.
	frames  *link // nil until a frame needs TCP
	packets *link // nil while the path is overUDP
}

// endLinks makes the links send their queues and end, and returns them.
func (p *peer) endLinks() (ending []*link) {
	for _, l := range []*link{p.frames, p.packets} {
		if l != nil {
			l.end()
			ending = append(ending, l)
		}
	}
	p.frames = nil
	p.packets = nil
	return ending
}

// peerTable finds peers by name when the node sends frames, and by address when they arrive. Only
// the driver uses it.
type peerTable struct {
	list      []string // from SetPeers
	listed    int      // number of names from list in byName
	byName    map[string]*peer
	byAddress map[netip.AddrPort]*peer // a peer may have several names, such as IPv4 in IPv6 form
}

func newPeerTable() peerTable {
	return peerTable{byName: map[string]*peer{}, byAddress: map[netip.AddrPort]*peer{}}
}

// find returns the peer with a name, ip:port. It creates a missing one, which stays until replace.
// If there are maxUnlisted of these, find removes them all first.
func (t *peerTable) find(name string) (*peer, error) {
	if p, ok := t.byName[name]; ok {
		return p, nil
	}
	if len(t.byName)-t.listed >= maxUnlisted {
		_ = t.replace(t.list) // setPeers has logged the error
	}
	return t.add(name, t.byAddress)
}

// nameOf returns an address as text. It does not allocate if the address is that of a peer.
func (t *peerTable) nameOf(address netip.AddrPort) string {
	if p, ok := t.byAddress[address]; ok {
		return p.name
	}
	return address.String()
}

// replace sets the list, and removes all other peers. Their links send their queues and end.
// Replace skips names that are not ip:port, and returns an error for one of them.
func (t *peerTable) replace(names []string) error {
	old := t.byAddress
	*t = newPeerTable()
	t.list = slices.Clone(names)
	var failed error
	for _, name := range names {
		if _, err := t.add(name, old); err != nil {
			failed = err
		}
	}
	t.listed = len(t.byName)
	for address, p := range old {
		if t.byAddress[address] == nil {
			p.endLinks()
		}
	}
	return failed
}

// add adds a name. It reuses the peer in known that has the same address, if there is one.
func (t *peerTable) add(name string, known map[netip.AddrPort]*peer) (*peer, error) {
	address, err := netip.ParseAddrPort(name)
	if err != nil {
		return nil, fmt.Errorf("peer %q: %w: write ip:port", name, err)
	}
	address = unmap(address)
	p := known[address]
	if p == nil {
		p = &peer{address: address, name: address.String()}
	}
	t.byName[name] = p
	t.byAddress[address] = p
	return p, nil
}
