package memquota

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// safe is the floor of a namespace that gives up no entries.
	safe = math.MaxInt64

	// A ranking visits all limits, so it serves several decisions: one for each limitsPerDecision limits or entriesPerDecision
	// entries, for at most rankingTime. Larger: a decision costs more. Smaller: it uses older sizes.
	limitsPerDecision, entriesPerDecision = 16, 4096
	rankingTime                           = 100 * limit.Millisecond

	// nearlyPart is how much smaller than the largest a namespace or limit may be, and still give up entries. Larger: among
	// many of about the same size, a victim is hard to find. Smaller: a flood evicts entries of others sooner.
	nearlyPart = 8
)

// ranking has the sizes of the namespaces at a recent time. Only full tables need it.
type ranking struct {
	busy              sync.Mutex
	namespaces, spare []*namespace // those with entries; guarded by busy

	validFor, validUntil atomic.Int64 // decisions, and an Instant

	total, deleted atomic.Int64 // entries of limits in force, and of the others
	largest        atomic.Int64 // entries of the largest namespace
	reserved       atomic.Int64 // entries that come on top of the table's size
	inForce        atomic.Int64 // number of namespaces
}

// refresh ranks again if the ranking is outdated, and reports whether it did.
func (t *Table) refresh(now limit.Instant) bool {
	if t.validFor.Add(-1) >= 0 && int64(now) < t.validUntil.Load() {
		return false
	}
	t.rank(now)
	return true
}

// rank sums up the namespaces, and decides which limits give up entries.
func (t *Table) rank(now limit.Instant) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	t.busy.Lock()
	defer t.busy.Unlock()
	t.namespaces, t.spare = t.spare[:0], t.namespaces
	for _, n := range t.spare {
		n.sum = 0
		n.largest = 0
		n.used = 0
		n.counted = 0
	}
	total, deleted, largest := t.sumUp()
	var counted, mostCounted int64
	for _, n := range t.namespaces {
		n.counted = n.sum
		if n.tiers != nil {
			if reserved := n.tiers.divide(n.sum); t.grows {
				n.counted -= reserved
			}
		}
		counted += n.counted
		mostCounted = max(mostCounted, n.counted)
	}
	floor := floorOf(counted, mostCounted, int64(len(t.namespaces)))
	for _, n := range t.spare {
		n.publish(floor)
	}
	for _, n := range t.namespaces {
		n.publish(floor)
	}
	t.total.Store(total)
	t.reserved.Store(total - counted)
	t.deleted.Store(deleted)
	t.largest.Store(largest)
	t.inForce.Store(int64(max(len(t.byName), len(t.namespaces), 1)))
	t.validFor.Store(max(int64(len(t.limits)/limitsPerDecision), total/entriesPerDecision))
	t.validUntil.Store(int64(now.Add(rankingTime)))
}

// publish stores the result of a ranking. Namespaces with at least floor entries give them up.
func (n *namespace) publish(floor int64) {
	n.size.Store(n.sum)
	switch {
	case n.counted == 0 || n.counted < floor:
		n.floor.Store(safe)
	case n.tiers != nil:
		n.floor.Store(n.tiers.floor)
	default:
		n.floor.Store(floorOf(n.sum, n.largest, n.used))
	}
}

// sumUp lists the namespaces with entries, and adds up their limits.
func (t *Table) sumUp() (total, deleted, largest int64) {
	for _, l := range t.limits {
		size, n := l.size.Load(), l.namespace.Load()
		switch {
		case size <= 0:
		case n == nil:
			deleted += size
		default:
			if n.used == 0 {
				t.namespaces = append(t.namespaces, n)
			}
			if n.tiers != nil {
				n.tiers.members = append(n.tiers.members[:n.used], member{l, l.tier.Load(), size})
			}
			n.sum += size
			n.largest = max(n.largest, size)
			n.used++
			total += size
			largest = max(largest, n.sum)
		}
	}
	return total, deleted, largest
}

// floorOf returns the size from which on a member of a group gives up entries. It is at most that of the largest.
func floorOf(sum, largest, members int64) int64 {
	return max(largest-largest/nearlyPart, (sum+members-1)/max(1, members))
}

// yields reports whether a limit in force is among those that give up entries.
func (l *Limit) yields() bool {
	n := l.namespace.Load()
	return n != nil && l.size.Load() >= n.floor.Load() && (n.tiers == nil || l.tier.Load() == n.tiers.yielding.Load())
}

// guaranteedPart is the part of a table's nominal size that is divided equally among all namespaces, and their limits.
const guaranteedPart = 4

// Admits reports whether a limit may add an entry to a table whose entries cannot be evicted. Entries is their number,
// and size the nominal size of the table. The limits in force get at most 1.75 times that size, and with tiers once more that
// size. Entries of deleted limits do not count, so the table has to get rid of them.
func (t *Table) Admits(now limit.Instant, l *Limit, entries, size int) bool {
	if entries < size {
		return true
	}
	n := l.namespace.Load()
	if n == nil {
		return false
	}
	t.refresh(now)
	nominal := int64(size)
	own := n.size.Load()
	// Copies and hand-overs can take a namespace above the nominal size. That must not be at the cost of others.
	others := t.total.Load() - max(0, t.largest.Load()-nominal) - min(own, nominal)
	part := nominal / (guaranteedPart * t.inForce.Load())
	most := nominal
	counted := own
	if n.tiers != nil {
		most *= 2
	}
	if n.tiers != nil && own >= t.largest.Load() && own < most { // others do not pay for the excess of the largest namespace
		counted -= l.below.Load()
	}
	return 3*counted+2*others < 3*nominal || l.size.Load() < max(1, part/n.inForce) && own < most+part
}
