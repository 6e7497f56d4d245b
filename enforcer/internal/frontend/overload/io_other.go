//go:build !linux

package overload

import (
	"io"
	"net"
)

// newIO returns the connection itself.
func newIO(c *net.TCPConn) io.ReadWriter { return c }
