package state

import (
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// fullTime is how long a limit counts as full after it has lacked room.
const fullTime = 10 * limit.Minute

func isFull(now limit.Instant, r *engine.Report, id uint64) bool {
	return now.Sub(r.Shortages[id].Last) < fullTime
}

// resetQuotas returns the full limits of more than a minute that have lost the usage of some clients, by their IDs.
func resetQuotas(now limit.Instant, r *engine.Report) map[uint64]*policy.Meter {
	all := map[uint64]*policy.Meter{}
	if r.Snapshot == nil || len(r.Shortages) == 0 {
		return all
	}
	for i := range r.Snapshot.Meters {
		m := &r.Snapshot.Meters[i]
		if r.Shortages[m.Limit].Lost > 0 && isFull(now, r, m.Limit) && !m.InFlight && m.Params.Period() > limit.Minute {
			all[m.Limit] = m
		}
	}
	return all
}

// noteResets logs each quota that has begun to reset clients.
func (e *Reporter) noteResets(r *engine.Report) {
	quotas := resetQuotas(e.Now(), r)
	for id := range e.resetting.Range {
		if quotas[id.(uint64)] == nil {
			e.resetting.Delete(id)
		}
	}
	for id, m := range quotas {
		if _, logged := e.resetting.LoadOrStore(id, true); !logged {
			e.Log.Warn("a quota has no room for all its clients, and has reset the usage of some: raise spec.maxKeys or --max-keys, unless its key lets callers invent clients",
				"namespace", m.Quota.Namespace, "policy", m.Quota.Policy, "limit", m.Quota.Name(), "resets", r.Shortages[id].Lost)
		}
	}
}
