package engine

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// uncounted counts the tokens that a limit loses because it denies costs of work that is done.
// Callers that ask with a cost of 0 before the work send such costs. The limit needs charge:
// Always.
type uncounted struct {
	asked  atomic.Bool // a caller has asked with a cost of 0
	tokens atomic.Uint64
}

// uncountedOf returns the counter of each meter of a snapshot, and keeps those of known limits. It
// is nil for limits that cannot lose costs: with charge: Always, or with a cost of their own.
func (e *Engine) uncountedOf(s *policy.Snapshot) []*uncounted {
	all, known := make([]*uncounted, len(s.Meters)), make(map[uint64]*uncounted, len(e.uncounted))
	for i := range s.Meters {
		m := &s.Meters[i]
		if m.OwnCost || m.Params.ChargesAlways() {
			continue
		}
		if known[m.Limit] == nil {
			known[m.Limit] = e.uncounted[m.Limit]
		}
		if known[m.Limit] == nil {
			known[m.Limit] = &uncounted{}
		}
		all[i] = known[m.Limit]
	}
	e.uncounted = known
	return all
}

// countUncounted looks for a cost of 0, and for later costs that are denied. Admits is the decision of
// the limit, and admitted that of the whole request.
func (rules *ruleset) countUncounted(m *match.Charge, admits, admitted bool) {
	if m.Meter == match.OwnMeter || rules.uncounted[m.Meter] == nil {
		return
	}
	switch u := rules.uncounted[m.Meter]; {
	case m.Cost == 0 && !u.asked.Load():
		u.asked.Store(true)
	case m.Cost > 0 && (!admits || !admitted && !m.Quota.Shadow) && u.asked.Load():
		u.tokens.Add(uint64(m.Cost))
	}
}
