package assemble

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/configmap"
	"github.com/sluice-dev/sluice/internal/policy"
)

type resources = []v1alpha1.RateLimitPolicy

// withLimits returns a policy with n limits. Each has the conditions, in which # is its number.
func withLimits(name string, generation int64, age, n int, when ...string) v1alpha1.RateLimitPolicy {
	p := resource(name, generation, age, "", good)
	first := p.Spec.Limits[0]
	p.Spec.Limits = nil
	for i := range n {
		l := first
		l.Name = fmt.Sprint("l", i)
		for _, w := range when {
			l.When = append(l.When, v1alpha1.Expression(strings.ReplaceAll(w, "#", fmt.Sprint(i))))
		}
		p.Spec.Limits = append(p.Spec.Limits, l)
	}
	return p
}

// heavy returns a policy that needs about 1.8 MiB for each of its limits.
func heavy(name string, generation int64, age, limits int) v1alpha1.RateLimitPolicy {
	return withLimits(name, generation, age, limits, `request.path.matches(r'^/#/[\pL\pN]{1,64}$')`)
}

// published returns the document of a manager without budgets.
func published(all ...v1alpha1.RateLimitPolicy) *policy.Document {
	var policies []policy.Policy
	for i := range all {
		policies = append(policies, Policy(&all[i], nil))
	}
	return policy.New("default", policies)
}

// outcomes checks the outcomes of an input like wants.check, but does not spend the memory of the document. It also checks
// that another pass changes nothing, and that only the wanted outcomes have a warning.
func outcomes(t *testing.T, in Input, all wants) {
	t.Helper()
	in.Pool = "default"
	in.Cache = NewCache()
	for pass := range 2 {
		got := Document(in)
		for name, o := range got.Outcomes {
			want := all[name.String()]
			warns := strings.Contains(want.message, "warning") || want.reason == accepted && want.message != ""
			if o.Reason != want.reason || !strings.Contains(o.Message, want.message) || o.InForce != want.inForce || (o.Warning != "") != warns {
				t.Errorf("pass %d, %s: outcome %+v, want %+v", pass, name, o, want)
			}
		}
		in.Previous = got.Document
	}
}

const (
	accepted   = v1alpha1.ReasonAccepted
	overBudget = v1alpha1.ReasonBudgetExceeded
	tooOld     = v1alpha1.ReasonEnforcersTooOld
)

