//go:build !linux

package overload

import "net"

func setUserTimeout(*net.TCPConn) {}

// unread returns the size of a read: other systems have no common way to ask.
func unread(*net.TCPConn) int { return 32 << 10 }
