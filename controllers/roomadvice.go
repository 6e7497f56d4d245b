package controllers

import (
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// roomAdvice names the limits that have lacked room. It returns the continuation of a message, or "" without any.
func (f *policyFacts) roomAdvice(limits []v1alpha1.Limit) string {
	var names []string
	for i := range limits {
		if f.measured(limits[i].Name).full {
			names = append(names, limits[i].Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; limit " + strings.Join(names, ", ") + " is full, so it forgets clients or denies requests: check its key and the timeout of its holds, or ask for a higher spec.maxKeys of the pool"
}
