package engine

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// dropEarlyGossip deletes the plain counters of strict windows that lose their records by a new policy. Those counters come from
// nodes that got the policy sooner. This node could not read the times of their algorithm, so all tokens count as just used,
// which would deny a steady client for a period. The records have that usage with its times, and the nodes report the rest again.
func (e *Engine) dropEarlyGossip(now limit.Instant, old, next *ruleset.Rules) {
	if old.Snapshot == nil || old.Snapshot == next.Snapshot {
		return
	}
	losesRecords := gained(next, old)
	limits := map[uint64]bool{}
	for i := range old.Snapshot.Meters {
		if m := &old.Snapshot.Meters[i]; m.Params.Algorithm() == decide.Strict && losesRecords(m.Limit, 0) {
			limits[m.Limit] = true
		}
	}
	if len(limits) == 0 {
		return
	}
	selected := func(id uint64, _ uint16) bool { return limits[id] }
	discard := func(estimate.ID, *decide.Params, decide.State) {}
	e.gossip.Withdraw(now, selected, discard)
	e.store.Withdraw(now, selected, discard)
}
