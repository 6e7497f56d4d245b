package assemble

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// targeting returns a policy with one more target.
func targeting(p v1alpha1.RateLimitPolicy, kind, name string) v1alpha1.RateLimitPolicy {
	p.Spec.Domain = ""
	p.Spec.TargetRefs = append(p.Spec.TargetRefs, gatewayv1.LocalPolicyTargetReferenceWithSectionName{
		LocalPolicyTargetReference: gatewayv1.LocalPolicyTargetReference{Group: gatewayv1.GroupName, Kind: gatewayv1.Kind(kind), Name: gatewayv1.ObjectName(name)},
	})
	return p
}

func route(gateway, namespace, name string) policy.Route {
	return policy.Route{Gateway: gateway, Kind: request.HTTPRoute, Namespace: namespace, Name: name, Rules: []string{"main"}}
}

func TestADocumentHasOnlyRoutesWithPolicies(t *testing.T) {
	routes := []policy.Route{route("edge/public", "shop", "web"), route("edge/public", "shop", "cart"), route("edge/inner", "shop", "cart")}
	plain := resource("shop/p", 1, 0, "", good)
	rule := targeting(resource("shop/p", 1, 0, "", good), request.HTTPRoute, "cart")
	rule.Spec.TargetRefs[0].SectionName = new(gatewayv1.SectionName("main"))
	for name, c := range map[string]struct {
		policy v1alpha1.RateLimitPolicy
		want   []string
	}{
		"no target": {plain, nil},
		"a rule":    {rule, []string{"edge/inner cart", "edge/public cart"}},
		"a Gateway": {targeting(resource("edge/p", 1, 0, "", good), request.Gateway, "public"), []string{"edge/public cart", "edge/public web"}},
	} {
		in := Input{Pool: "default", Policies: []v1alpha1.RateLimitPolicy{c.policy}}
		without := Document(in).Document
		in.Gateways = []string{"edge/public", "edge/inner"}
		in.Routes = routes
		d := Document(in).Document
		var got []string
		for _, r := range d.Routes {
			got = append(got, r.Gateway+" "+r.Name)
		}
		if s := (&policy.Snapshot{Document: d}); s.HasGateway("edge/inner") != (c.want != nil) || s.HasGateway("shop/public") {
			t.Errorf("%s: the document has the Gateways %q", name, d.Gateways)
		}
		if !slices.Equal(got, c.want) || (got == nil) != (d.Digest() == without.Digest()) {
			t.Errorf("%s: the document has the routes %q, want %q", name, got, c.want)
		}
	}
}

func TestNoNamespaceDisplacesTheRoutesOfAnother(t *testing.T) {
	in := Input{Pool: "default", Policies: []v1alpha1.RateLimitPolicy{
		targeting(resource("edge/all", 1, 0, "", good), request.Gateway, "public"), targeting(resource("a/last", 1, 0, "", good), request.HTTPRoute, "z"),
	}}
	for i := range 300 {
		r := route("edge/public", "a", fmt.Sprint("r", i))
		r.Hostnames = slices.Repeat([]string{"a.example"}, 16)
		r.Rules = make([]string, 16)
		in.Routes = append(in.Routes, r)
	}
	in.Routes = append(in.Routes, route("edge/public", "a", "z"), route("edge/public", "shop", "cart"))
	result := Document(in)
	memory := int64(0)
	for _, r := range result.Document.Routes {
		memory += r.Memory()
	}
	if memory > policy.MaxRoutesMemory || len(result.Omitted) == 0 || len(result.Omitted)+len(result.Document.Routes) != len(in.Routes) {
		t.Errorf("%d routes take %d bytes, and %d are omitted", len(result.Document.Routes), memory, len(result.Omitted))
	}
	for _, r := range result.Omitted {
		if !strings.HasPrefix(r.Name, "r") {
			t.Errorf("%s/%s is omitted", r.Namespace, r.Name)
		}
	}
}

func TestEachTargetHasABudgetOfLimits(t *testing.T) {
	in := Input{Pool: "default"}
	const fit = policy.MaxTargetLimits / policy.MaxLimits
	for i := range fit + 1 {
		in.Policies = append(in.Policies, targeting(withLimits(fmt.Sprint("shop/p", i), 1, -i, policy.MaxLimits), request.HTTPRoute, "cart"))
	}
	in.Policies = append(in.Policies, targeting(withLimits("bank/p", 1, -9, policy.MaxLimits), request.HTTPRoute, "cart"))
	wants{
		"shop/p3": {v1alpha1.ReasonAccepted, "", "shop.p3", 1},
		"shop/p4": {v1alpha1.ReasonBudgetExceeded, "httproute/cart has 320 limits, but a target may have 256", "shop.p4", 0},
		"bank/p":  {v1alpha1.ReasonAccepted, "", "bank.p", 1},
	}.check(t, in)
}
