package assemble

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// This file decides which of two policies gets the counts that both claim, because a limit has the field formerly.
//
// While a policy is renamed, the old and the new object exist together, and Argo CD deletes the old one only when the new one
// is ready. So the newer policy takes over the limit. But if both name a third policy, one may be a careless copy of the other.
// And a newer policy with the first name may be a revert, or may just reuse that name. Either is refused, unless it counts the
// same requests. A revert may differ only in its name, for as long as the renamed limit exists.

// claim is a limit in the version of a candidate.
type claim struct {
	candidate *candidate
	policy    *policy.Policy
	limit     *policy.Limit
}

func (c claim) counts() policy.Name { return policy.CountsName(c.policy, c.limit) }

// claimsOf returns the claims of a version, which may be nil.
func (c *candidate) claimsOf(version *measured) (all []claim) {
	if version == nil {
		return nil
	}
	for i := range version.Limits {
		all = append(all, claim{c, version.Policy, &version.Limits[i]})
	}
	return all
}

// mayReplace reports whether a limit is the next version of another one with the same counts.
func (c claim) mayReplace(other claim) bool {
	if c.counts().Policy == other.policy.Name {
		return true
	}
	if c.limit.Formerly == nil && !differOnlyInName(*c.limit, *other.limit) {
		return false
	}
	sameCallers := slices.Equal(c.policy.Targets, other.policy.Targets) && (len(c.policy.Targets) > 0 || c.policy.Domain == other.policy.Domain)
	return sameCallers && slices.Equal(c.limit.When, other.limit.When) && slices.Equal(c.limit.Key, other.limit.Key)
}

// differOnlyInName reports whether one limit is a plain rename of the other.
func differOnlyInName(a, b policy.Limit) bool {
	a.Name = b.Name
	a.Formerly = b.Formerly
	return reflect.DeepEqual(a, b)
}

// MayReplace reports whether a limit can take over the counts of an old one while both of their policies exist.
func MayReplace(p *policy.Policy, l *policy.Limit, oldPolicy *policy.Policy, old *policy.Limit) bool {
	return claim{policy: p, limit: l}.mayReplace(claim{policy: oldPolicy, limit: old})
}

// mayShareCounts returns the candidates of the namespaces in which a limit has a former name.
func mayShareCounts(candidates []*candidate) []*candidate {
	hasFormerName := func(version *measured) bool {
		return version != nil && slices.ContainsFunc(version.Limits, func(l policy.Limit) bool { return l.Formerly != nil })
	}
	namespaces := map[string]bool{}
	for _, c := range candidates {
		if hasFormerName(c.version) || hasFormerName(c.last) {
			namespaces[c.name.Namespace] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(c *candidate) bool { return !namespaces[c.name.Namespace] })
}

// refuseClaims goes back to the last version of each candidate that claims the counts of a different limit. The limit in force
// comes first, and then the oldest policy.
func refuseClaims(oldestFirst []*candidate) {
	refuseEditedReverts(oldestFirst)
	holders := map[policy.Name]claim{}
	for _, c := range oldestFirst {
		inForce := c.claimsOf(c.last)
		for _, next := range c.claimsOf(c.version) {
			if slices.ContainsFunc(inForce, func(last claim) bool { return last.counts() == next.counts() }) {
				holders[next.counts()] = next
			}
		}
	}
	for age, c := range oldestFirst {
		for i, next := range c.claimsOf(c.version) {
			holder, taken := holders[next.counts()]
			if !taken || next.mayReplace(holder) {
				continue
			}
			if isRenamed := holder.mayReplace(next) && slices.Contains(oldestFirst[age:], holder.candidate); !isRenamed {
				next.refuse(i, holder)
				break
			}
		}
		for _, next := range c.claimsOf(c.version) {
			if _, taken := holders[next.counts()]; !taken {
				holders[next.counts()] = next
			}
		}
	}
}

// refuseEditedReverts keeps a policy from reusing a name in two steps: first as a revert, and then with an edit.
func refuseEditedReverts(oldestFirst []*candidate) {
	renamed := map[policy.Name]claim{}
	for _, c := range oldestFirst {
		for i, next := range c.claimsOf(c.version) {
			if next.limit.Formerly != nil {
				renamed[next.counts()] = next
				continue
			}
			older, exists := renamed[next.counts()]
			wasRevert := func(last claim) bool { return last.counts() == next.counts() && last.mayReplace(older) }
			if exists && !next.mayReplace(older) && slices.ContainsFunc(c.claimsOf(c.last), wasRevert) {
				next.refuse(i, older)
				break
			}
		}
	}
}

// refuse goes back to the last version of the claim's policy. Index is that of its limit.
func (c claim) refuse(index int, holder claim) {
	c.candidate.version = c.candidate.last
	c.candidate.loseCounts(v1alpha1.ReasonCountsConflict, fmt.Sprintf("spec.limits[%d] would have the counts of limit %s in policy %s: %s",
		index, holder.limit.Name, holder.policy.Name, c.remedy(holder)))
}

// remedy says how to end a conflict with the limit that has the counts.
func (c claim) remedy(holder claim) string {
	if c.limit.Formerly == nil {
		return "that limit formerly had this name, so choose another name for this policy or limit; to revert the rename instead, remove that limit"
	}
	return fmt.Sprintf("if this is a copy, remove formerly; if it is a rename, keep its when, key, targetRefs and the domain %q, "+
		"and change them in a later commit", holder.policy.Domain)
}

// handOverCounts removes the limits whose counts a newer policy has. The other limits of their policies stay in force.
func handOverCounts(oldestFirst []*candidate) {
	holders := map[policy.Name]claim{}
	for _, c := range slices.Backward(oldestFirst) {
		var kept []policy.Limit
		for _, own := range c.claimsOf(c.version) {
			if holder, taken := holders[own.counts()]; taken {
				c.loseCounts(v1alpha1.ReasonSuperseded, fmt.Sprintf("limit %s does not apply, because limit %s in policy %s has its counts: remove one of them, or correct formerly",
					own.limit.Name, holder.limit.Name, holder.policy.Name))
				continue
			}
			holders[own.counts()] = own
			kept = append(kept, *own.limit)
		}
		switch {
		case len(kept) == 0:
			c.version = nil
		case len(kept) < len(c.version.Limits):
			rest := *c.version.Policy
			rest.Limits = kept
			c.version = &measured{&rest, c.version.size}
		}
	}
}

// loseCounts gives the candidate its outcome, unless it is rejected already.
func (c *candidate) loseCounts(reason, why string) {
	if c.outcome.Accepted() {
		c.outcome.Reason = reason
		c.outcome.Message = why
	}
}
