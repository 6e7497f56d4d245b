package dbsync

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Pools compare the rates of their Global limits. In sluice.spaces.global_limits, the IDs are followed by versionsMark,
// and by pairs of an ID and its version. Release 0.3 takes all of them for IDs, which select no rows.
const versionsMark = 0

// limitVersion describes a Global limit of this pool.
type limitVersion struct {
	name   string
	digest uint64 // of its rates
}

func versionsOf(s *policy.Snapshot) map[uint64]limitVersion {
	all := map[uint64]limitVersion{}
	for i := range s.Meters {
		if m := &s.Meters[i]; m.Global {
			p := &m.Params
			q := m.Quota
			h := fnv.New64a()
			h.Write(fmt.Appendf(nil, "%d %d %d %d %d %d %d %s", all[m.Limit].digest, p.Algorithm(), p.Requests(), p.Burst(), p.Per(), p.Calendar(), p.StartDay(), p.Zone().Name()))
			all[m.Limit] = limitVersion{q.Namespace + "/" + q.Policy + "/" + q.Limit, h.Sum64()}
		}
	}
	return all
}

// globalsColumn returns the value of sluice.spaces.global_limits.
func (s *session) globalsColumn() []int64 {
	if len(s.globalIDs) == 0 {
		return s.globalIDs
	}
	column := append(slices.Clone(s.globalIDs), versionsMark)
	for _, id := range slices.Sorted(maps.Keys(s.versions)) {
		column = append(column, int64(id), int64(s.versions[id].digest))
	}
	return column
}

// readGlobals reverses globalsColumn.
func (sp *space) readGlobals(column []int64) {
	for ; len(column) > 0 && column[0] != versionsMark; column = column[1:] {
		sp.globals = append(sp.globals, uint64(column[0]))
	}
	sp.versions = map[uint64]uint64{}
	for i := 1; i+1 < len(column); i += 2 {
		sp.versions[uint64(column[i])] = uint64(column[i+1])
	}
}

// otherVersions returns report.Database.OtherVersions for the pools that share limits with this one.
func (s *session) otherVersions(r *roster, pools map[string]limit.Instant) (all []string) {
	for pool := range pools {
		for id, digest := range r.latestOf(pool).versions {
			if own, ok := s.versions[id]; ok && own.digest != digest && pool != s.Pool {
				all = append(all, own.name+" in "+pool)
			}
		}
	}
	slices.Sort(all)
	return all
}
