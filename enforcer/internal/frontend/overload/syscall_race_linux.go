//go:build race

package overload

import (
	"errors"
	"syscall"
)

// systemCall reads or writes b with the usual functions. From them the race detector learns that b is accessed, and that
// a write happens before its read.
func systemCall(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	call := syscall.Write
	if trap == syscall.SYS_READ {
		call = syscall.Read
	}
	n, err := call(int(fd), b)
	errno, _ := errors.AsType[syscall.Errno](err)
	return n, errno
}
