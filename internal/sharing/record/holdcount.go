package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// holdCount has the numbers of open holds in a shard. Holds expire without an event, so the sweep counts them again.
type holdCount struct {
	own       map[*memquota.Limit]int // of this process
	owned     int                     // of the records that this node owns
	countedAt limit.Instant
}

// AdmitsHold reports whether a hold that this node has just made fits into its limit's memory quota. If not, it counts a
// refusal, and the caller must undo the hold.
func (n *Node) AdmitsHold(now limit.Instant, rule *Rule) bool {
	holds := n.holds.Load()
	if holds <= n.maxRecords {
		return true
	}
	part := n.holdRoom.Of(rule.Limit, rule.Variant)
	admits := n.holdRoom.Admits(now, part, int(holds), int(n.maxRecords))
	if !admits {
		part.NoteRefused(now)
	}
	return admits
}

// countHold tracks how many holds this process has open, so that AdmitsHold can enforce the memory quota of the rule's limit.
// by is positive for new holds, and negative for ended ones.
func (n *Node) countHold(sh *shard, rule *Rule, by int) {
	if sh.holds.own == nil {
		sh.holds.own = map[*memquota.Limit]int{}
	}
	part := n.holdRoom.Of(rule.Limit, rule.Variant)
	sh.holds.own[part] += by
	part.Add(by)
	n.holds.Add(int64(by))
}

// countHolds counts the open holds of a shard, and those that have expired since its last call.
func (n *Node) countHolds(now limit.Instant, v *view, sh *shard) {
	crowded := n.holds.Load() > n.maxRecords // AdmitsHold does not count the holds of deleted limits, so they have to go
	for part, holds := range sh.holds.own {
		part.Add(-holds)
		n.holds.Add(int64(-holds))
	}
	clear(sh.holds.own)
	n.stats.OpenHolds -= sh.holds.owned
	sh.holds.owned = 0
	sh.holding = slices.DeleteFunc(sh.holding, func(r *record) bool {
		if crowded && r.index >= 0 && r.memory.Deleted() {
			n.remove(sh, r)
		}
		waits := n.absorbDue(now, sh, r)
		r.holding = n.countHoldsOf(now, sh, r, v.owns(r.key)) || waits
		return !r.holding
	})
	n.stats.OpenHolds += sh.holds.owned
	sh.holds.countedAt = now
}

// countHoldsOf reports whether r has an open hold, and counts this process's open holds against their memory quota. Set owned
// if this node owns r: all open and newly expired holds are then added to the statistics.
func (n *Node) countHoldsOf(now limit.Instant, sh *shard, r *record, owned bool) (holding bool) {
	for c, h := range r.entries.unsettled {
		open := now < h.deadline
		holding = holding || open
		if c.own && open {
			n.countHold(sh, c.rule, 1)
		}
		switch {
		case !owned:
		case open:
			sh.holds.owned++
		case h.deadline > sh.holds.countedAt && sh.holds.countedAt != 0:
			n.stats.ExpiredHolds++
			if h.keeps {
				n.listChange(sh, r) // no entry has changed, but the estimate now counts for notifyAt
			}
		}
	}
	return holding
}
