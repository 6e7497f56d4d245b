package suggest

import "hash/maphash"

// visitors has the addresses that load static files in requests which a condition leaves out. If only logins count, that is what
// tells a user from a script with the agent of a browser.
type visitors struct {
	seed      maphash.Seed
	addresses map[uint64]bool
}

func newVisitors() visitors { return visitors{maphash.MakeSeed(), map[uint64]bool{}} }

func (v visitors) hash(address string) uint64 { return maphash.String(v.seed, address) }

// markImpostors makes suspects of the browsers that load no files at all, and are busier than every browser that does.
func (v visitors) markImpostors(clients []*client) {
	proven := 0
	peak := int64(minToJudge)
	for _, c := range clients {
		if c.kind == Browser && (v.addresses[c.address] || c.loadsFiles()) {
			proven++
			peak = max(peak, c.peaks[hour])
		}
	}
	if proven < minToCompare || len(v.addresses) == 0 {
		return
	}
	for _, c := range clients {
		if c.kind == Browser && c.peaks[hour] > peak {
			c.kind = Suspect
		}
	}
}
