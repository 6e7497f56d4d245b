package ruleset

import (
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// A variant is the position of an override, so an edit can change it. This file finds the override again: Rules.Follow for
// state that this node has had since before the edit, and Rules.VariantOf for entries, which may come from anywhere.

// removedVariant is that of an override that no longer exists. No later override can get it.
const removedVariant = policy.MaxOverrides + 1

// Numbering stands for the positions of all overrides between two edits that move some. It refers only to later
// Numberings, so it is freed with its last user.
type Numbering struct {
	next  atomic.Pointer[Numbering]
	moves map[meterID]uint16 // from the variants of the previous Numbering
}

// Succeed makes new rules continue the Numbering of the old ones, and reports whether any override has moved.
func (rules *Rules) Succeed(old *Rules) (moved bool) {
	if old.Snapshot == nil {
		rules.Numbering = &Numbering{}
		return false
	}
	rules.Numbering = old.Numbering
	if old.Snapshot.Digest == rules.Snapshot.Digest {
		return false
	}
	moves := movesBetween(old.Snapshot.Document, rules.Snapshot.Document)
	if len(moves) == 0 {
		return false
	}
	rules.Numbering = &Numbering{moves: moves}
	old.Numbering.next.Store(rules.Numbering)
	return true
}

// Follow returns the present variant of an override of limit id, given its variant in an earlier Numbering.
func (rules *Rules) Follow(from *Numbering, id uint64, variant uint16) uint16 {
	for from != nil && from != rules.Numbering {
		from = from.next.Load()
		if to, moved := from.moves[meterID{id, variant}]; moved {
			variant = to
		}
	}
	return variant
}

// VariantOf returns the present variant of the override under which an entry was written. That is the nearest override with the
// entry's rate. If no override has that rate any more, the entry keeps its variant.
func (rules *Rules) VariantOf(written *record.Rule) uint16 {
	if written.Variant == 0 || written.Variant > policy.MaxOverrides {
		return written.Variant
	}
	variant := written.Variant
	nearest := uint16(policy.MaxOverrides)
	first, _ := slices.BinarySearchFunc(rules.byID, meterID{written.Limit, 1}, rules.compare)
	for _, at := range rules.byID[first:] {
		m := &rules.Snapshot.Meters[at]
		if m.Limit != written.Limit {
			break
		}
		distance := max(m.Variant, written.Variant) - min(m.Variant, written.Variant)
		if distance < nearest && hasRateOf(m, written) {
			variant = m.Variant
			nearest = distance
		}
	}
	return variant
}

func hasRateOf(m *policy.Meter, written *record.Rule) bool {
	if m.From != nil {
		return m.From.Rule.HasRateOf(written)
	}
	return m.Params == written.Params
}

// Renumbered returns the rule of an entry with its VariantOf. The rule may be nil.
func (rules *Rules) Renumbered(written *record.Rule) *record.Rule {
	if written == nil {
		return nil
	}
	return written.WithVariant(rules.VariantOf(written))
}

// movesBetween returns the new variant of each override that has lost its position.
func movesBetween(old, next *policy.Document) map[meterID]uint16 {
	before := map[uint64][]policy.Override{}
	eachLimit(old, func(p *policy.Policy, l *policy.Limit) {
		if len(l.Overrides) > 0 {
			before[policy.LimitID(p, l)] = l.Overrides
		}
	})
	moves := map[meterID]uint16{}
	eachLimit(next, func(p *policy.Policy, l *policy.Limit) {
		id := policy.LimitID(p, l)
		for i := range before[id] {
			from := uint16(i + 1)
			if to := newVariant(before[id], i, l); to != from {
				moves[meterID{id, from}] = to
			}
		}
	})
	return moves
}

func eachLimit(d *policy.Document, f func(*policy.Policy, *policy.Limit)) {
	for i := range d.Policies {
		p := &d.Policies[i]
		for j := range p.Limits {
			f(p, &p.Limits[j])
		}
	}
}

// newVariant returns the variant that before[i] has in the next version of its limit.
func newVariant(before []policy.Override, i int, next *policy.Limit) uint16 {
	after := next.Overrides
	if i < len(after) && sameOverride(before[i], after[i]) {
		return uint16(i + 1)
	}
	switch to := findOverride(after, before[i]); {
	case to >= 0:
		return uint16(to + 1)
	case i < len(after) && findOverride(before, after[i]) < 0: // it was edited in its place
		return uint16(i + 1)
	case next.InFlight != nil, next.Algorithm == policy.FairShare: // it had no rate whose usage must be kept
		return 0
	}
	return removedVariant
}

// findOverride returns the index of an override in another version of its limit, or -1.
func findOverride(all []policy.Override, o policy.Override) int {
	return slices.IndexFunc(all, func(other policy.Override) bool { return sameOverride(o, other) })
}

// sameOverride reports whether two overrides apply to the same requests. Their rates may differ.
func sameOverride(a, b policy.Override) bool {
	return slices.Equal(a.Key, b.Key) && slices.Equal(a.When, b.When) && a.Until == b.Until
}
