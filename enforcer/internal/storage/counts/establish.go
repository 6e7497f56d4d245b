package counts

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// When a volume with other keys meets a running pool, one of them loses its usage. Either an enforcer whose volume was lost
// has begun before the intact ones, or the volume is left over from an older pool. One lost volume explains neither a pool of
// several enforcers nor one that has run for long. So those confirm their seed, and keep it.

// establishTime is how long two or more enforcers with storage must run before their seed also wins over that of a younger pool.
// With a database, it is how long the volumes from before a move may take to return.
const establishTime = 10 * limit.Minute

// tenure says how long the Store has followed a pool with the same seed.
type tenure struct {
	aloneAt                limit.Instant // the last time without another enforcer or without its volume, or the beginning
	confirmed, established bool
}

// establish protects the seed of a running pool that has usage.
func (s *Store) establish(now limit.Instant) {
	t := &s.progress.tenure
	if t.established {
		return
	}
	members := s.engine.Members()
	r := s.Report()
	lacksVolume := s.database == nil && r.Problem != "" && !r.Lost // it may yet bring the pool's counts
	if t.aloneAt == 0 || lacksVolume || !slices.ContainsFunc(members.Peers, func(m pool.Member) bool { return m.Owns }) {
		t.aloneAt = now
		return
	}
	if !t.confirmed && s.database == nil && !members.Minority && r.Counters > 0 && s.hasUsage(now) {
		t.confirmed = true
		s.engine.ConfirmSeed(now)
	}
	if now.Sub(t.aloneAt) >= establishTime && r.Counters > 0 {
		t.established = true
		s.engine.EstablishSeed(now)
	}
}

// protectSeed is establish at the start, for a volume with usage.
func (s *Store) protectSeed(now limit.Instant) {
	s.engine.KeepSeed()
	s.earlier.broughtUsage = true
	if s.enforcers > 1 || s.Latest().Sub(s.Seed().Born) >= engine.EstablishTime {
		s.engine.ConfirmSeed(now)
	}
}
