package robustness

import "slices"

// ExpectedFailure is a known fault of the product. docs/guarantees.md lists the same ones for users.
type ExpectedFailure struct {
	Name    string
	matches func(h *History, v Violation) bool
}

// ExpectedFailures are all known faults. They have one cause: long limits have no record of who used what,
// so recovery replays usage, and a settlement is an anonymous refund. Delete an entry with its fault.
var ExpectedFailures = []ExpectedFailure{
	{"settlements of token holds get lost", func(_ *History, v Violation) bool {
		return v.Limit.Kind == Budget
	}},
	{"recovery from storage loses or repeats counts", func(h *History, v Violation) bool {
		recovers := func(e Event) bool { return e.losesBoth() || e.Volume != "" }
		return h.Script.Storage && (v.Limit.isLong() || v.Limit.hasSlots()) && slices.ContainsFunc(h.Events, recovers)
	}},
	{"a pool that shrinks to one enforcer forgets long Gossip limits", func(h *History, v Violation) bool {
		return v.forgetsGossip() && slices.ContainsFunc(h.Events, func(e Event) bool { return e.Fewest == 1 })
	}},
	{"the backup of an idle long Gossip limit is not renewed when the pool changes", func(h *History, v Violation) bool {
		fails := func(e Event) bool { return e.Kind == Kill || e.Kind == Split || e.Kind == Pause }
		return v.forgetsGossip() && len(h.Events) > 1 && slices.ContainsFunc(h.Events[1:], fails)
	}},
}

// forgetsGossip reports whether the violation may come from a forgotten count of a long Gossip limit.
func (v Violation) forgetsGossip() bool {
	return v.Limit.isLong() && !v.Limit.isExact() && (v.Law == Lost || v.Law == Bound)
}

// Unexpected returns the violations that no entry of ExpectedFailures explains, and the names of the entries
// that explain the others.
func (h *History) Unexpected() (violations []Violation, expected []string) {
	for _, v := range h.Violations() {
		i := slices.IndexFunc(ExpectedFailures, func(f ExpectedFailure) bool { return f.matches(h, v) })
		if i < 0 {
			violations = append(violations, v)
		} else if name := ExpectedFailures[i].Name; !slices.Contains(expected, name) {
			expected = append(expected, name)
		}
	}
	return violations, expected
}

// Resembles reports whether two violations break the same law of the same kind of limit.
func (v Violation) Resembles(o Violation) bool {
	return v.Law == o.Law && v.Limit.Kind == o.Limit.Kind && v.Limit.Sharing == o.Limit.Sharing
}
