package extproc

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// This file notices a frozen Envoy, whose slots the enforcer would otherwise renew forever. Its kernel still acknowledges
// packets, so only a ping of HTTP/2 shows it. The keepalive of gRPC does not help: it stops when a connection has reached its
// maximum age, which long streams outlast. It would also ping all other callers of the port.
//
// The pings also keep a stalled Envoy from closing the connection, after which its requests would pass unchecked. Its own ping
// may time out during the stall, but it reads its sockets first, and any frame extends that timeout.

const (
	// checkInterval is the time between two checks whether a proxy has sent anything. If not, it gets a ping.
	// Two of them must be shorter than the timeout of Envoy's pings.
	checkInterval = time.Second

	// maxSilentChecks is the number of checks in a row after which the connection of a silent proxy is closed. That happens
	// only if it has had a stream that delays a stop. Larger: the slots of a frozen Envoy return later. Smaller: a
	// burst that stalls Envoy may end its streams, and its requests then run without their slots.
	maxSilentChecks = 25
)

// Credentials returns the transport credentials for the gRPC server. With a nil configuration, it uses plain text.
func (s *Server) Credentials(config *tls.Config) credentials.TransportCredentials {
	if config == nil {
		return handshaker{insecure.NewCredentials(), s}
	}
	return handshaker{credentials.NewTLS(config), s}
}

// handshaker wraps each connection after the handshake of TLS, where its frames are readable.
type handshaker struct {
	credentials.TransportCredentials
	server *Server
}

// ServerHandshake implements credentials.TransportCredentials.
func (h handshaker) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := h.TransportCredentials.ServerHandshake(raw)
	if record, ok := errors.AsType[tls.RecordHeaderError](err); ok && string(record.RecordHeader[:]) == "PRI *" { // the preface of HTTP/2
		proxy, _ := netip.ParseAddrPort(raw.RemoteAddr().String())
		h.server.options.Report(proxy.Addr(), "it calls in plain text, which this pool refuses: give its cluster TLS, or set tls.mode: Permissive in the pool")
	}
	if err != nil {
		return nil, nil, err
	}
	c := &connection{Conn: conn, frames: frameWriter{to: conn}, closed: make(chan struct{})}
	c.ignoreStop = context.AfterFunc(h.server.closeOthers.due, panics.Func(c.closeUnlessWatched))
	return c, info, nil
}

// connection is a connection of HTTP/2. It gets pings from its first stream of ext_proc on.
type connection struct {
	net.Conn
	frames frameWriter

	pinged  atomic.Bool
	watched atomic.Bool // it has had a stream that delays a stop
	heard   atomic.Bool // something has arrived since the last check

	ignoreStop func() bool
	closing    sync.Once
	closed     chan struct{}
}

// proxyAddress leads from a stream to its connection.
type proxyAddress struct {
	net.Addr
	conn *connection
}

// AddrPort is the method of net.TCPAddr. Package caller checks the address of each call with it, because String allocates.
func (a proxyAddress) AddrPort() netip.AddrPort {
	tcp, _ := a.Addr.(*net.TCPAddr)
	return tcp.AddrPort()
}

// RemoteAddr implements net.Conn. gRPC hands this address to its handlers.
func (c *connection) RemoteAddr() net.Addr { return proxyAddress{c.Conn.RemoteAddr(), c} }

// Read implements net.Conn.
func (c *connection) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.heard.Store(true)
	return n, err
}

// Write implements net.Conn.
func (c *connection) Write(p []byte) (int, error) { return c.frames.Write(p) }

// Close implements net.Conn.
func (c *connection) Close() error {
	c.closing.Do(func() { close(c.closed) })
	c.ignoreStop()
	return c.Conn.Close()
}

func (c *connection) closeUnlessWatched() {
	if !c.watched.Load() {
		_ = c.Conn.Close() // gRPC notices it, and calls Close
	}
}

// connectionOf returns the connection of a stream, or nil if the server has other credentials than those of this package.
func connectionOf(stream context.Context) *connection {
	from, ok := peer.FromContext(stream)
	if !ok {
		return nil
	}
	address, _ := from.Addr.(proxyAddress)
	return address.conn
}

// pingProxy pings the connection of a stream whenever its proxy is silent.
func pingProxy(stream context.Context) {
	if c := connectionOf(stream); c != nil && !c.pinged.Load() && !c.pinged.Swap(true) {
		go panics.Func(c.watch)()
	}
}

// watchProxy closes the connection of a stream if its proxy stops answering those pings. That ends all its streams.
func watchProxy(stream context.Context) {
	if c := connectionOf(stream); c != nil {
		c.watched.Store(true)
	}
}

// watch counts checks instead of time, so that a pause of the enforcer is not blamed on the proxy.
func (c *connection) watch() {
	checks := time.NewTicker(checkInterval)
	defer checks.Stop()
	for silent := 0; silent < maxSilentChecks || !c.watched.Load(); {
		select {
		case <-c.closed:
			return
		case <-checks.C:
		}
		if c.heard.Swap(false) {
			silent = 0
			continue
		}
		silent++
		if silent <= maxSilentChecks {
			go panics.Func(c.frames.ping)() // it blocks if the proxy's buffers are full
		}
	}
	_ = c.Close()
}
