// Package handshake says how long a new connection may stay silent, and keeps such a connection from delaying a stop.
package handshake

import (
	"context"
	"net"
	"time"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// Timeout is how long a new connection may take for TLS, and for its preface or its first headers. It outlasts the timeouts
	// of the shipped proxies. Smaller: a proxy that is busy with a flood loses the connections that it has just opened, and
	// fails open. Larger: silent connections take memory for longer.
	Timeout = 30 * time.Second

	// stopTime is how long a handshake may go on after its listener has closed.
	stopTime = time.Second
)

// Listen returns a listener for a gRPC server. Soon after it is closed, it closes the connections that are still in their
// handshake, because gRPC would wait for those before it begins to stop.
func Listen(l net.Listener) net.Listener {
	stopped, stop := context.WithCancel(context.Background())
	return &listener{Listener: l, stopped: stopped, stop: stop}
}

type listener struct {
	net.Listener
	stopped context.Context
	stop    func()
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, ignoreStop: context.AfterFunc(l.stopped, panics.Func(func() { _ = c.Close() }))}, nil
}

// Close implements net.Listener.
func (l *listener) Close() error {
	time.AfterFunc(stopTime, panics.Func(l.stop))
	return l.Listener.Close()
}

type conn struct {
	net.Conn
	ignoreStop func() bool
}

// SetDeadline implements net.Conn. gRPC clears the deadline when the handshake has ended, even after a failure.
func (c *conn) SetDeadline(t time.Time) error {
	if t.IsZero() {
		c.ignoreStop()
	}
	return c.Conn.SetDeadline(t)
}
