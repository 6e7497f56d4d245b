//go:build !linux

package transport

import (
	"net"
	"net/netip"
	"syscall"
)

// canProbe reports whether probe.ready works on this system.
const canProbe = false

// controlSize is 0, because these systems do not report dropped datagrams.
const controlSize = 0

// probe does nothing on these systems.
type probe struct{}

func (*probe) prepare(*net.UDPConn) {}

func (*probe) ready() bool { return false }

func lostOf([]byte) (uint32, bool) { return 0, false }

// datagrams reads and writes the socket.
type datagrams struct{ conn *net.UDPConn }

func newDatagrams(conn *net.UDPConn) (*datagrams, error) { return &datagrams{conn}, nil }

func (d *datagrams) readFrom(b, _ []byte) (n, controlSize int, from netip.AddrPort, err error) {
	n, from, err = d.conn.ReadFromUDPAddrPort(b)
	return n, 0, from, err
}

func (d *datagrams) writeTo(b []byte, to netip.AddrPort) error {
	_, err := d.conn.WriteToUDPAddrPort(b, to)
	return err
}

// setAckTimeout does nothing on these systems.
func setAckTimeout(_, _ string, _ syscall.RawConn) error { return nil }
