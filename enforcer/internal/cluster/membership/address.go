package membership

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
)

// host gives access to the network configuration of a machine.
type host struct {
	// local returns the addresses of the network interfaces.
	local func() []netip.Addr

	// route returns the source address of packets to another address. It returns false if there
	// is no route.
	route func(to netip.Addr) (netip.Addr, bool)
}

const (
	// discoveryTimeout is how long an enforcer waits for discovery before it begins alone.
	discoveryTimeout = 2 * time.Second

	// addressRetry is the time after which an enforcer without an address looks up its peers again.
	addressRetry = 500 * time.Millisecond
)

// awaitAddress returns the address to advertise, or false when ctx ends. A pod can have several addresses, and only
// discovery or a call from a peer tells which one the pool uses. Until then the enforcer has no peers anyway,
// and awaitAddress calls alone.
func (m *Membership) awaitAddress(ctx context.Context, alone func()) (netip.AddrPort, bool) {
	switch {
	case m.opts.Advertise.IsValid():
		return m.opts.Advertise, true
	case !m.opts.Listen.Addr().IsUnspecified():
		return m.opts.Listen, true
	}
	var calls <-chan net.Conn // nil in the first round, so that they wait for memberlist
	for pause := discoveryTimeout; ; pause = addressRetry {
		select {
		case <-ctx.Done():
			return netip.AddrPort{}, false
		case conn := <-calls:
			called, err := netip.ParseAddrPort(conn.LocalAddr().String())
			_ = conn.Close() // the peer calls again
			if err == nil {
				return called, true
			}
		case <-m.listChanged:
		case <-time.After(pause):
		}
		m.mu.Lock()
		seeds := slices.Clone(m.roster.seeds)
		m.mu.Unlock()
		m.lookup(ctx, seeds)
		if self, ok := ownAddress(m.opts.Listen, seeds, m.host); ok {
			return self, true
		}
		alone()
		calls = m.calls
	}
}

// ownAddress returns the address at which the others reach an enforcer that listens at all addresses of its machine.
// That is the seed with its port and one of those addresses, or else the source address of packets to a seed.
//
// Seeds with a loopback address count only if all have one, because a machine's own name may
// resolve to loopback.
func ownAddress(listen netip.AddrPort, seeds []seed, h host) (netip.AddrPort, bool) {
	var targets, loopback []netip.AddrPort
	for _, s := range seeds {
		for _, a := range s.addrs {
			if a.Addr().IsLoopback() {
				loopback = append(loopback, a)
			} else {
				targets = append(targets, a)
			}
		}
	}
	if len(targets) == 0 {
		targets = loopback
	}
	local := h.local()
	for _, a := range targets {
		if a.Port() == listen.Port() && slices.Contains(local, a.Addr()) {
			return a, true
		}
	}
	for _, to := range targets {
		if a, ok := h.route(to.Addr()); ok {
			return netip.AddrPortFrom(a, listen.Port()), true
		}
	}
	return netip.AddrPort{}, false
}

// selfMatcher returns a function that reports whether an address leads to the enforcer that
// listens at listen. It does not cover the advertised address.
func selfMatcher(listen netip.AddrPort, h host) func(netip.AddrPort) bool {
	if !listen.Addr().IsUnspecified() {
		return func(a netip.AddrPort) bool { return a == listen }
	}
	local := h.local()
	return func(a netip.AddrPort) bool {
		return a.Port() == listen.Port() && (a.Addr().IsLoopback() || slices.Contains(local, a.Addr()))
	}
}

// thisHost reads the network configuration from the operating system.
var thisHost = host{local: localAddresses, route: routeTo}

func localAddresses() []netip.Addr {
	interfaces, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var all []netip.Addr
	for _, i := range interfaces {
		if n, ok := i.(*net.IPNet); ok {
			if a, ok := netip.AddrFromSlice(n.IP); ok {
				all = append(all, a.Unmap())
			}
		}
	}
	return all
}

// routeTo connects a datagram socket, which selects a route and sends nothing.
func routeTo(to netip.Addr) (netip.Addr, bool) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9)))
	if err != nil {
		return netip.Addr{}, false
	}
	from, ok := conn.LocalAddr().(*net.UDPAddr)
	_ = conn.Close() // nothing was sent
	if !ok {
		return netip.Addr{}, false
	}
	a := from.AddrPort().Addr().Unmap().WithZone("")
	return a, a.IsValid() && !a.IsUnspecified()
}
