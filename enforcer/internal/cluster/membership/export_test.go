package membership

import (
	"net"
	"net/netip"
	"time"
)

// DelayStart makes memberlist pause between starting to listen and registering this enforcer, as
// it may on a busy machine. Call it before Run.
func (m *Membership) DelayStart(pause time.Duration) {
	adapt := m.adapt
	m.adapt = func(self netip.AddrPort) transport { return slowTransport{adapt(self), pause} }
}

type slowTransport struct {
	transport
	pause time.Duration
}

// FinalAdvertiseAddr implements memberlist.Transport. memberlist calls it before it listens, and
// again before it registers this enforcer.
func (s slowTransport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	time.Sleep(s.pause)
	return s.transport.FinalAdvertiseAddr(ip, port)
}

// SetAddresses replaces the addresses of the machine, which then has no routes. Call it before Run.
func (m *Membership) SetAddresses(local ...netip.Addr) {
	m.host = host{
		local: func() []netip.Addr { return local },
		route: func(netip.Addr) (netip.Addr, bool) { return netip.Addr{}, false },
	}
}
