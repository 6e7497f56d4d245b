package certificate

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// Either returns a listener that accepts both TLS and plain text. The first byte of a
// connection decides: a TLS record begins with its type, which no text begins with. Read and
// Write wait for that byte.
func Either(l net.Listener, config *tls.Config) net.Listener { return either{l, config} }

type either struct {
	net.Listener
	config *tls.Config
}

// Accept implements net.Listener.
func (l either) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &undecided{Conn: conn, config: l.config}, nil
}

// undecided is a connection that may use TLS. Its first byte decides.
type undecided struct {
	net.Conn // the connection without TLS
	config   *tls.Config

	once    sync.Once
	decided atomic.Pointer[net.Conn] // the connection to use; nil until the first byte
}

// handshake is the type of the first TLS record.
const handshake = 22

// decide waits for the first byte of the client, and returns the connection to use.
func (c *undecided) decide() (conn net.Conn, err error) {
	c.once.Do(func() {
		first := make([]byte, 1)
		_, err = io.ReadFull(c.Conn, first)
		if err != nil {
			return
		}
		var conn net.Conn = &replayed{c.Conn, first}
		if first[0] == handshake {
			conn = tls.Server(conn, c.config)
		}
		c.decided.Store(&conn)
	})
	switch decided := c.decided.Load(); {
	case err != nil:
		return nil, err
	case decided == nil:
		return nil, net.ErrClosed // the client closed the connection without sending anything
	default:
		return *decided, nil
	}
}

// Read implements net.Conn.
func (c *undecided) Read(p []byte) (int, error) {
	conn, err := c.decide()
	if err != nil {
		return 0, err
	}
	return conn.Read(p)
}

// Write implements net.Conn.
func (c *undecided) Write(p []byte) (int, error) {
	conn, err := c.decide()
	if err != nil {
		return 0, err
	}
	return conn.Write(p)
}

// NetConn returns the connection without TLS, like the method of tls.Conn.
func (c *undecided) NetConn() net.Conn { return c.Conn }

// Close implements net.Conn. It does not wait for the first byte.
func (c *undecided) Close() error {
	if conn := c.decided.Load(); conn != nil {
		return (*conn).Close()
	}
	return c.Conn.Close()
}

// replayed is a connection that returns bytes again which were already read.
type replayed struct {
	net.Conn
	first []byte
}

// Read implements net.Conn.
func (c *replayed) Read(p []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	c.first = c.first[n:]
	return n, nil
}