func TestBudgets(t *testing.T) {
	const loops = "request.path.split('').all(a, request.path.split('').all(b, a != b + '#'))"
	huge := withLimits("a/x", 2, 1, 1, "true", `request.path.matches(r'^[\pL\pN]{1,200}$')`)
	inDomain := func(p v1alpha1.RateLimitPolicy) v1alpha1.RateLimitPolicy { p.Spec.Domain = "web"; return p }
	for name, tc := range map[string]struct {
		previous, policies resources
		want               wants
	}{
		"an expression": {
			resources{resource("a/x", 1, 1, "", good)},
			resources{huge},
			wants{"a/x": {overBudget, `spec.limits[0].when[1] needs 7Mi of memory, but an expression may have 4Mi: use a small class`, "", 1}},
		},
		"a namespace": {
			nil,
			resources{heavy("a/old", 1, 3, 30), heavy("a/young", 1, 2, 30), resource("a/small", 1, 1, "", good), resource("b/x", 1, 0, "", good)},
			wants{
				"a/old": {accepted, "", "", 1}, "a/small": {accepted, "", "", 1}, "b/x": {accepted, "", "", 1},
				"a/young": {overBudget, "but a namespace may have 90Mi of memory: spec.limits[", "", 0},
			},
		},
		"what is in force comes before an older policy that grows": {
			resources{heavy("a/old", 1, 2, 1), heavy("b/young", 1, 1, 30)},
			resources{heavy("a/old", 2, 2, 35), heavy("b/young", 1, 1, 30)},
			wants{"a/old": {overBudget, "EnforcerPool default is full: namespace a may fill it up to 112Mi", "", 1}, "b/young": {accepted, "", "", 1}},
		},
		"a small namespace fits into a pool that is full for large ones": {
			resources{heavy("a/x", 1, 3, 40), heavy("b/x", 1, 2, 25)},
			resources{heavy("a/x", 1, 3, 40), heavy("b/x", 1, 2, 25), resource("b/y", 1, 1, "", good), resource("c/x", 1, 0, "", good)},
			wants{"a/x": {accepted, "", "", 1}, "b/x": {accepted, "", "", 1}, "b/y": {overBudget, "is full", "", 0}, "c/x": {accepted, "", "", 1}},
		},
		"the room of a younger policy is free at once": {
			resources{heavy("a/young", 1, 1, 40)},
			resources{heavy("a/old", 1, 2, 15), heavy("a/young", 2, 1, 1)},
			wants{"a/old": {accepted, "", "", 1}, "a/young": {accepted, "", "", 2}},
		},
		"a rejected policy owns no domain": {
			nil,
			resources{inDomain(huge), resource("b/x", 1, 0, "web", good)},
			wants{"a/x": {overBudget, "", "", 0}, "b/x": {accepted, "", "", 1}},
		},
		"policies from before the budgets stay, and can shrink but not grow": {
			resources{huge, heavy("b/same", 1, 1, 50), heavy("b/less", 1, 1, 2), heavy("b/more", 1, 1, 1), resource("c/x", 1, 1, "", good)},
			resources{huge, heavy("b/same", 1, 1, 50), heavy("b/less", 2, 1, 1), heavy("b/more", 2, 1, 2), resource("c/x", 1, 1, "", good)},
			wants{
				"a/x":    {accepted, "warning: it stays in force only because it was accepted earlier: spec.limits[0].when[1] needs", "", 2},
				"b/same": {accepted, "a namespace may have", "", 1}, "b/less": {accepted, "a namespace may have", "", 2},
				"b/more": {overBudget, "a namespace may have", "", 1}, "c/x": {accepted, "", "", 1},
			},
		},
		"a namespace from before the budgets does not fill the pool": {
			resources{heavy("a/x", 1, 1, 64), heavy("a/y", 1, 1, 64)},
			resources{heavy("a/x", 1, 1, 64), heavy("a/y", 1, 1, 64), heavy("b/x", 1, 0, 5)},
			wants{"a/x": {accepted, "warning", "", 1}, "a/y": {accepted, "warning", "", 1}, "b/x": {accepted, "", "", 1}},
		},
		"the cost of a call": {
			nil,
			resources{withLimits("a/x", 1, 1, 16, loops, loops), withLimits("a/routes", 1, 1, 16, "request.path == '/#'", loops, loops)},
			wants{"a/x": {overBudget, `a call of domain "a.x" costs about`, "", 0}, "a/routes": {accepted, "", "", 1}},
		},
		"the policies of a domain share the cost of a call": {
			nil,
			resources{inDomain(withLimits("a/x", 1, 2, 8, loops)), inDomain(withLimits("a/y", 1, 1, 8, loops)), withLimits("a/z", 1, 0, 8, loops)},
			wants{"a/x": {accepted, "", "", 1}, "a/y": {overBudget, "but it may cost 2000000: remove loops", "", 0}, "a/z": {accepted, "", "", 1}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			outcomes(t, Input{Policies: tc.policies, Previous: published(tc.previous...)}, tc.want)
		})
	}
}

func TestPatternsWithRatesHaveABudget(t *testing.T) {
	withPatterns := func(name string, age int) v1alpha1.RateLimitPolicy {
		p := withLimits(name, 1, age, 50)
		for i := range p.Spec.Limits {
			p.Spec.Limits[i].Overrides = slices.Repeat([]v1alpha1.Override{{Key: []v1alpha1.KeyPattern{"a*"}, Rate: &p.Spec.Limits[i].Rate}}, policy.MaxOverrides)
		}
		return p
	}
	outcomes(t, Input{Policies: resources{withPatterns("a/x", 2), withPatterns("a/y", 1)}}, wants{
		"a/x": {accepted, "", "", 1}, "a/y": {overBudget, "this policy needs 12850 rates, and with it namespace a needs about 26000 rates", "", 0},
	})
}

// JSON has six bytes for each '<'.
func TestAFullPoolFitsIntoItsConfigMaps(t *testing.T) {
	p := resource("a/x", 1, 1, "", good)
	long := v1alpha1.Override{Key: []v1alpha1.KeyPattern{v1alpha1.KeyPattern(strings.Repeat("<", 253))}, Deny: true}
	p.Spec.Limits[0].Overrides = slices.Repeat([]v1alpha1.Override{long}, policy.MaxOverrides)
	const guestMessage = 20 << 20 // the most that memberlist accepts
	wire := Policy(&p, nil)
	size, err := new(policy.Measurer).Measure(&wire)
	if err != nil {
		t.Fatal(err)
	}
	if text := policy.MaxPoolMemory / size.Memory * 6 * 253 * policy.MaxOverrides; text > min(policy.MaxDocument, configmap.ChunkSize*configmap.MaxChunks, guestMessage) {
		t.Errorf("a full pool has %d bytes of JSON, which is too much for a document", text)
	}
}

