package policy

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// An event reports that a policy becomes invalid or valid again, and that all enforcers run a
// generation for the first time.
func TestPolicyEvents(t *testing.T) {
	valid := assemble.Outcome{Reason: v1alpha1.ReasonAccepted, Message: "the policy is valid", InForce: 1}
	faulty := assemble.Outcome{Reason: v1alpha1.ReasonInvalid, Message: "a fault", InForce: 1}
	recorder := events.NewFakeRecorder(10)
	newReconciler := func() *policyReconciler {
		return &policyReconciler{events: recorder, announced: map[types.NamespacedName]observe.PolicyVersion{}}
	}
	r := newReconciler()
	policy := &v1alpha1.RateLimitPolicy{}
	policy.Namespace = "shop"
	policy.Name = "web"
	policy.UID = "u"
	for _, step := range []struct {
		name       string
		generation int64
		outcome    assemble.Outcome
		enforcers  []policyObservation
		restart    bool // of the manager, before this step
		want       []string
	}{
		{"no enforcer runs it yet", 1, valid, []policyObservation{{name: "a"}}, false, nil},
		{"all enforcers run it", 1, valid, []policyObservation{{name: "a", generation: 1}}, false, []string{"Normal Programmed generation 1 runs on 1 of 1 enforcers"}},
		{"a new enforcer causes an event of the pool only", 1, valid, []policyObservation{{name: "a", generation: 1}, {name: "b"}}, false, nil},
		{"the new enforcer runs it too", 1, valid, []policyObservation{{name: "a", generation: 1}, {name: "b", generation: 1}}, false, nil},
		{"the manager restarts and finds fewer enforcers", 1, valid, []policyObservation{{name: "a", generation: 1}}, true, nil},
		{"the policy becomes invalid", 2, faulty, []policyObservation{{name: "a", generation: 1}}, false, []string{"Warning Invalid a fault"}},
		{
			"the policy becomes valid", 3, valid,
			[]policyObservation{{name: "a", generation: 3}},
			false,
			[]string{"Normal Accepted the policy is valid", "Normal Programmed generation 3 runs on 1 of 1 enforcers"},
		},
		{"the manager restarts before all enforcers run a change", 4, valid, []policyObservation{{name: "a", generation: 4}}, true, []string{"Normal Programmed generation 4 runs on 1 of 1 enforcers"}},
	} {
		if step.restart {
			r = newReconciler()
		}
		before := policy.Status
		policy.Generation = step.generation
		policy.Status = policyStatus(policy, policyFacts{poolExists: true, outcome: step.outcome, enforcers: step.enforcers}, time.Unix(1, 0))
		r.recordEvents(policy, &before, &step.outcome)
		var got []string
		for range len(recorder.Events) {
			got = append(got, <-recorder.Events)
		}
		if diff := cmp.Diff(step.want, got); diff != "" {
			t.Errorf("%s: events (-want +got):\n%s", step.name, diff)
		}
	}
}

func TestAnOmittedRouteOfAGatewayConcernsThePoliciesThatReadRoutes(t *testing.T) {
	for _, readsRoute := range []bool{true, false} {
		w := newUsedWorld(t, 1)
		w.pass(0)
		p := w.policies[0]
		name := client.ObjectKeyFromObject(p)
		if err := yaml.Unmarshal([]byte("[{kind: Gateway, name: public}]"), &p.Spec.TargetRefs); err != nil {
			t.Fatal(err)
		}
		plan := attach.PolicyPlan{UID: p.UID, Generation: p.Generation, ReadsRoute: readsRoute}
		w.reconciler.cache.SetPlan(&attach.Plan{Policies: map[types.NamespacedName]attach.PolicyPlan{name: plan}})
		result := poolcache.PolicyResult{UID: p.UID, Generation: p.Generation, OmittedBelow: "cart"}
		w.reconciler.cache.SetResult(fixture.DefaultPool.Name, &poolcache.Result{Policies: map[types.NamespacedName]poolcache.PolicyResult{name: result}})
		facts, known, err := w.reconciler.gather(t.Context(), p)
		if !known || (facts.omittedRoute != "") != readsRoute {
			t.Errorf("reads routes: %v; the omitted route is %q, and the error %v", readsRoute, facts.omittedRoute, err)
		}
	}
}
