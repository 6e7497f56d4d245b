package membership

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// Link transports the messages of membership. It authenticates and encrypts, so everything it
// delivers was sent by an enforcer of the pool. Its methods are safe for concurrent use. Its
// owner closes it after Run has returned.
type Link[P Packet] interface {
	// WriteTo sends a datagram of at most MaxPacket bytes to ip:port, and returns the time of
	// sending. The datagram may be lost without an error. The caller may reuse b afterwards.
	WriteTo(b []byte, address string) (time.Time, error)

	// Packets delivers incoming datagrams. The Link drops datagrams while the buffer is full.
	Packets() <-chan P

	// Dial opens a stream to ip:port. Ctx limits how long that takes.
	Dial(ctx context.Context, address string) (net.Conn, error)

	// Streams delivers incoming streams. They support deadlines.
	Streams() <-chan net.Conn
}

// Packet is a datagram with its sender and its time of arrival. Data belongs to the reader. A
// package that provides a Link has its own type of this form.
type Packet interface {
	~struct {
		Data []byte
		From netip.AddrPort
		At   time.Time
	}
}

// MaxPacket is the size of the largest datagram that membership sends, in bytes. The Link adds
// up to 100 bytes. The sum fits the smallest packet that every IPv6 network carries: 1280
// bytes, 48 of them headers (RFC 8200).
const MaxPacket = 1132

type packet struct {
	Data []byte
	From netip.AddrPort
	At   time.Time
}

// transport is a memberlist.Transport that delivers nothing until startReading is called.
type transport interface {
	memberlist.Transport
	startReading()
}

// adapter implements transport with a Link.
type adapter[P Packet] struct {
	link    Link[P]
	calls   <-chan net.Conn
	self    netip.AddrPort
	packets chan *memberlist.Packet
	streams chan net.Conn

	// ctx ends with Shutdown. memberlist passes no contexts, so it is stored here.
	ctx    context.Context
	cancel context.CancelFunc
	pumps  sync.WaitGroup
}

var errStopped = errors.New("membership has stopped")

// adapt returns the transport for a link, which gets its incoming streams from calls.
func adapt[P Packet](link Link[P], calls <-chan net.Conn, self netip.AddrPort) transport {
	a := &adapter[P]{link: link, calls: calls, self: self, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

// startReading passes the datagrams and streams of the link to memberlist, until Shutdown.
func (a *adapter[P]) startReading() {
	a.pumps.Go(func() {
		defer panics.Recover()
		pump(a.ctx, a.link.Packets(), a.packets, func(p P) *memberlist.Packet {
			from := packet(p)
			return &memberlist.Packet{Buf: from.Data, From: net.UDPAddrFromAddrPort(from.From), Timestamp: from.At}
		})
	})
	a.pumps.Go(func() {
		defer panics.Recover()
		pump(a.ctx, a.calls, a.streams, a.closeOnShutdown)
	})
}

// pump forwards items until ctx ends or the link closes its channel.
func pump[In, Out any](ctx context.Context, in <-chan In, out chan<- Out, convert func(In) Out) {
	for {
		select {
		case <-ctx.Done():
			return
		case item, ok := <-in:
			if !ok {
				return
			}
			select {
			case <-ctx.Done():
				return
			case out <- convert(item):
			}
		}
	}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (a *adapter[P]) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return a.self.Addr().AsSlice(), int(a.self.Port()), nil
}

// WriteTo implements memberlist.Transport.
func (a *adapter[P]) WriteTo(b []byte, address string) (time.Time, error) {
	if a.ctx.Err() != nil {
		return time.Time{}, errStopped
	}
	return a.link.WriteTo(b, address)
}

// PacketCh implements memberlist.Transport.
func (a *adapter[P]) PacketCh() <-chan *memberlist.Packet { return a.packets }

// DialTimeout implements memberlist.Transport.
func (a *adapter[P]) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(a.ctx, timeout)
	defer cancel()
	conn, err := a.link.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return a.closeOnShutdown(conn), nil
}

// closeOnShutdown makes Shutdown close a stream, so that no reader waits for its deadline.
func (a *adapter[P]) closeOnShutdown(c net.Conn) net.Conn {
	return &stream{Conn: c, keepOpen: context.AfterFunc(a.ctx, panics.Func(func() { _ = c.Close() }))}
}

type stream struct {
	net.Conn
	keepOpen func() bool
}

// Close implements net.Conn.
func (s *stream) Close() error {
	s.keepOpen()
	return s.Conn.Close()
}

// StreamCh implements memberlist.Transport.
func (a *adapter[P]) StreamCh() <-chan net.Conn { return a.streams }

// Shutdown implements memberlist.Transport. The link stays open.
func (a *adapter[P]) Shutdown() error {
	a.cancel()
	a.pumps.Wait()
	return nil
}