func TestEnforcersThatAreTooOld(t *testing.T) {
	first := resource("a/x", 1, 1, "", good)
	edited := resource("a/x", 2, 1, "", good)
	other := resource("a/y", 1, 1, "", good)
	for name, tc := range map[string]struct {
		reads              int
		previous, policies resources
		want               wants
	}{
		"a new policy waits": {
			policy.BaseVersion - 1, nil,
			resources{first},
			wants{"a/x": {tooOld, "the policy needs enforcers that read version 17 of the policy document, but one is old: replace it", "", 0}},
		},
		"until the enforcers read it": {policy.BaseVersion, nil, resources{first}, wants{"a/x": {accepted, "", "", 1}}},
		"a rollback ends no policy": {
			policy.BaseVersion - 1,
			resources{first},
			resources{edited, other},
			wants{"a/x": {accepted, "one is old", "", 2}, "a/y": {tooOld, "", "", 0}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := Input{Policies: tc.policies, Previous: published(tc.previous...), Protection: v1alpha1.ProtectionOpen, Oldest: Reader{tc.reads, "one is old", "replace it"}}
			outcomes(t, in, tc.want)
		})
	}
}

func TestDomainsThatAreNamedAfterANamespace(t *testing.T) {
	const conflict = v1alpha1.ReasonDomainConflict
	squatter, orders := resource("a/x", 1, 2, "shop.orders", good), resource("shop/orders", 1, 1, "", good)
	for name, tc := range map[string]struct {
		previous, policies resources
		domains            []v1alpha1.DomainOwner
		want               wants
	}{
		"wait for their namespace": {
			nil,
			resources{squatter, resource("a/y", 1, 1, "api.example.com", good), resource("a/z", 1, 1, "shop", good)},
			nil,
			wants{"a/x": {conflict, `belongs to namespace shop, like all that begin with "shop."`, "", 0}, "a/y": {accepted, "", "", 1}, "a/z": {accepted, "", "", 1}},
		},
		"cannot be taken by an older policy": {
			resources{resource("a/x", 1, 2, "mine", good), orders},
			resources{resource("a/x", 2, 2, "shop.orders", good), orders},
			nil,
			wants{"a/x": {conflict, "namespace shop", "", 1}, "shop/orders": {accepted, "", "", 1}},
		},
		"stay with a namespace that has them in force": {
			resources{squatter},
			resources{resource("a/x", 2, 2, "shop.orders", good), resource("a/y", 1, 0, "shop.orders", good), resource("shop/orders", 1, 9, "", good)},
			nil,
			wants{"a/x": {accepted, "", "", 2}, "a/y": {accepted, "", "", 1}, "shop/orders": {conflict, "namespace a, which already has it in force", "", 0}},
		},
		"return when that namespace leaves": {
			resources{squatter},
			resources{resource("a/x", 2, 2, "mine", good), orders},
			nil,
			wants{"a/x": {accepted, "", "", 2}, "shop/orders": {accepted, "", "", 1}},
		},
		"follow spec.domains": {
			nil,
			resources{squatter, orders},
			[]v1alpha1.DomainOwner{{Name: "shop.*", Namespace: "a"}},
			wants{"a/x": {accepted, "", "", 1}, "shop/orders": {conflict, "by the entry", "", 0}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			outcomes(t, Input{Policies: tc.policies, Previous: published(tc.previous...), Domains: tc.domains, Namespaces: map[string]bool{"shop": true}}, tc.want)
		})
	}
}

func TestStandaloneInsistsOnlyOnTheMemoryOfThePool(t *testing.T) {
	all := resources{
		heavy("a/oldest", 1, 3, 60), // above the memory of a namespace, and too large beside the next one
		heavy("b/within", 1, 2, 20),
		withLimits("c/pattern", 1, 1, 1, `request.path.matches(r'^[\pL\pN]{1,200}$')`),
	}
	check := func(in Input, name string, reason, text string) {
		t.Helper()
		in.Pool = "default"
		in.Standalone = true
		for pass := range 2 {
			got := Document(in)
			for n, o := range got.Outcomes {
				if n.String() == name && (o.Reason != reason || !strings.Contains(o.Message+o.Warning, text) || (o.InForce != 0) != o.Accepted()) {
					t.Errorf("pass %d, %s: %+v, want %s with %q", pass, name, o, reason, text)
				}
			}
			in.Previous = got.Document
		}
	}
	check(Input{Policies: all[:1]}, "a/oldest", accepted, "a namespace may have 90Mi")
	check(Input{Policies: all}, "a/oldest", overBudget, "but they may have 128Mi")
	check(Input{Policies: all}, "b/within", accepted, "")
	check(Input{Policies: all}, "c/pattern", accepted, "an expression may have 4Mi")
	check(Input{Policies: all, Previous: published(all[0])}, "b/within", overBudget, "but they may have 128Mi")
}
