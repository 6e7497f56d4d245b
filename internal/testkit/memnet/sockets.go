package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/process/network"
)

var loopback = netip.MustParseAddr("127.0.0.1")

// Test runs a test in a bubble of testing/synctest, in which a new Network replaces that of the operating system.
// The replacement applies to the whole process, so the test cannot be parallel. Call t.Run outside of Test.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Setenv("SLUICE_TEST_IN_MEMORY", "true") // only for its panic in a parallel test
	defer network.Replace(nil)
	synctest.Test(t, func(t *testing.T) {
		network.Replace(New(t, 1))
		test(t)
	})
}

// FreeAddress returns a loopback address that the network has not used yet.
func (n *Network) FreeAddress() string { return n.newPort(loopback).String() }

func (n *Network) newPort(ip netip.Addr) netip.AddrPort {
	const first = 20_000
	return netip.AddrPortFrom(ip, uint16(first+n.usedPorts.Add(1)))
}

// port is a bound address, for streams or for datagrams.
type port struct {
	inbox
	network *Network
	key     portKey
}

type portKey struct {
	protocol string // tcp or udp
	address  netip.AddrPort
}

func (n *Network) bind(protocol, address string) (*port, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	if at.Port() == 0 {
		at = n.newPort(at.Addr())
	}
	p := &port{network: n, key: portKey{protocol, at}}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ports[p.key] != nil {
		return nil, &net.OpError{Op: "listen", Net: protocol, Err: syscall.EADDRINUSE}
	}
	n.ports[p.key] = p
	return p, nil
}

// Close frees the address, and closes the connections that still wait for Accept.
func (p *port) Close() error {
	p.network.mu.Lock()
	if p.network.ports[p.key] == p {
		delete(p.network.ports, p.key)
	}
	p.network.mu.Unlock()
	for _, left := range p.close() {
		if left.conn != nil {
			_ = left.conn.Close() // never fails
		}
	}
	return nil
}

// deliver reports whether a parcel has reached an open port.
func (n *Network) deliver(from string, to portKey, p parcel) bool {
	n.mu.Lock()
	receiver := n.ports[to]
	n.mu.Unlock()
	return receiver != nil && !n.severed(from, to.address.String()) && receiver.put(p)
}

// severed reports whether the link between two addresses is broken. A caller without an address reaches everyone.
func (n *Network) severed(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut != nil && from != "" && to != "" && n.cut(from, to)
}

// filters reports whether DropDatagrams applies to a datagram.
func (n *Network) filters(from, to netip.AddrPort, size int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.filter != nil && n.filter(from.String(), to.String(), size)
}

// ListenPacket implements network.Network.
func (n *Network) ListenPacket(address string) (network.PacketConn, error) {
	p, err := n.bind("udp", address)
	if err != nil {
		return nil, err
	}
	return packetConn{p}, nil
}

type packetConn struct{ *port }

func (c packetConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(c.key.address) }

func (c packetConn) ReadFromUDPAddrPort(b []byte) (n int, from netip.AddrPort, err error) {
	err = c.take(func(p *parcel) bool {
		n = copy(b, p.data)
		from = p.from
		return true
	})
	return n, from, err
}

func (c packetConn) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	if from := c.key.address; !c.network.lost() && !c.network.filters(from, to, len(b)) {
		c.network.deliver(from.String(), portKey{"udp", to}, parcel{data: bytes.Clone(b), from: from})
	}
	return len(b), nil
}

// Listen implements network.Network.
func (n *Network) Listen(address string) (net.Listener, error) {
	p, err := n.bind("tcp", address)
	if err != nil {
		return nil, err
	}
	return listener{p}, nil
}

type listener struct{ *port }

func (l listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.key.address) }

func (l listener) Accept() (accepted net.Conn, err error) {
	err = l.take(func(p *parcel) bool {
		accepted = p.conn
		return true
	})
	return accepted, err
}

// Dial implements network.Network. A broken link refuses the connection, as the host of a killed process does.
func (n *Network) Dial(from, to string) (net.Conn, error) {
	target, err := netip.ParseAddrPort(to)
	if err != nil {
		return nil, err
	}
	ip := loopback
	if source, err := netip.ParseAddrPort(from); err == nil {
		ip = source.Addr()
	}
	near := &conn{network: n, name: from, address: n.newPort(ip)}
	far := &conn{network: n, name: to, address: target, peer: near}
	near.peer = far
	if !n.deliver(from, portKey{"tcp", target}, parcel{conn: far}) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: far.LocalAddr(), Err: syscall.ECONNREFUSED}
	}
	return near, nil
}

// conn is one end of a stream.
type conn struct {
	inbox
	network *Network
	name    string // the address that Sever sees
	address netip.AddrPort
	peer    *conn
	ended   atomic.Bool // Close was called
}

func (c *conn) Read(b []byte) (n int, err error) {
	atEnd := false
	err = c.take(func(p *parcel) bool {
		atEnd = p.end
		n = copy(b, p.data)
		p.data = p.data[n:]
		return len(p.data) == 0 && !p.end
	})
	switch {
	case err != nil:
		return 0, &net.OpError{Op: "read", Net: "tcp", Err: err}
	case atEnd:
		return 0, io.EOF
	}
	return n, nil
}

// Write succeeds even if the peer has closed the stream, like the first write to a real socket.
func (c *conn) Write(b []byte) (int, error) {
	switch {
	case c.ended.Load():
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: net.ErrClosed}
	case c.network.severed(c.name, c.peer.name):
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: syscall.ECONNRESET}
	case len(b) > 0:
		c.peer.put(parcel{data: bytes.Clone(b)})
	}
	return len(b), nil
}

func (c *conn) Close() error {
	if !c.ended.Swap(true) {
		c.close()
		c.peer.put(parcel{end: true})
	}
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.address) }
func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

func (c *conn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

// SetWriteDeadline does nothing, because a write never waits.
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
