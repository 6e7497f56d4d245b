package changes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// ofLimit compares two versions of a limit. Next is nil if the limit is gone.
func ofLimit(old, next *limit, now time.Time) []Change {
	r := report{object: old.String()}
	if next == nil {
		origin := old.origin()
		r.add(removed, "the new files do not have this limit",
			fmt.Sprintf("Restore it. If you renamed it, add to the new limit: formerly: {policy: %s, limit: %s}", scalar(origin.Policy), scalar(origin.Limit)))
		return r.changes
	}
	r.checkIdentity(old, next)
	r.checkTakeover(old, next)
	r.checkKey(old, next)
	r.checkCredits(old, next)
	r.checkCounting(old, next)
	r.checkPeriod(old, next)
	r.checkRequests(old.policy, next.policy)
	r.checkEnforcement(old, next)
	r.checkRaises(old, next, now)
	return r.changes
}

// origin returns the names from which the limit's ID is computed.
func (l *limit) origin() policy.Name { return policy.CountsName(l.policy, l.Limit) }

// checkIdentity reports another pool or another ID.
func (r *report) checkIdentity(old, next *limit) {
	if old.pool != next.pool {
		r.add(reset, "it moves to the pool "+next.pool, "Each pool has its own counts. Keep spec.poolRef.name: "+old.pool)
	}
	switch {
	case old.compiled.ID == next.compiled.ID:
	case old.policy.Namespace != next.policy.Namespace:
		r.add(reset, "it seems to move to "+next.String(), "Counts cannot leave their namespace. Keep metadata.namespace: "+old.policy.Namespace)
	case old.origin() != next.origin() && old.String() == next.String() && old.Formerly == nil:
		r.add(reset, "it changes to the counts of a former name", "That is right if you forgot the field in a rename. Otherwise remove formerly.")
	case old.origin() != next.origin() && old.String() == next.String():
		r.add(reset, "formerly changes", renameAdvice(old, next))
	case old.origin() != next.origin():
		r.add(reset, "it seems to be renamed to "+next.String(), "If this reverts a rename, merge it as it is. "+renameAdvice(old, next))
	case old.Algorithm != next.Algorithm:
		r.add(reset, "algorithm changes to "+next.Algorithm, "FairShare counts differently from other algorithms. Keep algorithm: "+old.Algorithm)
	default:
		r.add(reset, "its FairShare rate gains or loses its queue", "To keep the counts, leave wait and mode as they were.")
	}
}

// checkTakeover reports a rename that the manager would take for a copy.
func (r *report) checkTakeover(old, next *limit) {
	isRename := old.pool == next.pool && old.origin() == next.origin() && old.policy.Name != next.policy.Name
	if !isRename || assemble.MayReplace(next.policy, next.Limit, old.policy, old.Limit) {
		return
	}
	advice := "Keep its when, key, targetRefs and domain, and change them in a later commit."
	if next.Formerly == nil {
		advice = "To revert the rename, delete the policy " + old.policy.Name + " when you apply this. Otherwise choose another name."
	}
	r.add(blocked, "it is renamed again and edited, so the policy "+next.policy.Name+" is rejected while the old limit exists", advice)
}

// renameAdvice says which value of formerly gives next the ID of old.
func renameAdvice(old, next *limit) string {
	var fields []string
	origin := old.origin()
	if origin.Policy != next.policy.Name {
		fields = append(fields, "policy: "+scalar(origin.Policy))
	}
	if origin.Limit != next.Name {
		fields = append(fields, "limit: "+scalar(origin.Limit))
	}
	if len(fields) == 0 {
		return "To keep the counts, remove formerly from the limit " + next.Name + "."
	}
	return fmt.Sprintf("To keep the counts, write in the limit %s: formerly: {%s}", next.Name, strings.Join(fields, ", "))
}

// scalar quotes a name that YAML would read as a number or a boolean.
func scalar(name string) string {
	text, _ := yaml.Marshal(name) // a string never fails
	return strings.TrimSpace(string(text))
}

