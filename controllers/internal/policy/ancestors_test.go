package policy

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func attachedFacts(ancestors ...attach.Ancestor) policyFacts {
	return policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(1), enforcers: runs(1), ancestors: ancestors}
}

// Each step begins with the status of the one before.
func TestTheConditionsOfAnAncestor(t *testing.T) {
	cart := report.Traffic{Kind: "HTTPRoute", Name: "cart"}
	till := report.Traffic{Kind: "HTTPRoute", Name: "till"}
	p := fixture.PolicyAt(1)
	for _, step := range []struct {
		name string
		edit func(*policyFacts)
		want string // reasons of Ready, and of the ancestor's Accepted, Programmed and Enforced
	}{
		{"traffic of another target", func(f *policyFacts) { f.Traffic = observe.Traffic{till: true} }, "Ready Accepted Programmed NoTraffic"},
		{"traffic", func(f *policyFacts) { f.Traffic = observe.Traffic{cart: true} }, "Ready Accepted Programmed Enforced"},
		{"no enforcers", func(f *policyFacts) { f.enforcers = nil }, "NoEnforcers Accepted NoEnforcers Enforced"},
		{"new enforcers", func(*policyFacts) {}, "Ready Accepted Programmed Enforced"},
		{"the last good version", func(f *policyFacts) { f.outcome.Reason = "Invalid" }, "Invalid Invalid NotAccepted Enforced"},
		{"ambiguous", func(f *policyFacts) { f.ancestors[0].Ambiguous = "two routes" }, "Ready Accepted AmbiguousRoute Enforced"},
		{"another target", func(f *policyFacts) { f.ancestors[0].Traffic[0] = till }, "Ready Accepted Programmed NoTraffic"},
		{"too many routes", func(f *policyFacts) { f.omittedRoute = "cart" }, "BudgetExceeded Accepted BudgetExceeded NoTraffic"},
		{"no hook", func(f *policyFacts) {
			f.ancestors[0].Programmed.Reason = "FilterMissing"
			f.Traffic = observe.Traffic{cart: true}
			f.enforcers = runs(0)
		}, "FilterMissing Accepted FilterMissing NotProgrammed"},
		{"not attached", func(f *policyFacts) { f.ancestors[0].Accepted.Reason = "Unsupported" }, "Unsupported Unsupported NotAccepted NotAccepted"},
		{"no pool", func(f *policyFacts) { f.poolExists = false }, "PoolNotFound PoolNotFound NotAccepted NotAccepted"},
	} {
		facts := attachedFacts(attach.Ancestor{Key: attach.Key{Kind: "Gateway", Namespace: "edge", Name: "public"}, Traffic: []report.Traffic{cart}})
		step.edit(&facts)
		p.Status = policyStatus(p, facts, fixture.Day)
		got := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady).Reason
		for _, c := range p.Status.Ancestors[0].Conditions {
			got += " " + c.Reason
		}
		if got != step.want {
			t.Errorf("%s: the reasons are %q, want %q", step.name, got, step.want)
		}
	}
}

func TestAProblemBeyondSixteenAncestorsIsListed(t *testing.T) {
	all := make([]attach.Ancestor, 20)
	for i := range all {
		all[i].Name = fmt.Sprint(i)
	}
	all[19].Programmed.Reason = v1alpha1.ReasonForbidden
	status := policyStatus(fixture.PolicyAt(1), attachedFacts(all...), fixture.Day)
	if len(status.Ancestors) != 16 || status.Ancestors[0].AncestorRef.Name != "19" || meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady) {
		t.Errorf("status %+v, want 16 ancestors, number 19 first, and not Ready", status)
	}
}
