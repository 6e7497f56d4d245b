package transport

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// datagrams reads and writes the socket with raw system calls, for the reason that package overload gives for its
// connections. Waiting and deadlines still use the runtime's poller.
type datagrams struct {
	conn *net.UDPConn
	raw  syscall.RawConn
	ipv6 bool // the socket takes IPv6 addresses, also for IPv4 peers

	in  message
	mu  sync.Mutex // guards out
	out message
}

// message has the arguments and results of recvmsg or sendmsg.
type message struct {
	header  unix.Msghdr
	data    unix.Iovec
	address unix.RawSockaddrInet6 // also has room for an IPv4 address
	size    int
	errno   syscall.Errno
	try     func(fd uintptr) (ready bool) // a field, so that a call does not allocate
}

func newDatagrams(conn *net.UDPConn) (*datagrams, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	d := &datagrams{conn: conn, raw: raw}
	d.in.init(unix.SYS_RECVMSG)
	d.out.init(unix.SYS_SENDMSG)
	return d, raw.Control(func(fd uintptr) {
		family, _ := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DOMAIN)
		d.ipv6 = family == unix.AF_INET6
	})
}

func (m *message) init(trap uintptr) {
	m.header = unix.Msghdr{Name: (*byte)(unsafe.Pointer(&m.address)), Iov: &m.data, Iovlen: 1}
	m.try = func(fd uintptr) bool {
		for m.errno = unix.EINTR; m.errno == unix.EINTR; {
			var n uintptr
			n, _, m.errno = unix.RawSyscall(trap, fd, uintptr(unsafe.Pointer(&m.header)), 0)
			m.size = int(n)
		}
		return m.errno != unix.EAGAIN
	}
}

// transfer makes the system call for b, as soon as await finds the socket ready.
func (m *message) transfer(name string, await func(func(uintptr) bool) error, b []byte) error {
	m.header.Namelen = unix.SizeofSockaddrInet6
	m.data.Base = unsafe.SliceData(b)
	m.data.SetLen(len(b))
	if err := await(m.try); err != nil || m.errno == 0 {
		return err
	}
	return os.NewSyscallError(name, m.errno)
}

// ipv4 returns the address as one of IPv4. Both kinds begin with the family and the port.
func (m *message) ipv4() *unix.RawSockaddrInet4 {
	return (*unix.RawSockaddrInet4)(unsafe.Pointer(&m.address))
}

// port returns the bytes of the port, which are in network order.
func (m *message) port() []byte { return (*[2]byte)(unsafe.Pointer(&m.address.Port))[:] }

// readFrom waits for a datagram. It returns the sizes of the datagram and of its control messages.
func (d *datagrams) readFrom(b, control []byte) (n, controlSize int, from netip.AddrPort, err error) {
	m := &d.in
	m.header.Control = unsafe.SliceData(control)
	m.header.SetControllen(len(control))
	if err := m.transfer("recvmsg", d.raw.Read, b); err != nil {
		return 0, 0, from, err
	}
	address := netip.AddrFrom4(m.ipv4().Addr)
	if m.address.Family == unix.AF_INET6 {
		address = netip.AddrFrom16(m.address.Addr).WithZone(zoneOf(m.address.Scope_id))
	}
	return m.size, int(m.header.Controllen), netip.AddrPortFrom(address, binary.BigEndian.Uint16(m.port())), nil
}

// zones has the names of network interfaces by their index. Only link-local addresses have one.
var zones sync.Map

func zoneOf(index uint32) string {
	if index == 0 {
		return ""
	}
	if name, ok := zones.Load(index); ok {
		return name.(string)
	}
	i, err := net.InterfaceByIndex(int(index))
	if err != nil {
		return ""
	}
	zones.Store(index, i.Name)
	return i.Name
}

// writeTo sends a datagram.
func (d *datagrams) writeTo(b []byte, to netip.AddrPort) error {
	address := to.Addr()
	if address.Zone() != "" || !address.IsValid() || !d.ipv6 && !address.Is4() { // package net finds the zone, or the error
		_, err := d.conn.WriteToUDPAddrPort(b, to)
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	m := &d.out
	if d.ipv6 {
		m.address = unix.RawSockaddrInet6{Family: unix.AF_INET6, Addr: address.As16()}
	} else {
		*m.ipv4() = unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: address.As4()}
	}
	binary.BigEndian.PutUint16(m.port(), to.Port())
	return m.transfer("sendmsg", d.raw.Write, b)
}
