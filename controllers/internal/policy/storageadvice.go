package policy

import (
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

// storageAdvice names the first quota of a day or more, if the pool has no storage. It returns the continuation of a message, or "".
func (f *policyFacts) storageAdvice(limits []v1alpha1.Limit) string {
	if !f.lacksStorage {
		return ""
	}
	isLong := func(o v1alpha1.Override) bool { return o.Rate != nil && kube.PeriodOf(o.Rate.Per) >= kube.OneDay }
	for i := range limits {
		if l := &limits[i]; kube.PeriodOf(l.Rate.Per) >= kube.OneDay || slices.ContainsFunc(l.Overrides, isLong) {
			return fmt.Sprintf("; limit %s counts for a day or more, but starts from zero if all enforcers stop at once: give EnforcerPool %s storage", l.Name, f.pool.Name)
		}
	}
	return ""
}
