package assemble

import (
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestDomainsOfAPool(t *testing.T) {
	for name, tc := range map[string]struct {
		previous *policy.Document
		domains  []v1alpha1.DomainOwner
		policies []v1alpha1.RateLimitPolicy
		want     wants
	}{
		"a reserved domain belongs to its namespace, not to the oldest policy": {
			domains:  []v1alpha1.DomainOwner{{Name: "web", Namespace: "b"}},
			policies: []v1alpha1.RateLimitPolicy{resource("a/old", 1, 2, "web", good), resource("b/young", 1, 1, "web", good)},
			want: wants{
				"a/old":   {v1alpha1.ReasonDomainConflict, `the domain "web" belongs to namespace b, by the entry "web" in spec.domains of EnforcerPool default: use another domain`, "web", 0},
				"b/young": {v1alpha1.ReasonAccepted, "", "web", 1},
			},
		},
		"a reserved domain waits for its namespace": {
			domains:  []v1alpha1.DomainOwner{{Name: "web", Namespace: "b"}},
			policies: []v1alpha1.RateLimitPolicy{resource("a/old", 1, 2, "web", good), resource("a/other", 1, 1, "", good)},
			want: wants{
				"a/old":   {v1alpha1.ReasonDomainConflict, "namespace b", "web", 0},
				"a/other": {v1alpha1.ReasonAccepted, "", "a.other", 1},
			},
		},
		"a new reservation ends policies that are in force": {
			previous: document(resource("a/old", 1, 2, "web", good), resource("a/wrong", 1, 2, "web", good)),
			domains:  []v1alpha1.DomainOwner{{Name: "web", Namespace: "b"}},
			policies: []v1alpha1.RateLimitPolicy{resource("a/old", 1, 2, "web", good), resource("a/wrong", 2, 2, "web", wrong)},
			want: wants{
				"a/old":   {v1alpha1.ReasonDomainConflict, "namespace b", "web", 0},
				"a/wrong": {v1alpha1.ReasonInvalid, `generation 1 is no longer in force: the domain "web" belongs to namespace b, by the entry "web" in spec.domains`, "web", 0},
			},
		},
		"a policy that changes to a reserved domain keeps its old domain": {
			previous: document(resource("a/x", 1, 2, "mine", good)),
			domains:  []v1alpha1.DomainOwner{{Name: "web", Namespace: "b"}},
			policies: []v1alpha1.RateLimitPolicy{resource("a/x", 2, 2, "web", good)},
			want:     wants{"a/x": {v1alpha1.ReasonDomainConflict, "use another domain; generation 1 stays in force", "web", 1}},
		},
		"an exact name counts before a pattern, and a longer pattern before a shorter one": {
			domains: []v1alpha1.DomainOwner{
				{Name: "*", Namespace: "a"}, {Name: "web*", Namespace: "b"}, {Name: "web-shop*", Namespace: "c"}, {Name: "web-shop", Namespace: "d"},
			},
			policies: []v1alpha1.RateLimitPolicy{
				resource("a/x", 1, 0, "other", good), resource("b/x", 1, 0, "web", good), resource("c/x", 1, 0, "web-shop-2", good),
				resource("d/x", 1, 0, "web-shop", good), resource("d/y", 1, 0, "web-shops", good), resource("d/z", 1, 0, "", good),
			},
			want: wants{
				"a/x": {v1alpha1.ReasonAccepted, "", "other", 1},
				"b/x": {v1alpha1.ReasonAccepted, "", "web", 1},
				"c/x": {v1alpha1.ReasonAccepted, "", "web-shop-2", 1},
				"d/x": {v1alpha1.ReasonAccepted, "", "web-shop", 1},
				"d/y": {v1alpha1.ReasonDomainConflict, `namespace c, by the entry "web-shop*" in spec.domains`, "web-shops", 0},
				"d/z": {v1alpha1.ReasonDomainConflict, `namespace a, by the entry "*" in spec.domains`, "d.z", 0},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			tc.want.check(t, Input{Pool: "default", Policies: tc.policies, Domains: tc.domains, Previous: tc.previous})
		})
	}
}
