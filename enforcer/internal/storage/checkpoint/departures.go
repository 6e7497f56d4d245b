package checkpoint

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// closeCrashes is the time within which a second crash counts as part of the first one.
const closeCrashes = limit.Minute

// departures notices that records may have left with other enforcers. A false alarm only costs a merge without effect.
type departures struct {
	others    []pool.Member // the reachable enforcers at the last look
	moving    bool          // some records had only one copy then
	crashedAt limit.Instant // of the last crash
}

// watch compares the pool with that of the last call, and returns which records the Secrets have to bring back.
func (d *departures) watch(now limit.Instant, m *engine.Members) (owed scope) {
	others := otherEnforcers(m)
	for _, old := range d.others {
		stillRuns := func(p pool.Member) bool { return p.Name == old.Name && p.Incarnation == old.Incarnation }
		switch {
		case slices.ContainsFunc(others, stillRuns):
		case !old.Owns: // it was stopping, and its hand-over may have been cut off
			owed = max(owed, keptRecords)
		default:
			if d.moving || d.crashedAt != 0 && now.Sub(d.crashedAt) < closeCrashes {
				owed = allRecords
			}
			d.crashedAt = now
		}
	}
	d.others = others
	d.moving = m.MovingRecords
	return owed
}

// otherEnforcers returns the reachable peers that are not guests.
func otherEnforcers(m *engine.Members) []pool.Member {
	return slices.DeleteFunc(slices.Clone(m.Peers), func(p pool.Member) bool { return p.Guest || !p.Reachable })
}
