package controllers

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

func TestAnOmittedRouteConcernsThePoliciesThatNeedIt(t *testing.T) {
	for _, c := range []struct {
		target           string
		readsRoute, want bool
	}{
		{"[{kind: HTTPRoute, name: cart}]", false, true},
		{"[{kind: Gateway, name: public}]", true, true},
		{"[{kind: Gateway, name: public}]", false, false},
		{"[{kind: Gateway, name: private}]", true, false},
		{"[{kind: HTTPRoute, name: public}]", true, false},
	} {
		w := newUsedWorld(t, 1)
		w.pass(0)
		p := w.policies[0]
		if err := yaml.Unmarshal([]byte(c.target), &p.Spec.TargetRefs); err != nil {
			t.Fatal(err)
		}
		omitted := []policy.Route{{Gateway: p.Namespace + "/public", Kind: "HTTPRoute", Namespace: p.Namespace, Name: "cart"}}
		plan := attach.PolicyPlan{UID: p.UID, Generation: p.Generation, ReadsRoute: c.readsRoute}
		w.reconciler.cache.setPlan(&attach.Plan{Policies: map[types.NamespacedName]attach.PolicyPlan{client.ObjectKeyFromObject(p): plan}})
		w.reconciler.cache.setResult(defaultPool.Name, &poolResult{policies: policyResults([]v1alpha1.RateLimitPolicy{*p}, assemble.Result{Omitted: omitted})})
		facts, known, err := w.reconciler.gather(t.Context(), p)
		if !known || (facts.omittedRoute != "") != c.want {
			t.Errorf("%+v: the omitted route is %q, and the error %v", c, facts.omittedRoute, err)
		}
	}
}
