package pool

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

func TestAnOmittedRouteConcernsThePoliciesThatTargetIt(t *testing.T) {
	for _, c := range []struct {
		target        string
		itself, below bool
	}{
		{"[{kind: HTTPRoute, name: cart}]", true, false},
		{"[{kind: Gateway, name: public}]", false, true},
		{"[{kind: Gateway, name: private}]", false, false},
		{"[{kind: HTTPRoute, name: public}]", false, false},
	} {
		p := fixture.PolicyAt(1)
		if err := yaml.Unmarshal([]byte(c.target), &p.Spec.TargetRefs); err != nil {
			t.Fatal(err)
		}
		omitted := []policy.Route{{Gateway: p.Namespace + "/public", Kind: "HTTPRoute", Namespace: p.Namespace, Name: "cart"}}
		got := policyResults([]v1alpha1.RateLimitPolicy{*p}, assemble.Result{Omitted: omitted})[client.ObjectKeyFromObject(p)]
		if (got.OmittedRoute != "") != c.itself || !c.itself && (got.OmittedBelow != "") != c.below {
			t.Errorf("%+v: the omitted target is %q, and the omitted route below one %q", c, got.OmittedRoute, got.OmittedBelow)
		}
	}
}
