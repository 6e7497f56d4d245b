package canonical

import (
	"net/netip"
	"strings"
)

// Address returns the IP address in a text that may also have brackets, a port or a zone.
// An IPv4 address that is written as IPv6 is IPv4.
func Address(text string) (netip.Addr, bool) {
	addr, err := netip.ParseAddr(withoutPort(strings.TrimSpace(text)))
	return addr.Unmap().WithZone(""), err == nil
}

// client returns the canonical text of an address. Other text, such as a name that an
// application gives its client, stays as it is.
func client(text string) string {
	if text == "" { // spares the error of netip
		return ""
	}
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
