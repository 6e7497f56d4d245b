package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/internal/process/network"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// dialTimeout limits the time for opening a connection, handshake included. handshakeTimeout
	// limits the handshake of an incoming one.
	dialTimeout      = 2 * time.Second
	handshakeTimeout = 2 * time.Second

	// maxHandshakes limits the incoming connections that have not proved yet that they have a key.
	// maxConnections limits all incoming connections.
	maxHandshakes  = 64
	maxConnections = 2048

	// acceptBackoff is how long the listener waits after an error. The usual error is that the
	// process has too many open files.
	acceptBackoff = 100 * time.Millisecond
)

// tracked is a connection that the transport closes when it stops.
type tracked struct {
	net.Conn
	t *Transport
}

// Close implements net.Conn.
func (c *tracked) Close() error {
	c.t.mu.Lock()
	delete(c.t.conns, c)
	c.t.mu.Unlock()
	return c.Conn.Close()
}

// track registers a connection, so that the transport closes it when it stops. It closes conn and
// returns nil if the transport has stopped, or if conn is incoming and there are maxConnections.
func (t *Transport) track(conn net.Conn, incoming bool) *tracked {
	c := &tracked{conn, t}
	t.mu.Lock()
	ok := !t.shut && (!incoming || len(t.conns) < maxConnections)
	if ok {
		t.conns[c] = struct{}{}
	}
	t.mu.Unlock()
	if ok {
		return c
	}
	_ = conn.Close() // unused
	return nil
}

// disconnect closes every connection. Later ones are closed at once.
func (t *Transport) disconnect() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.shut = true
	for c := range t.conns {
		_ = c.Conn.Close() // an error changes nothing
	}
	clear(t.conns)
}

// dial opens a stream to an address, host:port, and proves that this side has a key.
func (t *Transport) dial(ctx context.Context, dialer net.Dialer, channel seal.Channel, address string) (*seal.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	local := t.Addr()
	conn, err := dialFrom(ctx, dialer, local, address)
	if err != nil {
		return nil, err
	}
	c := t.track(conn, false)
	if c == nil {
		return nil, net.ErrClosed
	}
	stop := context.AfterFunc(ctx, panics.Func(func() { _ = c.SetDeadline(longAgo) }))
	stream, err := seal.Client(c, t.opts.Keys, channel, local.Port())
	if !stop() {
		err = errors.Join(ctx.Err(), err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, errors.Join(err, c.Close()))
	}
	return stream, nil
}

// dialFrom opens a TCP connection for a transport that listens at local.
func dialFrom(ctx context.Context, dialer net.Dialer, local netip.AddrPort, address string) (net.Conn, error) {
	if n := network.Replacement(); n != nil {
		return n.Dial(local.String(), address)
	}
	if ip := local.Addr(); !ip.IsUnspecified() {
		// Peers identify this node by the source address of its datagrams.
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))
	}
	return dialer.DialContext(ctx, "tcp", address)
}

// accept accepts connections until ctx ends or the listener is closed.
func (t *Transport) accept(ctx context.Context) {
	for {
		conn, err := t.listener.Accept()
		switch {
		case err == nil:
			t.startStream(conn)
		case isClosed(err):
			return
		default:
			t.log.warn("cannot accept a TCP connection", t.Addr(), err)
			select {
			case <-time.After(acceptBackoff):
			case <-ctx.Done():
				return
			}
		}
	}
}

// startStream handles an incoming connection, or closes it if there are too many.
func (t *Transport) startStream(conn net.Conn) {
	select {
	case t.handshakes <- struct{}{}:
	default:
		t.counters.drop(tooManyConnections)
		_ = conn.Close() // unused
		return
	}
	c := t.track(conn, true)
	if c == nil {
		<-t.handshakes
		t.counters.drop(tooManyConnections)
		return
	}
	t.streams.Go(panics.Func(func() { t.serveStream(c) }))
}

// serveStream does the handshake of an incoming stream, and then receives its frames. It passes
// streams of membership to the Channel.
func (t *Transport) serveStream(c *tracked) {
	from := remote(c)
	err := c.SetDeadline(time.Now().Add(handshakeTimeout))
	var stream *seal.Conn
	if err == nil {
		stream, err = seal.Server(c, t.opts.Keys, t.Addr().Port())
	}
	if err == nil {
		err = c.SetDeadline(time.Time{})
	}
	<-t.handshakes
	switch {
	case err != nil:
		t.countError(from, err)
		_ = c.Close() // unused
	case stream.Channel() == seal.Membership:
		t.channel.enqueueStream(stream)
	default:
		t.receiveLink(stream, netip.AddrPortFrom(from.Addr(), stream.PeerPort()))
	}
}

// receiveLink passes what a peer's link sends to the node, or to membership.
func (t *Transport) receiveLink(stream *seal.Conn, from netip.AddrPort) {
	defer func() { _ = stream.Close() }() // only the peer sends over it
	frames := &inbox{from: from, taken: make(chan struct{}, 1)}
	for {
		record, err := stream.ReadRecord()
		if err != nil {
			t.countError(from, err)
			return
		}
		size := len(record) + seal.RecordOverhead
		if stream.Channel() == seal.Packets {
			t.channel.enqueuePacket(from, record, size)
			continue
		}
		t.counters.receivedTCP.count(size)
		if !frames.put(t, record) {
			return
		}
	}
}

// countError counts and logs the end of a stream if the cause was an error of package seal. Other
// streams end because a peer has stopped or the network failed.
func (t *Transport) countError(from netip.AddrPort, err error) {
	if r, ok := reasonOf(err); ok {
		t.counters.drop(r)
		t.log.warn("gossip stream dropped", from, err)
	}
}

// remote returns the address of the other side.
func remote(c net.Conn) netip.AddrPort {
	if a, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return unmap(a.AddrPort())
	}
	return netip.AddrPort{}
}
