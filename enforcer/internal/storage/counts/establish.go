package counts

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// When a volume with other keys meets a running pool, one of them loses its usage. Either the pool has begun with empty
// volumes just before the intact ones, or the volume is left over from an older pool. Only time tells these cases apart.
// Larger times: a leftover volume resets a new pool for longer. Smaller: intact volumes that are later than this lose.
const (
	// establishTime applies to two or more enforcers, which a single lost volume does not explain.
	establishTime = 10 * limit.Minute

	// establishTimeAlone applies to any pool.
	establishTimeAlone = limit.Day
)

// tenure says how long the Store has followed a pool with the same seed.
type tenure struct {
	since, aloneAt limit.Instant // its beginning, and the last time without another enforcer
	established    bool
}

// establish protects the seed of a pool that has run for long enough, and has usage.
func (s *Store) establish(now limit.Instant) {
	t := &s.progress.tenure
	if t.established {
		return
	}
	if t.since == 0 {
		t.since = now
		t.aloneAt = now
	}
	if !slices.ContainsFunc(s.engine.Members().Peers, func(m pool.Member) bool { return m.Owns }) {
		t.aloneAt = now
	}
	if (now.Sub(t.aloneAt) >= establishTime || now.Sub(t.since) >= establishTimeAlone) && s.Report().Counters > 0 {
		t.established = true
		s.engine.EstablishSeed(now)
	}
}
