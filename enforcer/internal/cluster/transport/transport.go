// Package transport connects an enforcer's node to those of its peers. It reads the frames that
// peers send, passes them to the node with the time, and calls the node's Tick.
//
// A frame goes by UDP if it fits into one datagram, otherwise over a TCP connection to the same
// port number. Membership shares the sockets (see Channel).
//
// The transport probes each peer by UDP. While a peer accepts TCP but answers no probe, all its frames and the
// packets of membership go by TCP (see path). Neither the node nor membership can tell.
//
// All data is sealed with the pool's keys (package seal). Without keys it has only a checksum.
package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/network"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

const (
	// MaxDatagram is the size in bytes of the longest payload that goes by UDP. With its envelope
	// and the headers of UDP and IPv6 it takes 1290 bytes. So it fits into an Ethernet packet even
	// inside two tunnels, which pod networks often use.
	MaxDatagram = 1200

	// MaxFrame is the size of the longest frame in bytes.
	MaxFrame = seal.MaxRecord

	maxPacket = MaxDatagram + seal.Overhead

	// socketBuffer is the requested size of the UDP buffers in bytes. The operating system may
	// grant less.
	socketBuffer = 4 << 20

	// bindAttempts limits the search for a port that is free for both protocols.
	bindAttempts = 20

	// flushTime limits how long a stopping transport goes on sending queued TCP frames.
	flushTime = time.Second
)

// Node is the state machine that a transport drives. The transport calls one method at a time.
// Addresses are ip:port.
type Node interface {
	// Tick does the node's periodic work. It returns the time until the next call. The transport
	// may call it earlier, and does so after RequestTick.
	Tick(now limit.Instant, out gossip.Outbox) (next limit.Span)

	// Receive handles one frame. The node may delay its answer until Flush.
	Receive(now limit.Instant, from string, frame []byte, out gossip.Outbox) error

	// Flush sends the frames that requests wait for, here or on peers. The transport calls it
	// after it has read all available frames, once a millisecond while it reads a backlog, and
	// after RequestFlush. Tick includes it.
	Flush(now limit.Instant, out gossip.Outbox)
}

// Options configure a Transport. Listen, Node, Now and Log are required.
type Options struct {
	Listen string // host:port of both sockets; with port 0 the system selects one
	Node   Node
	Now    func() limit.Instant // the clock; safe for concurrent use
	Log    *slog.Logger

	// Awaited reports whether a request currently waits for frames from peers. If so, the
	// transport reads each frame at once. Otherwise it reads those of a millisecond together. Nil
	// means that requests never wait.
	Awaited func() bool

	// Keys are the pool's keys. If nil, any host on the network can read and forge frames.
	Keys *seal.Ring
}

// Transport is a pair of open sockets. Its methods are safe for concurrent use.
type Transport struct {
	opts     Options
	socket   packetSocket
	listener net.Listener
	sealer   *seal.Sealer
	channel  *Channel
	counters counters
	log      limitedLog

	tasks       chan func(*driver) // the driver runs them between two frames
	interrupted chan struct{}      // of size 1; filled by interrupt
	ended       chan struct{}      // closed when the driver has ended

	newPeers       atomic.Pointer[[]string] // from SetPeers, until the driver takes it
	tickState      atomic.Int32             // tickSoon, tickLater or tickRequested
	flushRequested atomic.Bool              // since the last Flush or Tick

	// packetLinks maps the netip.AddrPort of each peer on TCP to its *link for membership. Only the driver changes it.
	packetLinks sync.Map

	streams    sync.WaitGroup // goroutines of TCP connections
	handshakes chan struct{}  // semaphore for incoming connections without a proven key

	mu    sync.Mutex // guards conns and shut
	conns map[*tracked]struct{}
	shut  bool // new connections are closed at once
}

// Listen opens the sockets. Run reads from them.
func Listen(o Options) (*Transport, error) {
	socket, listener, err := open(o.Listen)
	if err != nil {
		return nil, fmt.Errorf("gossip address %q: %w", o.Listen, err)
	}
	t := &Transport{
		opts: o, socket: socket, listener: listener,
		sealer: seal.NewSealer(o.Keys), log: limitedLog{log: o.Log},
		tasks: make(chan func(*driver), maxConnections), interrupted: make(chan struct{}, 1), ended: make(chan struct{}),
		handshakes: make(chan struct{}, maxHandshakes), conns: map[*tracked]struct{}{},
	}
	t.channel = newChannel(t)
	return t, nil
}

