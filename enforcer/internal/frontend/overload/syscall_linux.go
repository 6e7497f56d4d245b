//go:build !race

package overload

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// systemCall reads or writes b without telling the scheduler.
func systemCall(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := unix.RawSyscall(trap, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	return int(n), errno
}
