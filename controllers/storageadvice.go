package controllers

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

const oneDay = 24 * time.Hour

// storageAdvice names the first quota of a day or more, if the pool has no storage. It returns the continuation of a message, or "".
func (f *policyFacts) storageAdvice(limits []v1alpha1.Limit) string {
	if !f.lacksStorage {
		return ""
	}
	isLong := func(o v1alpha1.Override) bool { return o.Rate != nil && periodOf(o.Rate.Per) >= oneDay }
	for i := range limits {
		if l := &limits[i]; periodOf(l.Rate.Per) >= oneDay || slices.ContainsFunc(l.Overrides, isLong) {
			return fmt.Sprintf("; limit %s counts for a day or more, but starts from zero if all enforcers stop at once: give EnforcerPool %s storage", l.Name, f.pool.Name)
		}
	}
	return ""
}

// periodOf returns the usual length of a rate.per, or 0 for an empty one.
func periodOf(per string) time.Duration {
	length, calendar, err := policy.ParsePer(per)
	switch {
	case err != nil:
		return 0
	case calendar != 0:
		return calendar.Nominal().Duration()
	}
	return length.Duration()
}
