package transport

import (
	"errors"
	"net"
	"net/netip"

	"github.com/sluice-dev/sluice/internal/process/network"
)

// openInMemory is open for the network of a test.
func openInMemory(n network.Network, address string) (packetSocket, net.Listener, error) {
	conn, err := n.ListenPacket(address)
	if err != nil {
		return nil, nil, err
	}
	listener, err := n.Listen(conn.LocalAddr().String())
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	return memorySocket{conn}, listener, nil
}

// memorySocket is a packetSocket that never drops a datagram.
type memorySocket struct{ network.PacketConn }

func (s memorySocket) ready() bool { return s.Readable() }

func (s memorySocket) read(b []byte) (n int, from netip.AddrPort, dropped uint32, err error) {
	n, from, err = s.ReadFromUDPAddrPort(b)
	return n, from, 0, err
}

func (s memorySocket) writeTo(b []byte, to netip.AddrPort) error {
	_, err := s.WriteToUDPAddrPort(b, to)
	return err
}
