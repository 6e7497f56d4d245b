package transport

import (
	"net"
	"net/netip"
	"time"
)

// packetSocket sends and receives datagrams. Only one goroutine may read. Any number may write.
type packetSocket interface {
	ready() bool
	read(b []byte) (n int, from netip.AddrPort, dropped uint32, err error)
	writeTo(b []byte, to netip.AddrPort) error
	SetReadDeadline(time.Time) error
	LocalAddr() net.Addr
	Close() error
}

// socket is the packetSocket of the operating system.
type socket struct {
	*net.UDPConn
	*datagrams
	probe
	control []byte // buffer for the control messages that come with a datagram
	lost    uint32 // datagrams that the operating system has dropped
}

func newSocket(conn *net.UDPConn) (*socket, error) {
	d, err := newDatagrams(conn)
	s := &socket{UDPConn: conn, datagrams: d, control: make([]byte, controlSize)}
	s.prepare(conn)
	return s, err
}

// read waits for a datagram until the deadline. Dropped is the number of datagrams that the
// operating system has dropped since the last read, because its buffer was full. If a datagram does
// not fit into b, read returns its beginning.
func (s *socket) read(b []byte) (n int, from netip.AddrPort, dropped uint32, err error) {
	n, size, from, err := s.readFrom(b, s.control)
	if err != nil {
		return 0, from, 0, err
	}
	if lost, ok := lostOf(s.control[:size]); ok {
		dropped = lost - s.lost
		s.lost = lost
	}
	return n, unmap(from), dropped, nil
}
