//go:build !linux || race

package gate

import (
	"io"
	"net"
)

// newIO returns the connection itself. The race detector needs the usual system calls, because it learns from
// them that a write happens before its read.
func newIO(c *net.TCPConn) io.ReadWriter { return c }
