// Package memnet is an in-memory network. It has sockets for whole enforcers, and links for package membership alone. Use it
// in a testing/synctest bubble.
package memnet

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Network connects sockets or links in memory, with datagrams and streams. Use it in a synctest bubble.
type Network struct {
	delay     time.Duration // between links, in one direction
	usedPorts atomic.Int32

	mu     sync.Mutex
	loss   float64 // fraction of datagrams lost, 0 to 1
	links  map[string]*Link
	ports  map[portKey]*port
	cut    func(from, to string) bool           // reports whether a link is broken; nil means none
	filter func(from, to string, size int) bool // reports whether a datagram is dropped; nil means none
	random *rand.Rand
}

// New returns a network without faults.
func New(t testing.TB, seed uint64) *Network {
	// Time stands still in a bubble after the test, but some goroutines end by timers, such as memberlist's probes.
	t.Cleanup(func() { time.Sleep(time.Minute) })
	return &Network{delay: time.Millisecond, links: map[string]*Link{}, ports: map[portKey]*port{}, random: rand.New(rand.NewPCG(seed, 0))}
}

// Split partitions the network into the addresses for which left is true, and the others. Nil
// repairs it.
func (n *Network) Split(left func(address string) bool) {
	if left == nil {
		n.Sever(nil)
		return
	}
	n.Sever(func(from, to string) bool { return left(from) != left(to) })
}

// Sever breaks the links for which cut is true. Nil repairs all.
func (n *Network) Sever(cut func(from, to string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = cut
}

// DropDatagrams drops the datagrams between sockets for which drops is true, as a firewall does. Streams pass. Nil ends that.
func (n *Network) DropDatagrams(drops func(from, to string, size int) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.filter = drops
}

// Lose sets the fraction of datagrams that are lost.
func (n *Network) Lose(fraction float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = fraction
}

// Datagram has the type that a membership.Link's packets must have.
type Datagram struct {
	Data []byte
	From netip.AddrPort
	At   time.Time
}

// Link is the membership.Link of one enforcer.
type Link struct {
	network *Network
	address string
	packets chan Datagram
	streams chan net.Conn

	stalled time.Time // nothing arrives or leaves before this time; guarded by network.mu
}

// NewLink returns a new link at address. It replaces an earlier one.
func (n *Network) NewLink(address string) *Link {
	s := &Link{network: n, address: address, packets: make(chan Datagram, 1024), streams: make(chan net.Conn, 64)}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[address] = s
	return s
}

// Close discards everything sent to or from s.
func (s *Link) Close() {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	if s.network.links[s.address] == s {
		delete(s.network.links, s.address)
	}
}

// Stall delays everything to and from s for a while, like a paused process.
func (s *Link) Stall(d time.Duration) {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	s.stalled = time.Now().Add(d)
}

// pause returns how much longer s is stalled.
func (s *Link) pause() time.Duration {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	return max(0, time.Until(s.stalled))
}

// to returns the link at address, or nil if s cannot reach it.
func (s *Link) to(address string) *Link {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	if s.network.links[s.address] != s || s.network.cut != nil && s.network.cut(s.address, address) {
		return nil
	}
	return s.network.links[address]
}

// lost draws whether a datagram is lost.
func (n *Network) lost() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.random.Float64() < n.loss
}

// WriteTo implements membership.Link.
func (s *Link) WriteTo(b []byte, address string) (time.Time, error) {
	time.Sleep(s.pause()) // so that the sender does not go on probing
	if s.network.lost() {
		return time.Now(), nil
	}
	p := Datagram{Data: append([]byte(nil), b...), From: netip.MustParseAddrPort(s.address)}
	var deliver func()
	deliver = func() {
		other := s.to(address)
		if other == nil {
			return
		}
		if wait := other.pause(); wait > 0 {
			time.AfterFunc(wait, deliver)
			return
		}
		p.At = time.Now()
		select {
		case other.packets <- p:
		default:
		}
	}
	time.AfterFunc(s.network.delay, deliver)
	return time.Now(), nil
}

// Dial implements membership.Link.
func (s *Link) Dial(ctx context.Context, address string) (net.Conn, error) {
	for {
		other := s.to(address)
		if other == nil { // no answer, as on a real network
			<-ctx.Done()
			return nil, errors.New("no answer from " + address)
		}
		wait := max(s.pause(), other.pause())
		if wait == 0 {
			near, far := net.Pipe()
			other.streams <- accepted{far, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address))}
			return near, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(wait + s.network.delay):
		}
	}
}

// accepted is a stream that knows the address at which it has arrived.
type accepted struct {
	net.Conn
	at net.Addr
}

func (a accepted) LocalAddr() net.Addr { return a.at }

// Packets implements membership.Link.
func (s *Link) Packets() <-chan Datagram { return s.packets }

// Streams implements membership.Link.
func (s *Link) Streams() <-chan net.Conn { return s.streams }
