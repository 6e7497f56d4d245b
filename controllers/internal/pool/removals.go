package pool

import (
	"fmt"
	"iter"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/policy"
)

const (
	// maxRemovedQuotas is the length of status.RemovedQuotas.
	maxRemovedQuotas = 64

	// revertTime is how long after the return of a quota the limit that stood in for it may disappear without a warning.
	revertTime = 5 * time.Minute
)

// removals follows the quotas that have disappeared from a pool with usage, because that is how a rename resets them. A quota
// also disappears if its period becomes much shorter, as when 1m is meant as a month.
type removals struct {
	loaded   bool
	quotas   []v1alpha1.RemovedQuota // the latest first; replaced, never changed
	returned []v1alpha1.RemovedQuota // each excuses one removal, until revertTime is over
}

// load continues with the list of an earlier manager.
func (r *removals) load(pool *v1alpha1.EnforcerPool) {
	if !r.loaded {
		r.loaded = true
		r.quotas = pool.Status.RemovedQuotas
	}
}

// reportRemoved notes the quotas that the published document has lost, and writes an event about them.
func (r *poolReconciler) reportRemoved(s *poolScope, before *policy.Document, observed *observe.Observation) {
	var usage map[types.UID]observe.PolicyUsage
	if observed != nil {
		usage = observed.Usage
	}
	if gone := s.memory.removals.compare(r.now(), before, s.memory.document(), usage); len(gone) > 0 {
		r.events.Eventf(s.pool, nil, corev1.EventTypeWarning, v1alpha1.ReasonQuotaRemoved, "Publish", "%s", kube.Shorten(describeRemoved(gone), kube.MaxEventNote))
	}
}

// compare updates the list for a new document, and returns its new entries. While usage is nil, each quota counts as used.
func (r *removals) compare(now time.Time, before, after *policy.Document, usage map[types.UID]observe.PolicyUsage) (gone []v1alpha1.RemovedQuota) {
	r.expire(now)
	counted := map[policy.Name]*policy.Limit{}
	for p, l := range limitsIn(after) {
		counted[policy.CountsName(p, l)] = l
	}
	var missing []v1alpha1.RemovedQuota
	for _, q := range r.quotas {
		switch l := counted[countsOf(&q)]; {
		case q.Per == "" && l == nil, shortens(q.Per, l):
			missing = append(missing, q)
		case q.Per == "":
			q.Until = metav1.NewTime(now.Add(revertTime))
			r.returned = append(r.returned, q)
		}
	}
	for p, l := range limitsIn(before) {
		name := policy.CountsName(p, l)
		q := v1alpha1.RemovedQuota{
			Namespace: p.Namespace, Policy: p.Name, Limit: l.Name, Domain: p.Domain,
			Formerly: v1alpha1.FormerName{Policy: name.Policy, Limit: name.Limit},
		}
		lasts := min(longestPeriod(l), kube.OneDay)
		switch next := counted[name]; {
		case shortens(l.Rate.Per, next):
			q.Per = l.Rate.Per
			if kube.PeriodOf(next.Rate.Per) < time.Hour { // this is rarely intended, and spoils the bills
				lasts = kube.PeriodOf(q.Per)
			}
		case next != nil, longestPeriod(l) <= time.Minute, r.excuses(p, name):
			continue
		}
		q.Until = metav1.NewTime(now.Add(lasts)).Rfc3339Copy()
		isUsed := func(u observe.LimitUsage) bool {
			return (u.Name == l.Name || u.Name == policy.CreditsName(l.Name)) && u.ActiveKeys > 0
		}
		if usage == nil || slices.ContainsFunc(usage[types.UID(p.UID)], isUsed) {
			gone = append(gone, q)
		}
	}
	all := slices.Concat(gone, missing)
	r.quotas = all[:min(len(all), maxRemovedQuotas)]
	return gone
}

// shortens reports whether a limit, which may be nil, has less than half of a former period of a day or more.
func shortens(per string, l *policy.Limit) bool {
	return l != nil && l.InFlight == nil && kube.PeriodOf(per) >= kube.OneDay && kube.PeriodOf(l.Rate.Per) < kube.PeriodOf(per)/2
}

