package engine

import "github.com/sluice-dev/sluice/internal/engine/internal/ruleset"

// followOverridesLocked keeps each counter and hold attached to its override when an edit moves that override to another
// position. Counters and holds know their override only by its position, so they would otherwise get another override's rate.
// Call it after the store has its new meters, and before the queues have their new rules.
func (e *core) followOverridesLocked(old, next *ruleset.Rules) {
	if !next.Succeed(old) {
		return
	}
	newVariant := func(limit uint64, variant uint16) uint16 { return next.Follow(old.Numbering, limit, variant) }
	e.store.Renumber(newVariant)
	e.gossip.Renumber(newVariant)
	e.lease.Renumber(newVariant)
	e.holds.Renumber(newVariant)
}
