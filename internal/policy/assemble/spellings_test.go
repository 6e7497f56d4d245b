package assemble

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestTwoSpellingsOfAHeaderGetAWarning(t *testing.T) {
	const hyphen, underscore = "request.headers['x-tenant']", "request.headers['x_tenant']"
	const want = "limit per-client reads the header x-tenant, but a client can escape it by sending x_tenant, because limit per-client of shop/legacy reads that"
	type resources = []v1alpha1.RateLimitPolicy
	orders := resource("shop/orders", 1, 0, "web", hyphen)
	legacy := func(domain, key string) v1alpha1.RateLimitPolicy { return resource("shop/legacy", 1, 0, domain, key) }
	shadow := legacy("web", underscore)
	shadow.Spec.Limits[0].Mode = v1alpha1.ModeShadow
	ofRoute := targeting(orders, "HTTPRoute", "a")
	for name, c := range map[string]struct {
		policies resources
		warns    bool
	}{
		"one domain":                 {resources{orders, legacy("web", underscore)}, true},
		"the other limit reads both": {resources{orders, legacy("web", hyphen+" + "+underscore)}, true},
		"one route":                  {resources{ofRoute, targeting(legacy("", underscore), "HTTPRoute", "a")}, true},
		"a route and a Gateway":      {resources{ofRoute, targeting(legacy("", underscore), "Gateway", "edge")}, true},
		"two routes":                 {resources{ofRoute, targeting(legacy("", underscore), "HTTPRoute", "b")}, false},
		"two domains":                {resources{orders, legacy("api", underscore)}, false},
		"one spelling":               {resources{orders, legacy("web", hyphen)}, false},
		"the other is a shadow":      {resources{orders, shadow}, false},
		"the limit reads both":       {resources{resource("shop/orders", 1, 0, "web", hyphen+" + "+underscore), legacy("web", underscore)}, false},
	} {
		result := Document(Input{Pool: "default", Policies: c.policies})
		outcome := result.Outcomes[types.NamespacedName{Namespace: "shop", Name: "orders"}]
		snapshot, err := policy.Compile(result.Document)
		if err != nil || !outcome.Accepted() {
			t.Fatal(name, err, outcome.Message)
		}
		inFiles := strings.Join(snapshot.Warnings(), "\n")
		if strings.HasPrefix(outcome.Mistakes, want) != c.warns || strings.Contains(inFiles, "shop/orders: "+want) != c.warns {
			t.Errorf("%s: the status says %q, and the snapshot %q", name, outcome.Mistakes, inFiles)
		}
	}
}
