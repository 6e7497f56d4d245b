package transport

import (
	"context"
	"net/netip"

	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// Limits of a link's queue.
const (
	MaxQueuedFrames = maxQueuedFrames
	MaxQueuedBytes  = maxQueuedBytes
)

// Limit of the datagrams that are read between two Ticks.
const MaxBatch = maxBatch

// Limit of the peers that are not in the list.
const MaxUnlisted = maxUnlisted

// Node returns the node that t drives.
func (t *Transport) Node() Node { return t.opts.Node }

// Peers returns the current list, and the number of all peers. It returns nothing after the driver
// has ended.
func (t *Transport) Peers() (list []string, total int) {
	done := make(chan struct{})
	if t.enqueue(func(d *driver) {
		list = d.peers.list
		total = len(d.peers.byName)
		close(done)
	}) {
		select {
		case <-done:
		case <-t.ended:
		}
	}
	return list, total
}

// Connections returns the number of open TCP connections.
func (t *Transport) Connections() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.conns)
}

// BreakConnections closes every TCP connection without notice.
func (t *Transport) BreakConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.conns {
		c.Conn.Close()
	}
}

// Link is a link that does not run.
type Link struct{ l *link }

func NewLink() Link                      { return Link{newLink(nil, netip.AddrPort{}, 0)} }
func (l Link) Enqueue(frame []byte) bool { return l.l.enqueue(frame) }
func (l Link) Queued() (frames, b int)   { return l.l.frames, l.l.bytes }

// Driver is a driver whose steps a test calls.
type Driver struct{ d *driver }

// NewDriver returns a driver of t, whose only peer is t itself.
func NewDriver(t *Transport) Driver {
	d := Driver{newDriver(t, context.Background())}
	d.d.setPeers([]string{t.Addr().String()})
	return d
}

var _ gossip.Outbox = (*driver)(nil)

func (d Driver) Send(to string, frame []byte) { d.d.Send(to, frame) }

// ReadAvailable handles the datagrams in the socket, and returns their number.
func (d Driver) ReadAvailable() (int, error) {
	d.d.datagrams = 0
	err := d.d.readAvailable()
	return d.d.datagrams, err
}

func (d Driver) SetPeers(list ...string) { d.d.setPeers(list) }

// PeerCount returns the number of peers. HasPeer reports whether an address is one of them.
func (d Driver) PeerCount() int           { return len(d.d.peers.byName) }
func (d Driver) HasPeer(peer string) bool { return d.d.peers.byName[peer] != nil }

// NameOf returns the name that the node sees for an address.
func (d Driver) NameOf(address string) string {
	return d.d.peers.nameOf(netip.MustParseAddrPort(address))
}
