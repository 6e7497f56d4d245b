package policy

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

func TestAWarningHasAConditionAndOneEvent(t *testing.T) {
	for reason, warn := range map[string]func(*policyFacts){
		v1alpha1.ReasonSuspectLimit:     func(f *policyFacts) { f.outcome.Mistakes = "write 'POST'" },
		v1alpha1.ReasonTrafficMismatch:  func(f *policyFacts) { f.Mismatched = []string{"the key is empty"} },
		v1alpha1.ReasonCannotWait:       func(f *policyFacts) { f.Impatient = []string{"set maxWait"} },
		v1alpha1.ReasonUnsupported:      func(f *policyFacts) { f.Slotless = []string{"write rate"} },
		v1alpha1.ReasonAmbiguousRoute:   func(f *policyFacts) { f.ancestors = []attach.Ancestor{{Ambiguous: "rename a rule"}} },
		v1alpha1.ReasonTooManyAncestors: func(f *policyFacts) { f.ancestors = make([]attach.Ancestor, maxAncestors+1) },
	} {
		recorder := events.NewFakeRecorder(9)
		p := fixture.PolicyAt(1)
		for _, warned := range []bool{false, true, true, false} {
			f := policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(1), enforcers: runs(1)}
			if warned {
				warn(&f)
			}
			before := p.Status
			p.Status = policyStatus(p, f, fixture.Day)
			(&policyReconciler{events: recorder}).recordWarning(p, &before)
			c, ready := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionWarning), meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady)
			if (c != nil && c.Reason == reason) != warned || ready.Status != metav1.ConditionTrue || strings.Contains(ready.Message, "Warning") != warned {
				t.Errorf("%s: with a warning is %t, and the conditions are %+v", reason, warned, p.Status.Conditions)
			}
		}
		if n := len(recorder.Events); n != 1 || !strings.HasPrefix(<-recorder.Events, "Warning "+reason) {
			t.Errorf("%s has %d events, want one warning", reason, n)
		}
	}
}

func TestCreditsThatEveryPodCanSpendStayInForceWithAWarning(t *testing.T) {
	for _, c := range []struct{ credits, open bool }{{true, true}, {true, false}, {false, true}} {
		p := fixture.PolicyAt(1)
		p.Spec.Limits = []v1alpha1.Limit{{Name: "monthly"}}
		if c.credits {
			p.Spec.Limits[0].Credits = &v1alpha1.Credits{}
		}
		status := policyStatus(p, policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(1), enforcers: runs(1), openToPods: c.open}, fixture.Day)
		w := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionWarning)
		warned := w != nil && w.Reason == v1alpha1.ReasonCreditsExposed && strings.Contains(w.Message, "spec.allowedClients.proxies") && strings.Contains(w.Message, "Restricted")
		if warned != (c.credits && c.open) || !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady) {
			t.Errorf("%+v: the conditions are %+v", c, status.Conditions)
		}
	}
}
