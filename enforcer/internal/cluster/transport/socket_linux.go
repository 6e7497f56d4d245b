package transport

import (
	"encoding/binary"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// canProbe reports whether probe.ready works on this system.
const canProbe = true

// controlSize is the size of the control message with the number of dropped datagrams.
var controlSize = unix.CmsgSpace(4)

// probe finds out whether a socket has a datagram, without waiting for one.
type probe struct {
	raw      syscall.RawConn // nil if the socket has none
	fds      [1]unix.PollFd
	readable bool             // result of poll
	poll     func(fd uintptr) // a field, so that ready does not allocate
}

// prepare also makes the system report the number of dropped datagrams (SO_RXQ_OVFL). If that
// fails, they are not counted.
func (p *probe) prepare(conn *net.UDPConn) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return
	}
	p.raw = raw
	p.poll = func(fd uintptr) {
		p.fds[0] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}
		var noWait unix.Timespec
		n, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&p.fds[0])), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
		p.readable = errno == 0 && n > 0
	}
	_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RXQ_OVFL, 1) })
}

// ready reports whether the socket has a datagram.
func (p *probe) ready() bool {
	p.readable = false
	return p.raw != nil && p.raw.Control(p.poll) == nil && p.readable
}

// lostOf returns the number of dropped datagrams from a control message. The system adds the
// message only after it has dropped one.
func lostOf(control []byte) (uint32, bool) {
	if len(control) < unix.CmsgLen(4) {
		return 0, false
	}
	at := unix.SizeofCmsghdr
	level := binary.NativeEndian.Uint32(control[at-8:])
	kind := binary.NativeEndian.Uint32(control[at-4:])
	if level != unix.SOL_SOCKET || kind != unix.SO_RXQ_OVFL {
		return 0, false
	}
	return binary.NativeEndian.Uint32(control[at:]), true
}

// setAckTimeout applies ackTimeout to a TCP socket. A sandbox may lack the option; a link then recovers more slowly.
func setAckTimeout(_, _ string, raw syscall.RawConn) error {
	return raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(ackTimeout.Milliseconds()))
	})
}
