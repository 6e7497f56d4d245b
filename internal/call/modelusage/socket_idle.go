package modelusage

// Idle reports whether the Call is a Socket between two responses, so that closing it cuts off no response and changes no
// cost. A socket whose server speaks an unknown protocol is always idle: it has no responses to wait for.
func (c *Call) Idle() bool {
	s := c.socket
	switch {
	case s == nil:
		return false
	case s.known:
		return !s.asked && !s.open && !s.server.inMessage && s.output() == 0 && s.advance.Output == 0
	}
	return !s.asked || s.messages > 0
}
