package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/policy"
)

// followOverridesLocked keeps each counter with its override when an edit moves that override. A counter knows only the position,
// so it would otherwise refill at another override's rate until its client calls again.
func (e *Engine) followOverridesLocked(old, next *policy.Snapshot) {
	if old == nil || old.Digest == next.Digest {
		return
	}
	moves := map[uint64]map[uint16]uint16{}
	before := overridesByLimit(old.Document)
	for id, after := range overridesByLimit(next.Document) {
		if moved := movedVariants(before[id], after); len(moved) > 0 {
			moves[id] = moved
		}
	}
	if len(moves) == 0 {
		return
	}
	newVariant := func(limit uint64, variant uint16) uint16 {
		if to, ok := moves[limit][variant]; ok {
			return to
		}
		return variant
	}
	e.store.Renumber(newVariant)
	e.gossip.Renumber(newVariant)
	e.lease.Renumber(newVariant)
}

func overridesByLimit(d *policy.Document) map[uint64][]policy.Override {
	all := map[uint64][]policy.Override{}
	for i := range d.Policies {
		p := &d.Policies[i]
		for j := range p.Limits {
			if l := &p.Limits[j]; len(l.Overrides) > 0 {
				all[policy.LimitID(p, l)] = l.Overrides
			}
		}
	}
	return all
}

// movedVariants returns the new variant of each override that has lost its position. If the override is gone, no meter has that variant.
func movedVariants(before, after []policy.Override) map[uint16]uint16 {
	moves := map[uint16]uint16{}
	for i, o := range before {
		switch to := findOverride(after, o); {
		case i < len(after) && sameOverride(o, after[i]):
		case to >= 0:
			moves[uint16(i+1)] = uint16(to + 1)
		case i < len(after) && findOverride(before, after[i]) >= 0: // otherwise it was edited in its place
			moves[uint16(i+1)] = uint16(len(after) + 1)
		}
	}
	return moves
}

// findOverride returns the index of an override in another version of its limit, or -1.
func findOverride(all []policy.Override, o policy.Override) int {
	return slices.IndexFunc(all, func(other policy.Override) bool { return sameOverride(o, other) })
}

// sameOverride reports whether two overrides apply to the same requests. Their rates may differ.
func sameOverride(a, b policy.Override) bool {
	return slices.Equal(a.Key, b.Key) && slices.Equal(a.When, b.When) && a.Until == b.Until
}
