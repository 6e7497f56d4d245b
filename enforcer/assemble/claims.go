package assemble

import (
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// This file decides which of two policies gets the counts that both claim, because a limit has the field formerly.
//
// While a policy is renamed, the old and the new object exist together, and Argo CD deletes the old one only when the new one
// is ready. So the newer policy takes over the limit. But if both name a third policy, one may be a careless copy of the other.
// It is then refused, unless it counts the same requests.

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

// mayReplace reports whether two limits with the same counts are the old and the new version of one limit.
func (c claim) mayReplace(other claim) bool {
	if first := c.counts().Policy; first == c.policy.Name || first == other.policy.Name {
		return true
	}
	sameCallers := slices.Equal(c.policy.Targets, other.policy.Targets) && (len(c.policy.Targets) > 0 || c.policy.Domain == other.policy.Domain)
	return sameCallers && slices.Equal(c.limit.When, other.limit.When) && slices.Equal(c.limit.Key, other.limit.Key)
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
	holders := map[policy.Name]claim{}
	for _, c := range oldestFirst {
		inForce := c.claimsOf(c.last)
		for _, next := range c.claimsOf(c.version) {
			if slices.ContainsFunc(inForce, func(last claim) bool { return last.counts() == next.counts() }) {
				holders[next.counts()] = next
			}
		}
	}
	for _, c := range oldestFirst {
		for i, next := range c.claimsOf(c.version) {
			if holder, taken := holders[next.counts()]; taken && !next.mayReplace(holder) {
				c.version = c.last
				c.loseCounts(v1alpha1.ReasonCountsConflict, fmt.Sprintf("spec.limits[%d] would have the counts of limit %s in policy %s: if this is a copy, remove formerly; "+
					"if it is a rename, keep its when, key, targetRefs and the domain %q, and change them in a later commit", i, holder.limit.Name, holder.policy.Name, holder.policy.Domain))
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
