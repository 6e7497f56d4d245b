package pool

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestProtectedSaysWhatIsOpen(t *testing.T) {
	type spec = v1alpha1.EnforcerPoolSpec
	restricted := spec{Protection: v1alpha1.ProtectionRestricted}
	runs := func(levels ...string) (all []observe.Enforcer) {
		for i, level := range levels {
			all = append(all, observe.Enforcer{Name: fmt.Sprint("e", i), Digest: "new", Protection: level})
		}
		return all
	}
	rolling := &workloadState{desired: 1, replicas: 2, ready: 1, updated: 1, observed: true}
	stale := []observe.Enforcer{{Name: "e0", Digest: "old", Protection: "Restricted"}}
	for name, c := range map[string]struct {
		spec         spec
		facts        poolFacts
		was          string // the earlier reason
		want, advice string
	}{
		"no level":                 {spec{}, poolFacts{Enforcers: runs("Baseline")}, "", "False Baseline", "resets and refunds are protected"},
		"no level, in an upgrade":  {spec{ServiceName: "s"}, poolFacts{Enforcers: runs("")}, "Open", "False Pending", "--protection=Baseline"},
		"open":                     {spec{Protection: "Open"}, poolFacts{Enforcers: runs("")}, "", "False Open", "set spec.protection to Baseline"},
		"opened again":             {spec{Protection: "Open"}, poolFacts{Enforcers: runs("Restricted")}, "Restricted", "False Open", "reset every quota"},
		"baseline":                 {spec{Protection: "Baseline"}, poolFacts{Enforcers: runs("Baseline", "Restricted")}, "", "False Baseline", "to Restricted"},
		"restricted":               {restricted, poolFacts{Enforcers: runs("Restricted")}, "", "True Restricted", "only the domains"},
		"guests":                   {spec{Protection: "Restricted", Guests: make([]v1alpha1.GuestNamespace, 1)}, poolFacts{Enforcers: runs("Restricted")}, "", "True Restricted", "spec.guests"},
		"a lower enforcer":         {restricted, poolFacts{Enforcers: runs("Restricted", "Baseline")}, "Restricted", "False Pending", "1 of 2 enforcers are not at level Restricted yet: e1 is Baseline"},
		"an old image":             {spec{Protection: "Baseline", Image: "old"}, poolFacts{Enforcers: runs("")}, "Open", "False Pending", "spec.image may be too old"},
		"own enforcers":            {spec{Protection: "Baseline", ServiceName: "s"}, poolFacts{Enforcers: runs("")}, "", "False Pending", "--protection=Baseline"},
		"an unready old pod":       {restricted, poolFacts{Enforcers: runs("Restricted"), workload: rolling}, "Pending", "False Pending", "old pods"},
		"a later rollout":          {restricted, poolFacts{Enforcers: runs("Restricted"), workload: rolling}, "Restricted", "True Restricted", ""},
		"the open document":        {restricted, poolFacts{Enforcers: stale}, "Open", "False Pending", "may allow refunds"},
		"a later document":         {restricted, poolFacts{Enforcers: stale}, "Restricted", "True Restricted", ""},
		"an enforcer is silent":    {restricted, poolFacts{Enforcers: []observe.Enforcer{{Name: "e0", Problem: "does not answer"}}}, "Restricted", "Unknown Pending", "e0 does not answer"},
		"no enforcers":             {restricted, poolFacts{}, "", "Unknown NoEnforcers", ""},
		"a new manager":            {restricted, poolFacts{unobserved: true}, "Restricted", "True Restricted", ""},
		"a new manager, and level": {restricted, poolFacts{unobserved: true}, "Baseline", "Unknown NoEnforcers", ""},
	} {
		pool := &v1alpha1.EnforcerPool{Spec: c.spec}
		if c.was != "" {
			pool.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionProtected, Status: metav1.ConditionTrue, Reason: c.was}}
		}
		c.facts.published = &publication{document: &policy.Document{}, digest: "new"}
		got := c.facts.protectedCondition(pool)
		if string(got.Status)+" "+got.Reason != c.want || !strings.Contains(got.Message, c.advice) {
			t.Errorf("%s: got %s %s: %s; want %s with %q", name, got.Status, got.Reason, got.Message, c.want, c.advice)
		}
	}
}

func TestAnOpenPoolIsReady(t *testing.T) {
	pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{ServiceName: "s"}}
	facts := poolFacts{published: &publication{document: &policy.Document{}, digest: "new"}, Enforcers: []observe.Enforcer{{Name: "a", Digest: "new"}}}
	all := poolStatus(pool, facts, time.Now()).Conditions
	if !meta.IsStatusConditionFalse(all, v1alpha1.ConditionProtected) || !meta.IsStatusConditionTrue(all, v1alpha1.ConditionReady) {
		t.Errorf("got %v", all)
	}
}
