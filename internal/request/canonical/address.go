package canonical

import (
	"net/netip"
	"strings"
)

// Address returns the IP address in a text that may also have brackets, a port or a zone.
// An IPv4 address that is written as IPv6 is IPv4, see Unwrap.
func Address(text string) (netip.Addr, bool) {
	if text == "" { // netip would allocate an error
		return netip.Addr{}, false
	}
	addr, err := netip.ParseAddr(withoutPort(strings.TrimSpace(text)))
	return Unwrap(addr.WithZone("")), err == nil
}

// nat64 is the well-known prefix behind which a translator shows IPv4 clients to an IPv6 network (RFC 6052).
var nat64 = netip.MustParsePrefix("64:ff9b::/96")

// Unwrap returns the IPv4 address in a mapped or translated one. Translators use their prefix only for public addresses. Any
// other stays as it is, so that it never passes for an internal client or a trusted proxy.
func Unwrap(addr netip.Addr) netip.Addr {
	if nat64.Contains(addr) {
		all := addr.As16()
		if inner := netip.AddrFrom4([4]byte(all[12:])); inner.IsGlobalUnicast() && !inner.IsPrivate() {
			return inner
		}
	}
	return addr.Unmap()
}

// client returns the canonical text of an address. Other text, such as a name that an
// application gives its client, stays as it is.
func client(text string) string {
	addr, ok := Address(text)
	if !ok {
		return text
	}
	return textOf(addr, withoutPort(strings.TrimSpace(text)))
}

// host returns a host in lower case, without its port and the dot that ends a full name.
func host(authority string) string {
	name := withoutPort(authority)
	if strings.IndexByte(name, ':') >= 0 {
		if addr, ok := Address(name); ok {
			return textOf(addr, name)
		}
	}
	return strings.ToLower(strings.TrimSuffix(name, "."))
}

// textOf returns the canonical text of an address. It allocates nothing when text is that.
func textOf(addr netip.Addr, text string) string {
	var room [len("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff")]byte
	if canonical := addr.AppendTo(room[:0]); string(canonical) != text {
		return string(canonical)
	}
	return text
}

// withoutPort returns a host or address without its port and brackets.
func withoutPort(text string) string {
	if inner, ok := strings.CutPrefix(text, "["); ok {
		inner, _, _ = strings.Cut(inner, "]")
		return inner
	}
	name, port, _ := strings.Cut(text, ":")
	if strings.Contains(port, ":") { // IPv6 without brackets has no port
		return text
	}
	return name
}