// excuses reports whether a limit of a policy has only stood in for a quota that has just returned.
func (r *removals) excuses(p *policy.Policy, counts policy.Name) bool {
	i := slices.IndexFunc(r.returned, func(q v1alpha1.RemovedQuota) bool { return mayContinue(p, &q) && countsOf(&q) != counts })
	if i >= 0 {
		r.returned = slices.Delete(r.returned, i, i+1)
	}
	return i >= 0
}

func (r *removals) expire(now time.Time) {
	hasEnded := func(q v1alpha1.RemovedQuota) bool { return !now.Before(q.Until.Time) }
	r.quotas = slices.DeleteFunc(slices.Clone(r.quotas), hasEnded)
	r.returned = slices.DeleteFunc(r.returned, hasEnded)
}

// toNextEnd returns the time until a warning ends, or 0.
func (r *removals) toNextEnd(now time.Time) (next time.Duration) {
	for _, q := range r.quotas {
		next = kube.Soonest(next, max(time.Second, q.Until.Sub(now)))
	}
	return next
}

// warn adds the warning to the results of the policies that may have a removed quota under a new name. d may be nil.
func (r *removals) warn(results map[types.NamespacedName]poolcache.PolicyResult, d *policy.Document) {
	if d == nil || len(r.quotas) == 0 {
		return
	}
	for i := range d.Policies {
		p := &d.Policies[i]
		var related []v1alpha1.RemovedQuota
		for _, q := range r.quotas {
			if mayContinue(p, &q) {
				related = append(related, q)
			}
		}
		name := types.NamespacedName{Namespace: p.Namespace, Name: p.Name}
		if result, ok := results[name]; ok {
			result.RemovedQuotas = describeRemoved(related)
			results[name] = result
		}
	}
}

func countsOf(q *v1alpha1.RemovedQuota) policy.Name {
	return policy.Name{Namespace: q.Namespace, Policy: q.Formerly.Policy, Limit: q.Formerly.Limit}
}

// mayContinue reports whether a policy has a name in common with a quota of its namespace. A shortened quota belongs only
// to the policy with its counts.
func mayContinue(p *policy.Policy, q *v1alpha1.RemovedQuota) bool {
	if q.Per != "" {
		return slices.ContainsFunc(p.Limits, func(l policy.Limit) bool { return policy.CountsName(p, &l) == countsOf(q) })
	}
	sameName := func(l policy.Limit) bool { return l.Name == q.Limit }
	return p.Namespace == q.Namespace && (p.Name == q.Policy || p.Domain == q.Domain || slices.ContainsFunc(p.Limits, sameName))
}

// describeRemoved returns the warning about some quotas, or "" for none.
func describeRemoved(quotas []v1alpha1.RemovedQuota) string {
	var texts []string
	for _, q := range quotas {
		if q.Per != "" {
			texts = append(texts, fmt.Sprintf("limit %s in policy %s/%s now has a much shorter period, so clients get a fresh quota sooner, "+
				"and periods of up to a minute are not billed: if that is a mistake, restore rate.per: %s", q.Limit, q.Namespace, q.Policy, q.Per))
			continue
		}
		texts = append(texts, fmt.Sprintf("the usage of limit %s in policy %s/%s no longer counts: if you have renamed it, give it formerly: {policy: %s, limit: %s}",
			q.Limit, q.Namespace, q.Policy, q.Formerly.Policy, q.Formerly.Limit))
	}
	return kube.Enumerate(texts)
}

// longestPeriod returns the longest period of a limit and its overrides.
func longestPeriod(l *policy.Limit) time.Duration {
	longest := kube.PeriodOf(l.Rate.Per)
	for i := range l.Overrides {
		if rate := l.Overrides[i].Rate; rate != nil {
			longest = max(longest, kube.PeriodOf(rate.Per))
		}
	}
	return longest
}

// limitsIn returns the limits of a document, which may be nil.
func limitsIn(d *policy.Document) iter.Seq2[*policy.Policy, *policy.Limit] {
	return func(yield func(*policy.Policy, *policy.Limit) bool) {
		for i := 0; d != nil && i < len(d.Policies); i++ {
			p := &d.Policies[i]
			for j := range p.Limits {
				if !yield(p, &p.Limits[j]) {
					return
				}
			}
		}
	}
}