// open opens the sockets for datagrams and for streams.
func open(address string) (packetSocket, net.Listener, error) {
	if n := network.Replacement(); n != nil {
		return openInMemory(n, address)
	}
	conn, listener, err := bind(address)
	if err != nil {
		return nil, nil, err
	}
	// With smaller buffers more frames get lost under load. The protocols tolerate that, so an
	// error here is no reason to stop.
	_ = conn.SetReadBuffer(socketBuffer)
	_ = conn.SetWriteBuffer(socketBuffer)
	socket, err := newSocket(conn)
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close(), listener.Close())
	}
	return socket, listener, nil
}

// bind opens a UDP and a TCP socket on the same port.
func bind(address string) (*net.UDPConn, *net.TCPListener, error) {
	addr, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, nil, err
	}
	for range bindAttempts {
		conn, udpErr := net.ListenUDP("udp", addr)
		if udpErr != nil {
			return nil, nil, udpErr
		}
		port := conn.LocalAddr().(*net.UDPAddr).Port
		var listener *net.TCPListener
		listener, err = net.ListenTCP("tcp", &net.TCPAddr{IP: addr.IP, Port: port, Zone: addr.Zone})
		if err == nil {
			return conn, listener, nil
		}
		_ = conn.Close() // unused
		if addr.Port != 0 || !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
	}
	return nil, nil, err
}

// Addr returns the address of the sockets.
func (t *Transport) Addr() netip.AddrPort {
	return unmap(t.socket.LocalAddr().(*net.UDPAddr).AddrPort())
}

// Membership returns the channel of the membership protocol. It is the same at each call.
func (t *Transport) Membership() *Channel { return t.channel }

// SetPeers replaces the list of peers, each ip:port. It ends TCP connections to peers that are
// no longer in the list. It does not block, and may be called before Run.
func (t *Transport) SetPeers(addresses []string) {
	t.newPeers.Store(new(slices.Clone(addresses)))
	t.interrupt()
}

// Values of Transport.tickState.
const (
	tickSoon      int32 = iota // the next Tick comes within gossip.Urgent, or Run has not begun
	tickLater                  // the next Tick comes later: RequestTick must interrupt the driver
	tickRequested              // RequestTick has interrupted the driver
)

// RequestTick makes the driver call Tick now, because the node has something to send. It does
// nothing if a Tick comes within gossip.Urgent anyway. It never blocks and may be called for
// every request, also before Run. Only the first call after a Tick costs more than an atomic load.
func (t *Transport) RequestTick() {
	if t.tickState.Load() == tickLater && t.tickState.CompareAndSwap(tickLater, tickRequested) {
		t.interrupt()
	}
}

// RequestFlush makes the driver call Flush now, because a request waits for another node.
// Otherwise it is like RequestTick.
func (t *Transport) RequestFlush() {
	if !t.flushRequested.Load() && !t.flushRequested.Swap(true) {
		t.interrupt()
	}
}

// interrupt ends the driver's current wait, or prevents the next one.
func (t *Transport) interrupt() {
	signal(t.interrupted)
	_ = t.socket.SetReadDeadline(longAgo) // fails only if the socket is closed
}

// signal fills a channel of size 1, unless it is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// enqueue makes the driver run a task. It blocks while the queue is full, and returns false if
// the driver has ended.
func (t *Transport) enqueue(task func(*driver)) bool {
	select {
	case t.tasks <- task:
		t.interrupt()
		return true
	case <-t.ended:
		return false
	}
}

// Close closes the sockets. Only a Transport that never runs needs it: Run closes them itself.
func (t *Transport) Close() error {
	return errors.Join(t.socket.Close(), t.listener.Close())
}

// Run drives the node until ctx ends. Then it sends the node's last frames, closes all sockets
// and connections, and returns nil. It returns an error if a socket fails.
func (t *Transport) Run(ctx context.Context) error {
	// Links outlive ctx, to send the last frames.
	linkCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	disconnect := func() { cancel(); t.disconnect() }
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer panics.Recover()
		t.accept(ctx)
		return nil
	})
	g.Go(func() error {
		defer panics.Recover()
		d := newDriver(t, linkCtx)
		defer func() { // also after a panic
			close(t.ended)
			d.closeLinks(disconnect)
			_ = t.Close() // no frame is expected now
			disconnect()
		}()
		return d.run(ctx)
	})
	err := g.Wait()
	t.streams.Wait()
	return err
}

// unmap converts an IPv4 address in IPv6 form to plain IPv4.
func unmap(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}
