package observe

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// RefreshBudget divides maxRefreshes among the pools by max-min fairness: a pool with few changes gets all that it needs,
// and the others split the rest equally. So an idle pool takes nothing from a busy one.
//
// The zero value is ready for use. It is safe for concurrent use, and reads no clock.
type RefreshBudget struct {
	mu    sync.Mutex
	pools map[string]refreshClaim
}

// refreshClaim is what a pool asked for and got with its last sample.
type refreshClaim struct {
	at            time.Time
	satisfied     time.Time // the last sample at which it had a turn, or needed none
	wanted, taken int
	credit        float64 // the unused part of its share, so that a share below one still leads to a turn
}

// NewTrackerFor returns a tracker of a pool that shares this budget with the others.
func (b *RefreshBudget) NewTrackerFor(pool string) *Tracker {
	t := NewTracker()
	t.meter.pool = pool
	t.meter.budget = b
	return t
}

// take returns how many of a pool's changed policies may show their new usage now. A pool calls it once for each sample.
func (b *RefreshBudget) take(pool string, now time.Time, wanted int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pools == nil {
		b.pools = map[string]refreshClaim{}
	}
	own, known := b.pools[pool]
	if !known {
		own.satisfied = now
	}
	delete(b.pools, pool)
	// A deleted pool takes no more samples, and must not keep its share.
	maps.DeleteFunc(b.pools, func(_ string, c refreshClaim) bool { return now.Sub(c.at) > RefreshInterval })

	// Pools take their samples at different times, so another pool may just have used a share that is now too large.
	free := maxRefreshes
	demands := []int{wanted}
	for _, c := range b.pools {
		demands = append(demands, c.wanted)
		if now.Sub(c.at) < SampleInterval {
			free -= c.taken
		}
		// Keep a turn for a pool that has waited longer. Otherwise its samples could always come just too late.
		if c.credit >= 1 && c.satisfied.Before(own.satisfied) {
			free--
		}
	}
	// A pool saves up at most one turn, because a large batch would make all others wait.
	credit := min(min(own.credit, 1)+fairShare(demands), float64(wanted))
	taken := max(0, min(int(credit), free))
	if taken > 0 || wanted == 0 {
		own.satisfied = now
	}
	b.pools[pool] = refreshClaim{at: now, satisfied: own.satisfied, wanted: wanted, taken: taken, credit: credit - float64(taken)}
	return taken
}

// fairShare returns the most refreshes that any one pool is entitled to.
func fairShare(demands []int) float64 {
	left := float64(maxRefreshes)
	for i, demand := range slices.Sorted(slices.Values(demands)) {
		if share := left / float64(len(demands)-i); float64(demand) > share {
			return share
		}
		left -= float64(demand)
	}
	return maxRefreshes
}
