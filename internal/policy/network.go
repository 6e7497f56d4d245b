package policy

import (
	"net/netip"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// IsNetwork reports whether a pattern of an override is a network in CIDR notation, such as
// 10.0.0.0/8. Other text with a '/', such as 10.0.0.0/33, matches only itself.
func IsNetwork(pattern string) bool {
	_, ok := expression.ParseNetwork(pattern)
	return ok
}

// networkOf returns the network or the single address in a part of a key. For other text the
// result is invalid, and in no network.
func networkOf(part string) netip.Prefix {
	if strings.IndexByte(part, '/') >= 0 {
		n, _ := expression.ParseNetwork(part)
		return n
	}
	address, _ := canonical.Address(part)
	return netip.PrefixFrom(address, address.BitLen())
}

// contains reports whether all addresses of a network are in another one.
func contains(outer, inner netip.Prefix) bool {
	return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
}
