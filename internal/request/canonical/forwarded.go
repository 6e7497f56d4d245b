package canonical

import (
	"net/netip"
	"strings"
)

// CutForwarded cuts the last entry from a list of X-Forwarded-For. It returns false if that entry is not an address. Stop
// there, because a client may have written the entries before it.
func CutForwarded(list string) (rest, entry string, addr netip.Addr, ok bool) {
	comma := strings.LastIndexByte(list, ',')
	addr, ok = Address(list[comma+1:])
	return list[:max(comma, 0)], list[comma+1:], addr, ok
}
