package assemble

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// Reader describes the enforcer or guest of a pool that reads the fewest versions of a document. The zero value reads
// all versions.
type Reader struct {
	// MaxVersion is its policy.NewestVersion.
	MaxVersion int

	// Problem says who that is, and Remedy how to change that. Both are for the authors of policies.
	Problem, Remedy string
}

// admit selects the version of each candidate that fits the domains, the budgets and the enforcers of the pool. What is in
// force keeps its part of the budgets. New versions get the rest, the oldest policy first.
//
// It reports whether a version was refused before another one made room, so that it may fit now.
func (in *Input) admit(candidates []*candidate) (again bool) {
	slices.SortFunc(candidates, func(a, b *candidate) int {
		return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.name.String(), b.name.String()))
	})
	rivals := mayShareCounts(candidates)
	refuseClaims(rivals)
	domains := in.newOwners(candidates)
	used := newLedger(in.Pool)
	for _, c := range candidates {
		used.add(c.last, 1)
	}
	refused := false
	for _, c := range candidates {
		used.add(c.last, -1)
		if c.version != nil && domains.conflict(c.version.Domain, c) == "" && c.outcome.Accepted() {
			in.checkFit(c, used)
		}
		domains.settle(c)
		used.add(c.version, 1)
		again = again || refused && c.last != nil && c.version != c.last && !c.unchanged
		refused = refused || c.outcome.Reason == v1alpha1.ReasonBudgetExceeded
	}
	if in.Standalone {
		admitExcessive(candidates, domains, used)
	}
	handOverCounts(rivals)
	for _, c := range candidates {
		if c.outcome.Accepted() {
			c.outcome.Warning = cmp.Or(c.outcome.Warning, used.warning(c.version))
		}
	}
	return again
}

// admitExcessive gives the memory that is left to the versions above a smaller budget. They come last, so that they keep out
// no policy that is within all budgets.
func admitExcessive(candidates []*candidate, domains *owners, used *ledger) {
	for _, c := range candidates {
		if c.excessive == nil || domains.conflict(c.excessive.Domain, c) != "" {
			continue
		}
		used.add(c.version, -1)
		used.add(c.excessive, 1)
		why := used.excessOfMemory(c.excessive)
		used.add(c.excessive, -1)
		if why == "" {
			c.version = c.excessive
			c.outcome.Warning = c.outcome.Message
			c.outcome.Reason = v1alpha1.ReasonAccepted
			c.outcome.Message = validMessage
			domains.settle(c)
		} else {
			c.outcome.Message = why
		}
		used.add(c.version, 1)
	}
}

// checkFit goes back to the last version of a candidate if the new one is above a budget, or too new for the enforcers. The
// ledger has neither version.
func (in *Input) checkFit(c *candidate, used *ledger) {
	if !c.unchanged {
		used.add(c.version, 1)
		why := used.excess(c.version, c.last)
		if in.Standalone {
			why = cmp.Or(used.excessOfMemory(c.version), why)
		}
		used.add(c.version, -1)
		if why != "" {
			c.excessive = c.version
			c.outcome.Reason = v1alpha1.ReasonBudgetExceeded
			c.outcome.Message = why
			c.version = c.last
			return
		}
	}
	needs, part := c.version.Needs()
	if in.Oldest.MaxVersion == 0 || needs <= in.Oldest.MaxVersion {
		return
	}
	why := fmt.Sprintf("%s needs enforcers that read version %d of the policy document, but %s: %s, or do without it", part, needs, in.Oldest.Problem, in.Oldest.Remedy)
	if c.last != nil {
		if needed, _ := c.last.Needs(); needs <= needed { // taking it back would not help any enforcer
			c.outcome.Warning = why
			return
		}
	}
	c.outcome.Reason = v1alpha1.ReasonEnforcersTooOld
	c.outcome.Message = why
	c.version = c.last
}
