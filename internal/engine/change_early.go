package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// dropEarlyGossip deletes the plain counters of limits that get another rate and lose their records by a new policy. Those counters
// come from nodes that got the policy sooner, and this node has misread them under the old rate. For example, the level of a
// smaller bucket looks like much usage. The records have the real usage, and the nodes report the rest again.
func (e *core) dropEarlyGossip(now limit.Instant, old, next *ruleset.Rules) {
	if old.Snapshot == nil || old.Snapshot == next.Snapshot {
		return
	}
	losesRecords := gained(next, old)
	limits := map[uint64]bool{}
	for i := range old.Snapshot.Meters {
		m := &old.Snapshot.Meters[i]
		if !losesRecords(m.Limit, 0) {
			continue
		}
		if ref, ok := e.store.Ref(m.Limit, m.Variant); ok && next.ByRef[ref].Params != m.Params {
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
