package overload

import (
	"net"

	"golang.org/x/sys/unix"
)

// userTimeout is how long sent data may stay unacknowledged before a connection ends, in
// milliseconds. gRPC sets the same on connections that it knows as TCP.
const userTimeout = 20_000

func setUserTimeout(c *net.TCPConn) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, userTimeout)
		})
	}
}

// unread returns the number of bytes that wait in the socket.
func unread(c *net.TCPConn) (n int) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _ = unix.IoctlGetInt(int(fd), unix.TIOCINQ) })
	}
	return n
}
