package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// largeLimits returns a megabyte of limits. The manager keeps them for 14 rejected policies of a namespace.
func largeLimits(key string) (limits []v1alpha1.Limit) {
	when := slices.Repeat([]v1alpha1.Expression{v1alpha1.Expression("true" + strings.Repeat(" ", 996))}, 16)
	for i := range 64 {
		limits = append(limits, v1alpha1.Limit{
			Name: fmt.Sprint("l", i), When: when, Key: []v1alpha1.Expression{v1alpha1.Expression(key)}, Rate: v1alpha1.Rate{Requests: 1, Per: "1s"},
		})
	}
	return limits
}

func TestRejectedPoliciesHaveABudgetInTheManager(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isTrue, "")
	var rejected *v1alpha1.RateLimitPolicy
	for i := range 14 {
		rejected = w.newPolicy(w.shop, fmt.Sprint("rejected-", i), "", byKey)
		rejected.Spec.Limits = largeLimits(byTypo)
		w.create(rejected)
	}

	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits = largeLimits(byKey) })
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isFalse, "correct or delete those that are rejected; generation 1 stays in force BudgetExceeded")
	w.awaitPolicy(w.policy(w.shop, "small", "", byKey), v1alpha1.ConditionAccepted, isTrue, "")

	w.delete(rejected)
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isTrue, "")
}
