package transport

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
)

const (
	// packetQueue and streamQueue limit the datagrams and streams that membership has not taken
	// yet.
	packetQueue = 256
	streamQueue = 16
)

// Channel carries the messages of the membership protocol over the sockets of a Transport. They
// are sealed like gossip. Incoming datagrams and streams wait in Packets and Streams. When these
// are full, the transport drops and counts new ones. A Channel is safe for concurrent use.
type Channel struct {
	t       *Transport
	packets chan Packet
	streams chan net.Conn
	closed  chan struct{}
	once    sync.Once

	mu  sync.Mutex // guards out
	out []byte     // buffer for the datagram that is being sent
}

// Packet is a received datagram.
type Packet struct {
	Data []byte         // a copy that the receiver may keep
	From netip.AddrPort // gossip address of the sender
	At   time.Time      // when it was read
}

func newChannel(t *Transport) *Channel {
	return &Channel{
		t: t, packets: make(chan Packet, packetQueue), streams: make(chan net.Conn, streamQueue),
		closed: make(chan struct{}), out: make([]byte, 0, maxPacket),
	}
}

// WriteTo sends one datagram of at most MaxDatagram bytes to an address, ip:port. It returns the
// time of sending. It also works before Run.
func (c *Channel) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return time.Time{}, fmt.Errorf("membership address: %w: write ip:port", err)
	}
	if len(b) > MaxDatagram {
		return time.Time{}, fmt.Errorf("datagram of %d bytes: send at most %d, or use a stream", len(b), MaxDatagram)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed() {
		return time.Time{}, net.ErrClosed
	}
	if l, overTCP := c.t.packetLinks.Load(unmap(to)); overTCP {
		if !l.(*link).enqueue(b) {
			c.t.counters.drop(queueFull)
		}
		return time.Now(), nil // after an error, membership would not suspect a dead peer
	}
	c.out = c.t.sealer.Seal(c.out[:0], seal.Membership, b)
	if err := c.t.socket.writeTo(c.out, to); err != nil {
		c.t.counters.drop(sendFailed)
		return time.Time{}, err
	}
	c.t.counters.membershipSent.count(len(c.out))
	return time.Now(), nil
}

// Packets returns the received datagrams. The channel is never closed.
func (c *Channel) Packets() <-chan Packet { return c.packets }

// Dial opens a stream to an address, host:port.
func (c *Channel) Dial(ctx context.Context, address string) (net.Conn, error) {
	if c.isClosed() {
		return nil, net.ErrClosed
	}
	conn, err := c.t.dial(ctx, net.Dialer{}, seal.Membership, address)
	if err != nil {
		return nil, err // conn would be an interface with a nil pointer, which is not nil
	}
	return conn, nil
}

// Streams returns the streams that peers have opened. The channel is never closed.
func (c *Channel) Streams() <-chan net.Conn { return c.streams }

// Close stops sending and receiving, and closes the streams that still wait in Streams. The sockets
// stay open.
func (c *Channel) Close() error {
	c.once.Do(func() { close(c.closed) })
	for {
		select {
		case conn := <-c.streams:
			_ = conn.Close() // unused
		default:
			return nil
		}
	}
}

func (c *Channel) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

// enqueuePacket adds a datagram to Packets, or drops it. Size is the one on the wire.
func (c *Channel) enqueuePacket(from netip.AddrPort, payload []byte, size int) {
	if !c.isClosed() {
		select {
		case c.packets <- Packet{Data: bytes.Clone(payload), From: from, At: time.Now()}:
			c.t.counters.membershipReceived.count(size)
			return
		default:
		}
	}
	c.t.counters.drop(membershipFull)
}

// enqueueStream adds a stream to Streams, or closes it.
func (c *Channel) enqueueStream(conn net.Conn) {
	if !c.isClosed() {
		select {
		case c.streams <- conn:
			if c.isClosed() {
				_ = c.Close() // a concurrent Close may have missed this stream
			}
			return
		default:
		}
	}
	c.t.counters.drop(membershipFull)
	_ = conn.Close() // unused
}
