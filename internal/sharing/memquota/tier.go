package memquota

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
)

// reservePart says how many entries lower tiers keep: one for this many of the higher tiers. Larger: a flood of a long limit
// resets the clients of a short one sooner. Smaller: a table grows more, or long limits keep less of one that cannot grow.
const reservePart = 8

// Claim says whose room a limit uses, and how much is lost with one of its entries.
type Claim struct {
	Namespace string
	Period    limit.Span // in which a client's usage expires
	Listed    bool       // its clients come from a table of customers, so callers cannot invent them
}

// tierOf returns a number that is higher for limits that give way later. Periods of up to a minute count as equal.
func (t *Table) tierOf(c Claim) int64 {
	if !t.tiered {
		return 0
	}
	tier := 2 * int64(max(c.Period, limit.Minute)/limit.Second)
	if c.Listed {
		tier++
	}
	return tier
}

// tiers is the ranking within a namespace whose limits have different tiers.
type tiers struct {
	yielding atomic.Int64          // the tier that gives up entries
	largest  atomic.Pointer[Limit] // of that tier

	// Guarded by ranking.busy.
	members []member
	floor   int64 // for namespace.floor
}

// member is a limit with entries, as a ranking has seen it.
type member struct {
	*Limit
	tier, size int64
}

// divide sets the reserves of a namespace's limits, and selects the lowest tier that exceeds them. It returns how many of
// the namespace's entries are within the reserves.
func (ts *tiers) divide(entries int64) (reserved int64) {
	slices.SortFunc(ts.members, func(a, b member) int { return cmp.Compare(b.tier, a.tier) })
	yielding := int64(0)
	var above, seen, sharers int64 // entries of higher tiers beyond their reserves, all their entries, and the limits below the top
	for rest := ts.members; len(rest) > 0; {
		end := slices.IndexFunc(rest, func(m member) bool { return m.tier != rest[0].tier })
		if end < 0 {
			end = len(rest)
		}
		tier := rest[:end]
		rest = rest[end:]
		sharers = max(sharers, int64(len(rest)))
		reserve := above / reservePart / max(1, sharers)
		var sum int64
		largest := slices.MaxFunc(tier, func(a, b member) int { return cmp.Or(cmp.Compare(a.size, b.size), cmp.Compare(a.id, b.id)) })
		for _, m := range tier {
			sum += m.size
			above += max(0, m.size-reserve)
			reserved += min(m.size, reserve)
		}
		seen += sum
		for _, m := range tier {
			m.below.Store(entries - seen)
			m.reserve.Store(reserve)
		}
		if largest.size > reserve {
			yielding = tier[0].tier
			ts.floor = max(reserve+1, floorOf(sum, largest.size, int64(len(tier))))
			ts.largest.Store(largest.Limit)
		}
	}
	ts.yielding.Store(yielding)
	return reserved
}

// Spares reports whether a growing table needs no victim, although it has so many entries above its size. Entries within
// the reserves do not count, so they displace no longer limit.
func (t *Table) Spares(now limit.Instant, excess int64) bool {
	t.refresh(now)
	return excess < t.reserved.Load()
}

// outranked reports whether a growing table has no victim for a limit, because only higher tiers of its namespace give
// up entries.
func (t *Table) outranked(l *Limit) bool {
	n := l.namespace.Load()
	return t.grows && n != nil && n.tiers != nil && n.floor.Load() != safe && l.tier.Load() < n.tiers.yielding.Load()
}

// tierHasYielded reports whether the tier that gives up entries in a limit's namespace has given up enough since the last ranking.
// A search would then read all slots and find nothing. In a flood of a limit at its reserve, this follows most evictions.
func (l *Limit) tierHasYielded() bool {
	n := l.namespace.Load()
	if n == nil || n.tiers == nil || n.floor.Load() == safe {
		return false
	}
	largest := n.tiers.largest.Load()
	return largest != nil && !largest.yields()
}

// precedes reports whether a limit gives way before another one of its namespace.
func (l *Limit) precedes(other *Limit) bool {
	return l.tier.Load() < other.tier.Load() && l.namespace.Load() == other.namespace.Load() && l.size.Load() > l.reserve.Load()
}
