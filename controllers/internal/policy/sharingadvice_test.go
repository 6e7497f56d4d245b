package policy

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/cli-utils/pkg/kstatus/status"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
)

// The advice is part of a message, so that kubectl wait, Flux and Argo CD still see a ready
// policy: kubectl wait reads the status of a condition, and the others read it by the rules of
// kstatus.
func TestSharingAdvice(t *testing.T) {
	per := func(requests int64, per string) v1alpha1.Rate { return v1alpha1.Rate{Requests: requests, Per: per} }
	const one = "limit a is small but counted approximately, so a burst may pass once at each enforcer: write sharing: Exact there to prevent that"
	for name, tc := range map[string]struct {
		enforcers int
		defaults  *v1alpha1.LimitDefaults
		limits    []v1alpha1.Limit
		want      string // "" means no advice
	}{
		"three requests on three enforcers": {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m")}}, one},
		"with sharing: Gossip":              {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m"), Sharing: v1alpha1.SharingGossip}}, one},
		"the largest small limit":           {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(9, "1s")}}, one},
		"the smallest large limit":          {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(10, "1s")}}, ""},
		"the same on four enforcers":        {4, nil, []v1alpha1.Limit{{Name: "a", Rate: per(10, "1s")}}, one},
		"a pool of one enforcer":            {1, nil, []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m")}}, ""},
		"a shadow limit":                    {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m"), Mode: v1alpha1.ModeShadow}}, ""},
		"a shadow limit by default":         {3, &v1alpha1.LimitDefaults{Mode: v1alpha1.ModeShadow}, []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m")}}, ""},
		"with sharing: Exact":               {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m"), Sharing: v1alpha1.SharingExact}}, ""},
		"with sharing: Exact by default":    {3, &v1alpha1.LimitDefaults{Sharing: v1alpha1.SharingExact}, []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m")}}, ""},
		"with sharing: Local":               {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m"), Sharing: v1alpha1.SharingLocal}}, ""},
		"a day of the calendar":             {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(5, "Day"), Algorithm: v1alpha1.AlgorithmFixedWindow}}, one},
		"a small burst":                     {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(100, "1s"), Burst: new(int64(5))}}, one},
		"a burst too small for Exact":       {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(1000, "1s"), Burst: new(int64(5))}}, ""},
		"a large burst":                     {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m"), Burst: new(int64(50))}}, ""},
		"a small override":                  {3, nil, []v1alpha1.Limit{{Name: "a", Rate: per(100, "1s"), Overrides: []v1alpha1.Override{{Deny: true}, {Rate: new(per(2, "1h"))}}}}, one},
		"firstBurst, which Exact cannot have": {
			3, nil,
			[]v1alpha1.Limit{{Name: "a", Rate: per(3, "1m"), FirstBurst: v1alpha1.FirstBurstShare}},
			"limit a is small but counted approximately, so a burst may pass once at each enforcer: write sharing: Exact there instead of firstBurst to prevent that",
		},
		"two of three limits": {
			3, nil,
			[]v1alpha1.Limit{{Name: "a", Rate: per(3, "1m")}, {Name: "b", Rate: per(30, "1m")}, {Name: "c", Rate: per(5, "1h")}},
			"limits a, c are small but counted approximately, so a burst may pass once at each enforcer: write sharing: Exact there to prevent that",
		},
	} {
		t.Run(name, func(t *testing.T) {
			policy := fixture.PolicyAt(4)
			policy.Spec.Limits = tc.limits
			facts := policyFacts{pool: fixture.DefaultPool, poolExists: true, defaults: tc.defaults, outcome: accepted(4), enforcers: runs(4, 4, 4, 4)[:tc.enforcers]}
			policy.Status = policyStatus(policy, facts, fixture.Day)
			for _, kind := range []string{v1alpha1.ConditionProgrammed, v1alpha1.ConditionReady} {
				c := meta.FindStatusCondition(policy.Status.Conditions, kind)
				_, got, _ := strings.Cut(c.Message, "; ")
				if got != tc.want || c.Status != metav1.ConditionTrue || c.Reason != kind {
					t.Errorf("condition %s is %s, %s with the advice\n%q, want True and\n%q", kind, c.Status, c.Reason, got, tc.want)
				}
			}
			object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(policy)
			if err != nil {
				t.Fatal(err)
			}
			got, err := status.Compute(&unstructured.Unstructured{Object: object})
			if err != nil || got.Status != status.CurrentStatus {
				t.Errorf("kstatus says %v, %v; want Current", got, err)
			}
		})
	}

	// Advice about a pool that is not ready would hide the reason.
	policy := fixture.PolicyAt(4)
	policy.Spec.Limits = []v1alpha1.Limit{{Name: "a", Rate: per(3, "1m")}}
	s := policyStatus(policy, policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4, 3)}, fixture.Day)
	if c := meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionProgrammed); c.Status != metav1.ConditionFalse || strings.Contains(c.Message, "Exact") {
		t.Errorf("while an enforcer runs an older generation, the message is %q", c.Message)
	}
}

func TestALimitThatAsksItsOwnerNeedsNoAdvice(t *testing.T) {
	p := fixture.PolicyAt(4)
	p.Spec.Limits = []v1alpha1.Limit{{Name: "a", Rate: v1alpha1.Rate{Requests: 3, Per: "1m"}}}
	asks := poolcache.LimitRecords{Limit: "a"}
	asks.Counting.AsksOwner = true
	facts := policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4, 4), records: []poolcache.LimitRecords{asks}}
	s := policyStatus(p, facts, fixture.Day)
	if message := meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionReady).Message; strings.Contains(message, "Exact") {
		t.Errorf("the message is %q", message)
	}
}
