package policy

import (
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// chargeAdvice recommends charge: Always for the limits that have lost costs of finished requests. It
// returns the continuation of a message, or "" without advice.
func (f *policyFacts) chargeAdvice(limits []v1alpha1.Limit) string {
	var names []string
	for i := range limits {
		if l := &limits[i]; l.Charge != v1alpha1.ChargeAlways && f.measured(l.Name).LosesCosts {
			names = append(names, l.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; requests have cost more than was left of limit " + strings.Join(names, ", ") + ", which did not count that: write charge: Always there"
}