// checkCounting reports a change to a kind of counter that the engine cannot carry usage over to.
func (r *report) checkCounting(old, next *limit) {
	wasExact := old.Sharing == policy.Exact.String()
	isExact := next.Sharing == policy.Exact.String()
	switch {
	case (old.InFlight == nil) != (next.InFlight == nil):
		r.add(reset, "it changes between rate and inFlight", "Keep this limit, and add the new one under another name.")
	case old.Algorithm == policy.FairShare, next.Algorithm == policy.FairShare: // see checkIdentity
	case wasExact == isExact, next.hasRecords: // records take over the usage of any counter
	case isExact, !old.hasRecords:
		r.add(reset, "sharing changes to "+cmp.Or(next.Sharing, "the default"), "To keep the counts, "+old.sharingAdvice())
	}
}

// checkPeriod reports a quota of a day or more whose period shrinks to less than half, as when 1m is meant as a month.
func (r *report) checkPeriod(old, next *limit) {
	before := old.compiled.Quota.Per.Duration()
	if next.InFlight == nil && before >= 24*time.Hour && next.compiled.Quota.Per.Duration() < before/2 {
		r.add(reset, "rate.per changes to "+next.Rate.Per+", so its usage expires much sooner", "Clients get a fresh quota in each period, and periods of up to a minute are not billed. Keep rate.per: "+old.Rate.Per)
	}
}

// sharingAdvice says how to get the sharing of this version back.
func (l *limit) sharingAdvice() string {
	if l.Sharing == "" {
		return "leave sharing out of the limit and of its pool's defaults."
	}
	return "write in the limit: sharing: " + l.Sharing
}

// checkRaises reports a temporary rate that is removed before its end. Only the end spares its clients a ban.
func (r *report) checkRaises(old, next *limit, now time.Time) {
	for i, o := range old.Overrides {
		end, _ := o.End() // it has compiled
		if next.Ban == "" || o.Rate == nil || o.Until == "" || end.Time().Before(now) {
			continue
		}
		hasSameClients := func(later policy.Override) bool {
			return slices.Equal(later.Key, o.Key) && slices.EqualFunc(later.When, o.When, sameExpression)
		}
		if !slices.ContainsFunc(next.Overrides, hasSameClients) {
			r.add(bans, fmt.Sprintf("overrides[%d] is removed before its until, so what its clients have used can earn them a ban", i),
				"Set its until to now instead, and remove it one period later.")
		}
	}
}

// checkRequests reports requests that no longer reach a policy.
func (r *report) checkRequests(old, next *policy.Policy) {
	usesDomain := len(old.Targets) == 0 || old.Domain != old.Namespace+"."+old.Name
	if usesDomain && old.Domain != next.Domain {
		r.add(removed, "its domain changes to "+next.Domain+", so callers that send the old one are not limited",
			"Update the callers, or write in the policy: spec.domain: "+old.Domain)
	}
	for _, t := range old.Targets {
		wholeRoute := policy.Target{Kind: t.Kind, Name: t.Name}
		if !slices.Contains(next.Targets, t) && !slices.Contains(next.Targets, wholeRoute) {
			r.add(removed, "it no longer targets "+t.String(), "If that target still gets requests, keep it in spec.targetRefs.")
		}
	}
}

// checkEnforcement reports clients that a limit stops denying.
func (r *report) checkEnforcement(old, next *limit) {
	if old.compiled.Shadow() {
		return
	}
	if next.compiled.Shadow() {
		r.add(removed, "mode changes to Shadow, which denies nothing", "To keep denying, write in the limit: mode: Enforce")
	}
	if next.Sharing == policy.Local.String() && old.Sharing != next.Sharing {
		r.add(removed, "sharing changes to Local, so each enforcer admits the whole limit, and its usage is not billed", "To keep one count for the pool, "+old.sharingAdvice())
	}
	for i, o := range next.Overrides {
		isSame := func(earlier policy.Override) bool {
			return earlier.Unlimited && (earlier.Until == "" || earlier.Until == o.Until) && slices.Equal(earlier.Key, o.Key) && slices.EqualFunc(earlier.When, o.When, sameExpression)
		}
		if o.Unlimited && !slices.ContainsFunc(old.Overrides, isSame) {
			r.add(removed, fmt.Sprintf("overrides[%d] makes its clients unlimited", i), "To keep a limit for them, give the override a higher number instead of unlimited.")
		}
	}
}
