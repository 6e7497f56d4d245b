//go:build !linux

package gate

import (
	"io"
	"net"
)

// newIO returns the connection itself.
func newIO(c *net.TCPConn) io.ReadWriter { return c }
