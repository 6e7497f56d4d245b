package reset

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// cork makes the kernel hold back a partial packet until the connection ends, for at most 200 ms. It reports success.
func cork(c syscall.Conn) (corked bool) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { corked = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1) == nil })
	}
	return corked
}
