package caller

import (
	"context"
	"net/netip"
	"slices"

	"google.golang.org/grpc/peer"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/overload"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// The Internet routes neither of these. Tailscale and clouds use the first, and local virtual networks the second.
var (
	sharedAddresses    = netip.MustParsePrefix("100.64.0.0/10")
	benchmarkAddresses = netip.MustParsePrefix("198.18.0.0/15")
)

// allows reports whether an address is private, or in Options.PublicNetworks. An invalid one is neither.
func (g *Guard) allows(a netip.Addr) bool {
	a = a.Unmap()
	if a.IsLoopback() || a.IsPrivate() || a.IsLinkLocalUnicast() || sharedAddresses.Contains(a) || benchmarkAddresses.Contains(a) {
		return true
	}
	a = canonical.Unwrap(a) // as the log names it
	return slices.ContainsFunc(g.PublicNetworks, func(p netip.Prefix) bool { return p.Contains(a) })
}

// isStrangerHTTP reports whether an HTTP call is refused for its address.
func (g *Guard) isStrangerHTTP(ctx context.Context, remote string) bool {
	if !g.RefusesPublic {
		return false
	}
	from, _ := netip.ParseAddrPort(remote)
	return !g.allows(from.Addr()) && overload.Attached(localAddress(ctx)) == nil
}

// isStrangerGRPC reports whether a gRPC call is refused for its address.
func (g *Guard) isStrangerGRPC(ctx context.Context) bool {
	if !g.RefusesPublic {
		return false
	}
	p, ok := peer.FromContext(ctx)
	if !ok {
		return true
	}
	from, ok := p.Addr.(interface{ AddrPort() netip.AddrPort })
	return (!ok || !g.allows(from.AddrPort().Addr())) && overload.Attached(p.LocalAddr) == nil
}
