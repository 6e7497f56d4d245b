package robustness

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// The times of calls around a milestone of inYear.
const before, during, after = startTime - 5*time.Second, startTime + 2*time.Second, startTime + 20*time.Second

// inYear returns a history with a milestone that begins at startTime, and lasts for 5 s.
func inYear(kind MilestoneKind, l Limit, calls ...[]*Call) *History {
	return with(historyOf(l, calls...), func(h *History) { h.Script.Milestones = []Milestone{{Kind: kind, Millis: 5000}} })
}

// Each history is lawful with one number of tokens, and broken with the next.
func TestEachMilestoneHasItsLaws(t *testing.T) {
	paid := Limit{Kind: Quota, Sharing: "Exact", Algorithm: policy.FixedWindow}
	// The client uses 50 tokens before the milestone and 20 during it. The audit gets the rest.
	audited := func(kind MilestoneKind) func(int) *History {
		return func(rest int) *History {
			return inYear(kind, paid, at(before, checks(50)), at(during, checks(20)), at(after, auditChecks(rest)))
		}
	}
	greedy := func(kind MilestoneKind, when time.Duration) func(int) *History {
		return func(n int) *History { return inYear(kind, paid, at(when, checks(n))) }
	}
	inDebt := func(rest int) *History {
		budget := paid
		budget.Kind = Always
		return inYear(MonthEnd, budget, at(before, checks(quota+2)), at(after, auditChecks(rest)))
	}
	deniedInPause := func(n int) *History { return inYear(PauseLimits, paid, at(during, denials(n))) }
	// The quota is halved during the pause, and afterwards has its old size again.
	floodInPause := func(rest int) *History {
		return with(inYear(PauseLimits, paid, at(during, checks(quota)), at(after, auditChecks(rest))), func(h *History) {
			h.changes = []change{{0, firstVersion.after(Halve)}, {after - time.Second, firstVersion}}
		})
	}

	for _, c := range []struct {
		name           string
		law            Law
		history        func(int) *History
		lawful, broken int
	}{
		{"the old month", Bound, greedy(MonthEnd, before), quota, quota + 1},
		{"the new month", Bound, greedy(MonthEnd, after), quota, quota + 1},
		{"the new month", Lost, audited(MonthEnd), quota - 20, quota - 19},
		{"the new month", Doubled, audited(MonthEnd), quota - 20, quota - 21},
		{"a debt", Lost, inDebt, quota - 2, quota - 1},
		{"a debt", Doubled, inDebt, quota - 2, quota - 3},
		{"an edit", Lost, audited(Edit), quota - 70, quota - 69},
		{"a typo", Lost, audited(Typo), quota - 50, quota - 49},
		{"a typo", Doubled, audited(Typo), quota - 70, quota - 71},
		{"a rename", Lost, audited(Rename), quota - 70, quota - 69},
		{"a pause", Lost, audited(PauseLimits), quota - 70, quota - 69},
		{"a pause", Doubled, floodInPause, quota / 2, quota/2 - 1},
		{"a pause", Denial, deniedInPause, 0, 1},
		{"after a pause", Bound, greedy(PauseLimits, after), quota, quota + 1},
		{"a raise", Bound, greedy(Raise, during), raiseFactor * quota, raiseFactor*quota + 1},
		{"after a raise", Bound, greedy(Raise, after), quota, quota + 1},
		{"after a raise", Lost, audited(Raise), quota - 70, quota - 69},
	} {
		if breaks(c.history(c.lawful), c.law) || !breaks(c.history(c.broken), c.law) {
			t.Errorf("%s: the law %q should allow %d, and not %d", c.name, c.law, c.lawful, c.broken)
		}
	}
}
