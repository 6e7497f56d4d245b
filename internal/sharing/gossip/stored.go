package gossip

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// noteLevel lists a ledger for TakeLevels.
func (n *Node) noteLevel(l *ledger, p *decide.Params) {
	if n.keepsLevels && !l.unsaved && estimate.IsStored(p) {
		l.unsaved = true
		n.ledgers.unsaved = append(n.ledgers.unsaved, l)
	}
}

// TakeLevels calls f for the stored counters that this node owns: for all, or for those with a report since its last call.
// It needs Options.KeepLevels.
func (n *Node) TakeLevels(now limit.Instant, all bool, f func(estimate.ID, *decide.Params, decide.State)) {
	ls := &n.ledgers
	listed := n.ledgers.unsaved
	ls.unsaved = nil
	if all {
		listed = ls.list
	}
	for _, l := range listed {
		l.unsaved = false
		if p, r, ok := n.counters.Rule(now, l.Limit, l.Variant); ok && ls.byKey[l.Key] == l && estimate.IsStored(p) {
			f(l.ID, p, l.State(p, r, now))
		}
	}
}
