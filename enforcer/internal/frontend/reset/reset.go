// Package reset frees the ports of HTTP callers.
//
// The side that closes a TCP connection first keeps its port for a minute, in the state TIME_WAIT. A proxy closes one whenever
// its client hangs up during a call. So a client could use up the proxy's ports, and the proxy would fail open. A connection
// that ends with a reset keeps no port.
//
// The enforcer must not send that reset itself. A caller may have closed only its sending side, and Envoy as a sidecar
// drops an answer that it has not yet forwarded when a reset arrives. So the enforcer sends an empty line. If the caller has
// closed both sides, its own kernel resets the connection (RFC 9293, 3.6.1). Otherwise the line follows its last answer.
package reset

import (
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// grace is how long a connection stays open for its caller to close it. Envoy closes its sending side just before its socket,
// and keeps the port if the enforcer closes in between. Smaller: a busy caller keeps more ports. Larger: the enforcer has more
// open files, and a half-closed caller waits longer for the end after its answer.
const grace = 100 * time.Millisecond

// timeout ends a connection whose caller neither closes nor reads.
const timeout = time.Second

// tlsHandshake is the first byte of a connection with TLS.
const tlsHandshake = 22

// Listen returns a listener whose TCP connections end with a reset if the caller closes them first.
func Listen(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if tcp, ok := c.(tcpConn); ok {
		return &conn{tcpConn: tcp}, nil
	}
	return c, err
}

// tcpConn is a net.TCPConn, or a wrapper of one. net/http needs CloseWrite too.
type tcpConn interface {
	net.Conn
	syscall.Conn
	CloseWrite() error
}

type conn struct {
	tcpConn
	hasRead atomic.Bool
	inCall  atomic.Bool // see ConnState
	isTLS   atomic.Bool
	gotData atomic.Bool // the latest Read has returned some
	gotEOF  atomic.Bool
	corked  atomic.Bool // see Handler
	closed  atomic.Bool
}

// ConnState is the field of an http.Server that tells a connection whether it is idle.
func ConnState(c net.Conn, state http.ConnState) {
	if c, ok := withoutTLS(c).(*conn); ok {
		c.inCall.Store(state == http.StateActive)
	}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	c.gotData.Store(false)
	n, err := c.tcpConn.Read(p)
	c.gotData.Store(n > 0)
	if c.closed.Load() { // a call that arrives now would be charged, but not answered
		return 0, net.ErrClosed
	}
	if n > 0 && !c.hasRead.Swap(true) {
		c.isTLS.Store(p[0] == tlsHandshake)
	}
	if errors.Is(err, io.EOF) {
		c.gotEOF.Store(true)
	}
	return n, err
}

// callerMayClose reports whether the caller has closed its side, or may be about to. With TLS, the last data may have announced
// that, and so may an answer. But an idle caller must get the FIN at once, or it sends a call that nobody answers.
func (c *conn) callerMayClose() bool {
	return c.gotEOF.Load() || c.isTLS.Load() && (c.gotData.Load() || c.inCall.Load())
}

// Close implements net.Conn. It does not wait for the caller.
func (c *conn) Close() error {
	switch {
	case c.closed.Swap(true):
		return net.ErrClosed
	case c.corked.Load():
		_ = c.CloseWrite() // sends the answer, which Close would drop if the caller has sent more
		uncork(c)          // gVisor keeps holding the answer back otherwise
	case c.callerMayClose():
		go panics.Func(c.linger)()
		return nil
	}
	return c.tcpConn.Close()
}

// linger waits for the caller to close its side, sends the empty line, and closes the connection a little later. The deadline
// also ends the server's reads and writes.
func (c *conn) linger() {
	_ = c.SetDeadline(time.Now().Add(timeout))
	if _, err := io.Copy(io.Discard, c.tcpConn); err == nil {
		if _, err := io.WriteString(c.tcpConn, "\r\n"); err == nil { // otherwise an answer has already caused the reset
			time.Sleep(grace)
		}
	}
	_ = c.tcpConn.Close()
}
