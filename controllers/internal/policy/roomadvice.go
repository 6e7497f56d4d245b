package policy

import (
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// roomAdvice names the limits that have lacked room. It returns the continuation of a message, or "" without any.
func (f *policyFacts) roomAdvice(limits []v1alpha1.Limit) (advice string) {
	var quotas, others []string
	for i := range limits {
		switch usage := f.measured(limits[i].Name); {
		case usage.Resets:
			quotas = append(quotas, limits[i].Name)
		case usage.Full:
			others = append(others, limits[i].Name)
		}
	}
	if len(quotas) > 0 {
		advice = "; limit " + strings.Join(quotas, ", ") + " is full, and has reset the usage of some clients: raise spec.maxKeys of the pool above the number of clients, unless its key lets callers invent them"
	}
	if len(others) > 0 {
		advice += "; limit " + strings.Join(others, ", ") + " is full, so it forgets clients or denies requests: check its key and the timeout of its holds, or ask for a higher spec.maxKeys of the pool"
	}
	return advice
}
