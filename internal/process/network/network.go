// Package network lets tests replace the network of the operating system with one in memory. Enforcers and clients can
// then run in the virtual time of testing/synctest, which stands still while a goroutine waits for a real socket.
//
// The replacement applies to the whole process, because the Go client has no context that could carry it.
package network

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
)

// Network is a network in memory. Addresses are ip:port, and port 0 selects a free port.
type Network interface {
	Listen(address string) (net.Listener, error)
	ListenPacket(address string) (PacketConn, error)

	// Dial opens a stream. From is the address at which the caller listens, or "".
	Dial(from, to string) (net.Conn, error)
}

// PacketConn is a socket for datagrams. Except for Readable, its methods are those of net.UDPConn.
type PacketConn interface {
	ReadFromUDPAddrPort(b []byte) (n int, from netip.AddrPort, err error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	SetReadDeadline(time.Time) error
	LocalAddr() net.Addr
	Close() error

	// Readable reports whether a datagram has arrived.
	Readable() bool
}

var replacement atomic.Pointer[Network]

// Replace makes the process use n for all new sockets. Nil restores the network of the operating system.
func Replace(n Network) { replacement.Store(&n) }

// Replacement returns the network in memory. It is nil outside of tests.
func Replacement() Network {
	if n := replacement.Load(); n != nil {
		return *n
	}
	return nil
}

// Listen opens a TCP port.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	if n := Replacement(); n != nil {
		return n.Listen(address)
	}
	return new(net.ListenConfig).Listen(ctx, "tcp", address)
}

// Dial opens a TCP connection.
func Dial(ctx context.Context, address string) (net.Conn, error) {
	if n := Replacement(); n != nil {
		return n.Dial("", address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}
