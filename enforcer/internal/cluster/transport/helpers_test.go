package transport_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// never is the interval of a node that needs no regular Tick.
const never = 1000 * 3600 * limit.Second

// node is a Node that sends numbered frames of certain sizes to its peers at every Tick. It records
// the frames that it receives.
type node struct {
	interval atomic.Int64  // between Ticks; 0 means gossip.Interval
	block    chan struct{} // if not nil, Receive blocks until it is closed

	mu       sync.Mutex
	sizes    []int  // of the frames to send at each Tick; at least 8
	each     int    // frames of each size
	last     uint64 // number of the last frame sent
	ticks    int
	peers    []string
	received map[string]map[uint64]int // frame sizes by sender and number
	count    int                       // frames received
	flushes  int
	err      error // returned by Receive
}

func (n *node) Tick(_ limit.Instant, out gossip.Outbox) limit.Span {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ticks++
	for _, size := range n.sizes {
		for range n.each {
			n.last++
			for _, p := range n.peers {
				out.Send(p, numbered(n.last, size))
			}
		}
	}
	return cmp.Or(limit.Span(n.interval.Load()), gossip.Interval)
}

// numbered returns a frame with a number and a size.
func numbered(number uint64, size int) []byte {
	return append(binary.BigEndian.AppendUint64(nil, number), bytes.Repeat([]byte{byte(number)}, size-8)...)
}

func (n *node) Receive(_ limit.Instant, from string, frame []byte, _ gossip.Outbox) error {
	if n.block != nil {
		<-n.block
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.received == nil {
		n.received = map[string]map[uint64]int{}
	}
	if n.received[from] == nil {
		n.received[from] = map[uint64]int{}
	}
	n.count++
	if len(frame) >= 8 {
		number := binary.BigEndian.Uint64(frame)
		if bytes.Equal(frame, numbered(number, len(frame))) {
			n.received[from][number] = len(frame)
		}
	}
	return n.err
}

func (n *node) Flush(limit.Instant, gossip.Outbox) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.flushes++
}

// flushCount returns the number of calls of Flush.
func (n *node) flushCount() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.flushes
}

// setPeers sets the addresses that the node sends to.
func (n *node) setPeers(peers []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.peers = peers
}

// receivedFrom returns the number of different frames of a size that have arrived from a peer.
func (n *node) receivedFrom(peer netip.AddrPort, size int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	count := 0
	for _, s := range n.received[peer.String()] {
		if s == size {
			count++
		}
	}
	return count
}

// hasFrame reports whether a frame has arrived from a peer.
func (n *node) hasFrame(peer netip.AddrPort, number uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, ok := n.received[peer.String()][number]
	return ok
}

// lastSent returns the number of the last frame that the node has sent.
func (n *node) lastSent() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.last
}

func (n *node) tickCount() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ticks
}

func (n *node) receivedCount() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.count
}

// sender returns a node that sends a frame of each size at every Tick.
func sender(sizes ...int) *node { return &node{sizes: sizes, each: 1} }

// every sets the time between the node's Ticks.
func (n *node) every(span limit.Span) *node {
	n.interval.Store(int64(span))
	return n
}

// open returns a transport with open sockets that does not run yet. A test that counts ticks, or that a timeout of the
// transport could fail, runs inside memnet.Test. The others use real sockets.
func open(t testing.TB, n transport.Node, options ...func(*transport.Options)) *transport.Transport {
	t.Helper()
	o := transport.Options{Listen: "127.0.0.1:0", Node: n, Now: clock.New().Now, Log: slog.New(slog.DiscardHandler)}
	for _, option := range options {
		option(&o)
	}
	tr, err := transport.Listen(o)
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

// start runs a transport until the test ends or calls stop.
func start(t testing.TB, tr *transport.Transport) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- tr.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run() = %v, want nil after its context ended", err)
		}
	})
	t.Cleanup(stop)
	return stop
}

// run opens and starts a transport.
func run(t testing.TB, n transport.Node, options ...func(*transport.Options)) *transport.Transport {
	t.Helper()
	tr := open(t, n, options...)
	start(t, tr)
	return tr
}

// keys is an option that sets the keys.
func keys(r *seal.Ring) func(*transport.Options) {
	return func(o *transport.Options) { o.Keys = r }
}

// logTo is an option that writes the log to a buffer.
func logTo(log *safeBuffer) func(*transport.Options) {
	return func(o *transport.Options) { o.Log = slog.New(slog.NewTextHandler(log, nil)) }
}

// safeBuffer is a bytes.Buffer for concurrent use.
type safeBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *safeBuffer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(b)
}

func (s *safeBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// ring returns a Ring with one key for each byte, which the key repeats. Without bytes it returns
// nil.
func ring(t testing.TB, bs ...byte) *seal.Ring {
	t.Helper()
	if len(bs) == 0 {
		return nil
	}
	r, err := seal.NewRing(keyList(t, bs...)...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// set replaces the keys of a ring.
func set(t testing.TB, r *seal.Ring, bs ...byte) {
	t.Helper()
	if err := r.Set(keyList(t, bs...)); err != nil {
		t.Fatal(err)
	}
}

func keyList(t testing.TB, bs ...byte) []gossipkey.Key {
	t.Helper()
	var text []byte
	for _, b := range bs {
		text = base64.StdEncoding.AppendEncode(text, bytes.Repeat([]byte{b}, gossipkey.Size))
		text = append(text, '\n')
	}
	list, err := gossipkey.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// connect makes all transports peers of each other.
func connect(all ...*transport.Transport) {
	var list []string
	for _, t := range all {
		list = append(list, t.Addr().String())
	}
	for i, t := range all {
		others := slices.Delete(slices.Clone(list), i, i+1)
		t.Node().(*node).setPeers(others)
		t.SetPeers(others)
	}
}

// udpClient returns a UDP socket that sends to a transport, and is not one of its peers.
func udpClient(t testing.TB, to *transport.Transport) *net.UDPConn {
	t.Helper()
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// write sends a datagram, or fails the test.
func write(t testing.TB, conn net.Conn, b []byte) {
	t.Helper()
	if _, err := conn.Write(b); err != nil {
		t.Fatal(err)
	}
}
