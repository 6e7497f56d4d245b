package overload

import (
	"net"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// hangUp finds out whether the caller has closed a connection, even if the process has not read that far.
// It serves one call at a time.
type hangUp struct {
	raw  syscall.RawConn
	info unix.TCPInfo
	ask  func(fd uintptr) // a field, so that a check does not allocate
}

// newHangUp returns nil if the kernel cannot be asked.
func newHangUp(c *net.TCPConn) *hangUp {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil
	}
	h := &hangUp{raw: raw}
	h.ask = func(fd uintptr) {
		// This bypasses the scheduler, for the same reason as rawIO. After an error, info is unchanged.
		size := uint32(unsafe.Sizeof(h.info))
		_, _, _ = unix.RawSyscall6(unix.SYS_GETSOCKOPT, fd, unix.IPPROTO_TCP, unix.TCP_INFO,
			uintptr(unsafe.Pointer(&h.info)), uintptr(unsafe.Pointer(&size)), 0)
	}
	return h
}

// happened reports whether the caller has given up.
func (h *hangUp) happened() bool {
	if h.raw.Control(h.ask) != nil {
		return true // the connection is closed
	}
	return gaveUp(&h.info)
}

// gaveUp reports whether the caller has closed a connection whose last data has waited for too long. Without the
// second condition, it would include callers that close their sending side after each call, and still read the answer.
func gaveUp(info *unix.TCPInfo) bool {
	closed := info.State == unix.BPF_TCP_CLOSE_WAIT || info.State == unix.BPF_TCP_CLOSE
	return closed && time.Duration(info.Last_data_recv)*time.Millisecond > patience
}
