package membership

import (
	"net"
	"net/netip"
	"slices"
)

// host gives access to the network configuration of a machine.
type host struct {
	// local returns the addresses of the network interfaces.
	local func() []netip.Addr

	// route returns the source address of packets to another address. It returns false if there
	// is no route.
	route func(to netip.Addr) (netip.Addr, bool)
}

// Documentation addresses (RFC 5737, RFC 3849). The default route leads to them, and no machine
// has them.
var anywhere = []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}

// ownAddress returns the address at which the others reach an enforcer that listens at listen.
// It uses the first of these that exists:
//
//   - the IP address in listen
//   - a seed with the port of listen and an address of this machine
//   - the source address of packets to a seed
//   - the source address of the default route
//   - the first address of an interface, IPv4 before IPv6
//   - loopback
//
// Seeds with a loopback address count only if all have one, because a machine's own name may
// resolve to loopback.
func ownAddress(listen netip.AddrPort, seeds []seed, h host) netip.AddrPort {
	if !listen.Addr().IsUnspecified() {
		return listen
	}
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
			return a
		}
	}
	for _, a := range anywhere {
		targets = append(targets, netip.AddrPortFrom(a, 0))
	}
	for _, to := range targets {
		if a, ok := h.route(to.Addr()); ok {
			return netip.AddrPortFrom(a, listen.Port())
		}
	}
	for _, v6 := range []bool{false, true} {
		for _, a := range local {
			if a.Is6() == v6 && a.IsGlobalUnicast() {
				return netip.AddrPortFrom(a, listen.Port())
			}
		}
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), listen.Port())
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
