//go:build !linux

package overload

import "net"

// hangUp knows nothing: other systems have no common way to ask.
type hangUp struct{}

func newHangUp(*net.TCPConn) *hangUp { return nil }

func (*hangUp) happened() bool { return false }
