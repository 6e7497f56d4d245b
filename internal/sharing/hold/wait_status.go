package hold

import (
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// This file describes the queues to operators.

// usage measures how fast a bucket gives out tokens.
type usage struct {
	perSecond float64
	spent     limit.Amount // at the last update
	at        limit.Instant
}

func (u *usage) update(now limit.Instant, spent limit.Amount) {
	if u.at != 0 {
		u.perSecond = float64(max(0, spent-u.spent)) / now.Sub(u.at).Duration().Seconds()
	}
	u.spent = spent
	u.at = now
}

// rateStatus returns the usage and the shares of a token bucket that all clients share, for operators. Its numbers of
// clients include only those that have had to wait, because the owner knows no others.
func (q *queue) rateStatus() fair.Status {
	total := q.SharedRate.Total
	share := total / max(1, q.order.WaitingWeight())
	return fair.Status{
		Total: total, Used: q.usage.perSecond, Level: share, Guaranteed: share, Active: int64(q.order.Len()), HeldBack: int64(q.lines.Clients()),
	}
}

// withQueue returns s, the status of a capacity of slots, updated for the limit's queue. Waiting clients count as held back.
// The water level is the highest level that one of them has reached, and at least the guaranteed level.
func (n *Node) withQueue(limitID uint64, s fair.Status) fair.Status {
	q := n.byLimit[limitID]
	if q == nil || q.lines.Len() == 0 {
		return s
	}
	s.HeldBack = int64(q.lines.Clients())
	s.Level = s.Guaranteed
	for key, line := range q.lines.All {
		s.Level = max(s.Level, n.sharesOf(limitID).LevelOf(n.capacities[limitID], key, line.Newest.Value.client().Variant))
	}
	s.Active = max(s.Active, s.HeldBack)
	return s
}

// Clients describes the clients of a limit whose counters this node owns, in any order. It visits all open holds.
func (n *Node) Clients(now limit.Instant, limitID uint64) []queueing.Client {
	all := map[limit.Key]queueing.Client{}
	for _, r := range n.expiries {
		if r.slot && len(r.parts) > 0 && r.parts[0].Counter.Limit == limitID && n.owns(r.id) {
			id := r.parts[0].Counter
			all[id.Key] = queueing.Client{Key: id.Key, Variant: id.Variant, InUse: all[id.Key].InUse + 1}
		}
	}
	if q := n.byLimit[limitID]; q != nil {
		for key, line := range q.lines.All {
			e := line.Oldest.Value
			all[key] = queueing.Client{Key: key, Variant: e.client().Variant, InUse: all[key].InUse, Waiting: line.Len, Wait: now.Sub(e.joinedAt) + e.ask.age}
		}
	}
	return slices.Collect(maps.Values(all))
}
