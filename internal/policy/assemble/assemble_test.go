package assemble

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

const (
	good  = "request.path"
	wrong = "request.path + typo"
)

// resource returns a policy as the API server stores it. Its UID is its name. Age is in seconds.
func resource(name string, generation int64, age int, domain, key string) v1alpha1.RateLimitPolicy {
	p := v1alpha1.RateLimitPolicy{Spec: v1alpha1.RateLimitPolicySpec{
		Domain: domain,
		Limits: []v1alpha1.Limit{{
			Name: "per-client", Key: []v1alpha1.Expression{v1alpha1.Expression(key)},
			Algorithm: v1alpha1.AlgorithmTokenBucket, Mode: v1alpha1.ModeEnforce,
			Rate: v1alpha1.Rate{Requests: 10, Per: "1s"},
		}},
	}}
	p.Namespace, p.Name, _ = strings.Cut(name, "/")
	p.UID = types.UID(name)
	p.Generation = generation
	p.CreationTimestamp = metav1.NewTime(time.Unix(1_000_000-int64(age), 0))
	return p
}

// document builds a document without a previous one.
func document(all ...v1alpha1.RateLimitPolicy) *policy.Document {
	return Document(Input{Pool: "default", Policies: all}).Document
}

// want is the expected outcome of a policy.
type want struct {
	reason  string
	message string // a part of it
	domain  string
	inForce int64
}

// wants has the expected outcomes by namespace/name.
type wants map[string]want

// check compares the outcomes for an input.
func (all wants) check(t *testing.T, in Input) {
	t.Helper()
	got := Document(in)
	inForce := byName(got.Document)
	for name, want := range all {
		namespace, name, _ := strings.Cut(name, "/")
		key := types.NamespacedName{Namespace: namespace, Name: name}
		o := got.Outcomes[key]
		if o.Reason != want.reason || !strings.Contains(o.Message, want.message) || o.Domain != want.domain || o.InForce != want.inForce {
			t.Errorf("%s: outcome %+v, want %+v", key, o, want)
		}
		if o.Accepted() != (want.reason == v1alpha1.ReasonAccepted) {
			t.Errorf("%s: Accepted() is %v with reason %s", key, o.Accepted(), o.Reason)
		}
		var generation int64
		if p := inForce[key]; p != nil {
			generation = p.Generation
		}
		if generation != want.inForce {
			t.Errorf("%s: the document has generation %d, want %d", key, generation, want.inForce)
		}
	}
	if _, err := policy.Compile(got.Document); err != nil {
		t.Errorf("the document does not compile: %v", err)
	}
}

func TestDocument(t *testing.T) {
	for name, tc := range map[string]struct {
		previous *policy.Document
		barred   map[string]string
		policies []v1alpha1.RateLimitPolicy
		want     wants
	}{
		"the default domain is NAMESPACE.NAME": {
			policies: []v1alpha1.RateLimitPolicy{resource("shop/a", 1, 0, "", good), resource("shop/b", 3, 0, "web", good)},
			want: wants{
				"shop/a": {v1alpha1.ReasonAccepted, "", "shop.a", 1},
				"shop/b": {v1alpha1.ReasonAccepted, "", "web", 3},
			},
		},
		"policies of one namespace share a domain": {
			policies: []v1alpha1.RateLimitPolicy{resource("shop/a", 1, 0, "web", good), resource("shop/b", 1, 1, "web", good)},
			want: wants{
				"shop/a": {v1alpha1.ReasonAccepted, "", "web", 1},
				"shop/b": {v1alpha1.ReasonAccepted, "", "web", 1},
			},
		},
		"a barred policy loses its last good version and its domain": {
			previous: document(resource("a/old", 1, 9, "web", good)),
			barred:   map[string]string{"a": "the pool is for others"},
			policies: []v1alpha1.RateLimitPolicy{resource("a/old", 2, 9, "web", wrong), resource("b/young", 1, 0, "web", good)},
			want: wants{
				"a/old":   {v1alpha1.ReasonNotAllowedByPool, "the pool is for others", "web", 0},
				"b/young": {v1alpha1.ReasonAccepted, "", "web", 1},
			},
		},
		"a domain belongs to the namespace of its oldest policy": {
			policies: []v1alpha1.RateLimitPolicy{resource("a/young", 1, 1, "web", good), resource("b/old", 1, 2, "web", good)},
			want: wants{
				"a/young": {v1alpha1.ReasonDomainConflict, `the domain "web" belongs to namespace b, by the older policy b/old: use another domain`, "web", 0},
				"b/old":   {v1alpha1.ReasonAccepted, "", "web", 1},
			},
		},
		"if two policies are equally old, the name decides": {
			policies: []v1alpha1.RateLimitPolicy{resource("b/x", 1, 1, "web", good), resource("a/x", 1, 1, "web", good)},
			want: wants{
				"a/x": {v1alpha1.ReasonAccepted, "", "web", 1},
				"b/x": {v1alpha1.ReasonDomainConflict, "namespace a", "web", 0},
			},
		},
		"a policy that was never valid owns no domain": {
			policies: []v1alpha1.RateLimitPolicy{resource("a/old", 1, 2, "web", wrong), resource("b/young", 1, 1, "web", good)},
			want: wants{
				"a/old":   {v1alpha1.ReasonInvalid, "spec.limits[0].key[0]: 1:16: ", "web", 0},
				"b/young": {v1alpha1.ReasonAccepted, "", "web", 1},
			},
		},
		"the last good version stays, with its domain": {
			previous: document(resource("a/old", 1, 2, "web", good)),
			policies: []v1alpha1.RateLimitPolicy{resource("a/old", 2, 2, "other", wrong), resource("b/young", 1, 1, "web", good), resource("c/young", 1, 1, "other", good)},
			want: wants{
				"a/old":   {v1alpha1.ReasonInvalid, "; generation 1 stays in force", "other", 1},
				"b/young": {v1alpha1.ReasonDomainConflict, "namespace a", "web", 0},
				"c/young": {v1alpha1.ReasonAccepted, "", "other", 1},
			},
		},
		"a policy that was deleted and created again has no last version": {
			previous: func() *policy.Document {
				before := resource("a/x", 1, 2, "", good)
				before.UID = "another"
				return document(before)
			}(),
			policies: []v1alpha1.RateLimitPolicy{resource("a/x", 1, 1, "", wrong)},
			want:     wants{"a/x": {v1alpha1.ReasonInvalid, "undeclared reference to 'typo'", "a.x", 0}},
		},
		"a policy that changes to another namespace's domain keeps its old domain": {
			previous: document(resource("a/old", 1, 2, "web", good), resource("b/young", 1, 1, "mine", good)),
			policies: []v1alpha1.RateLimitPolicy{
				resource("a/old", 1, 2, "web", good), resource("b/young", 2, 1, "web", good), resource("c/last", 1, 0, "mine", good),
			},
			want: wants{
				"a/old":   {v1alpha1.ReasonAccepted, "", "web", 1},
				"b/young": {v1alpha1.ReasonDomainConflict, "use another domain; generation 1 stays in force", "web", 1},
				"c/last":  {v1alpha1.ReasonDomainConflict, "namespace b", "mine", 0},
			},
		},
		"a policy loses its domain to an older one": {
			previous: document(resource("a/old", 1, 2, "elsewhere", good), resource("b/young", 1, 1, "web", good)),
			policies: []v1alpha1.RateLimitPolicy{resource("a/old", 2, 2, "web", good), resource("b/young", 1, 1, "web", good)},
			want: wants{
				"a/old":   {v1alpha1.ReasonAccepted, "", "web", 2},
				"b/young": {v1alpha1.ReasonDomainConflict, "namespace a", "web", 0},
			},
		},
		"an invalid policy loses the domain of its last good version": {
			previous: document(resource("a/old", 1, 2, "elsewhere", good), resource("b/young", 1, 1, "web", good)),
			policies: []v1alpha1.RateLimitPolicy{resource("a/old", 2, 2, "web", good), resource("b/young", 2, 1, "other", wrong)},
			want: wants{
				"a/old":   {v1alpha1.ReasonAccepted, "", "web", 2},
				"b/young": {v1alpha1.ReasonInvalid, `generation 1 is no longer in force: the domain "web" belongs to namespace a`, "other", 0},
			},
		},
		"when the owner is deleted, the next policy gets the domain": {
			previous: document(resource("a/old", 1, 2, "web", good)),
			policies: []v1alpha1.RateLimitPolicy{resource("b/young", 1, 1, "web", good)},
			want:     wants{"b/young": {v1alpha1.ReasonAccepted, "", "web", 1}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			tc.want.check(t, Input{Pool: "default", Policies: tc.policies, Barred: tc.barred, Previous: tc.previous})
		})
	}
}

// The manager starts with the published document. The order in which the API server lists
// policies must not change the result.
func TestDocumentDependsOnItsInputOnly(t *testing.T) {
	a := resource("a/x", 1, 3, "web", good)
	b := resource("b/x", 1, 2, "web", good)
	c := resource("c/x", 1, 1, "", wrong)
	cache := NewCache()
	want := Document(Input{Policies: []v1alpha1.RateLimitPolicy{a, b, c}})
	for _, order := range [][]v1alpha1.RateLimitPolicy{{a, b, c}, {c, b, a}, {b, c, a}} {
		got := Document(Input{Policies: order, Previous: want.Document, Cache: cache})
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}

// The cache does not convert and compile unchanged policies again. It drops deleted ones.
func TestTheCacheKeepsOnlyCurrentPolicies(t *testing.T) {
	cache := NewCache()
	requests := func(of ...v1alpha1.RateLimitPolicy) (list []int64) {
		for _, p := range Document(Input{Policies: of, Cache: cache}).Document.Policies {
			list = append(list, p.Limits[0].Rate.Requests)
		}
		return list
	}
	a, b := resource("a/x", 1, 2, "", good), resource("b/x", 1, 1, "", good)
	requests(a, b)
	a.Generation = 2
	a.Spec.Limits[0].Rate.Requests = 20
	b.Spec.Limits[0].Rate.Requests = 30 // without a new generation, which the API server never does
	if diff := cmp.Diff([]int64{20, 10}, requests(a, b)); diff != "" {
		t.Errorf("requests of the policies (-want +got):\n%s", diff)
	}
	if len(cache.checks) != 2 {
		t.Errorf("the cache has %d versions, want 2", len(cache.checks))
	}
	requests(a)
	if len(cache.checks) != 1 {
		t.Errorf("the cache has %d versions, want 1", len(cache.checks))
	}
}

func TestDefaultsApplyToMissingFields(t *testing.T) {
	with := func(mode v1alpha1.Mode, firstBurst v1alpha1.FirstBurst) v1alpha1.RateLimitPolicy {
		p := resource("a/x", 1, 0, "", good)
		p.Spec.Limits[0].Mode = mode
		p.Spec.Limits[0].FirstBurst = firstBurst
		return p
	}
	empty := with("", "")
	for name, tc := range map[string]struct {
		policy           v1alpha1.RateLimitPolicy
		defaults         *v1alpha1.LimitDefaults
		mode, firstBurst string
		message          string
	}{
		"no defaults":                       {empty, nil, policy.Enforce, policy.Full, "the policy is valid"},
		"one default":                       {empty, &v1alpha1.LimitDefaults{FirstBurst: v1alpha1.FirstBurstShare}, policy.Enforce, policy.Share, "the policy is valid; by the defaults of EnforcerPool edge, limits that do not say otherwise have firstBurst Share"},
		"two defaults":                      {empty, &v1alpha1.LimitDefaults{Mode: v1alpha1.ModeShadow, FirstBurst: v1alpha1.FirstBurstShare}, policy.Shadow, policy.Share, "the policy is valid; by the defaults of EnforcerPool edge, limits that do not say otherwise have mode Shadow and firstBurst Share"},
		"a limit's own values win":          {with("Enforce", "Full"), &v1alpha1.LimitDefaults{Mode: v1alpha1.ModeShadow, FirstBurst: v1alpha1.FirstBurstShare}, policy.Enforce, policy.Full, "the policy is valid"},
		"one own value, and one by default": {with("Shadow", ""), &v1alpha1.LimitDefaults{Mode: v1alpha1.ModeEnforce, FirstBurst: v1alpha1.FirstBurstShare}, policy.Shadow, policy.Share, "the policy is valid; by the defaults of EnforcerPool edge, limits that do not say otherwise have firstBurst Share"},
	} {
		r := Document(Input{Pool: "edge", Policies: []v1alpha1.RateLimitPolicy{tc.policy}, Defaults: tc.defaults})
		l := r.Document.Policies[0].Limits[0]
		if l.Mode != tc.mode || l.FirstBurst != tc.firstBurst {
			t.Errorf("%s: mode %s and firstBurst %s, want %s and %s", name, l.Mode, l.FirstBurst, tc.mode, tc.firstBurst)
		}
		if got := r.Outcomes[types.NamespacedName{Namespace: "a", Name: "x"}].Message; got != tc.message {
			t.Errorf("%s: %q, want %q", name, got, tc.message)
		}
	}

	// New defaults change the document. But a version that only stays in force keeps its old
	// ones.
	cache := NewCache()
	before := Document(Input{Policies: []v1alpha1.RateLimitPolicy{empty}, Cache: cache}).Document
	invalid := resource("a/x", 2, 0, "", wrong)
	shadow := &v1alpha1.LimitDefaults{Mode: v1alpha1.ModeShadow}
	if after := Document(Input{Policies: []v1alpha1.RateLimitPolicy{empty}, Previous: before, Defaults: shadow, Cache: cache}).Document; after.Digest() == before.Digest() {
		t.Error("the document is the same with other defaults")
	}
	if after := Document(Input{Policies: []v1alpha1.RateLimitPolicy{invalid}, Previous: before, Defaults: shadow}).Document; after.Digest() != before.Digest() {
		t.Errorf("the last good version changed to %+v", after.Policies)
	}
}

// A default applies only to limits that can have the field. So it never makes a limit invalid.
func TestDefaultsOfSharing(t *testing.T) {
	const taken = "the policy is valid; by the defaults of EnforcerPool edge, limits that do not say otherwise have "
	local := &v1alpha1.LimitDefaults{Sharing: v1alpha1.SharingLocal, FirstBurst: v1alpha1.FirstBurstShare}
	gossip := &v1alpha1.LimitDefaults{Sharing: v1alpha1.SharingGossip}
	exact := &v1alpha1.LimitDefaults{Sharing: v1alpha1.SharingExact, OnUnreachable: v1alpha1.OnUnreachableDeny}
	for name, tc := range map[string]struct {
		limit    v1alpha1.Limit // only the fields about sharing
		defaults *v1alpha1.LimitDefaults
		want     policy.Limit
		message  string
	}{
		"no defaults":               {v1alpha1.Limit{}, nil, policy.Limit{FirstBurst: "Full"}, "the policy is valid"},
		"Local by default":          {v1alpha1.Limit{}, local, policy.Limit{Sharing: "Local"}, taken + "sharing Local"},
		"Local in the limit":        {v1alpha1.Limit{Sharing: "Local"}, nil, policy.Limit{Sharing: "Local"}, "the policy is valid"},
		"Local in both":             {v1alpha1.Limit{Sharing: "Local"}, local, policy.Limit{Sharing: "Local"}, "the policy is valid"},
		"Gossip in the limit":       {v1alpha1.Limit{Sharing: "Gossip"}, local, policy.Limit{Sharing: "Gossip", FirstBurst: "Share"}, taken + "firstBurst Share"},
		"Gossip by default":         {v1alpha1.Limit{}, gossip, policy.Limit{Sharing: "Gossip", FirstBurst: "Full"}, taken + "sharing Gossip"},
		"firstBurst implies Gossip": {v1alpha1.Limit{FirstBurst: "Full"}, local, policy.Limit{FirstBurst: "Full"}, "the policy is valid"},
		"firstBurst and Local is invalid": {
			v1alpha1.Limit{Sharing: "Local", FirstBurst: "Full"},
			nil,
			policy.Limit{},
			"spec.limits[0].firstBurst: firstBurst belongs to sharing Gossip: remove firstBurst or sharing",
		},
		"Exact by default":       {v1alpha1.Limit{}, exact, policy.Limit{Sharing: "Exact", OnUnreachable: "Deny"}, taken + "sharing Exact and onUnreachable Deny"},
		"Exact in the limit":     {v1alpha1.Limit{Sharing: "Exact"}, nil, policy.Limit{Sharing: "Exact", OnUnreachable: "LocalShare"}, "the policy is valid"},
		"the limit's values win": {v1alpha1.Limit{Sharing: "Exact", OnUnreachable: "Admit"}, exact, policy.Limit{Sharing: "Exact", OnUnreachable: "Admit"}, "the policy is valid"},
	} {
		t.Run(name, func(t *testing.T) {
			p := resource("a/x", 1, 0, "", good)
			l := &p.Spec.Limits[0]
			l.Sharing = tc.limit.Sharing
			l.OnUnreachable = tc.limit.OnUnreachable
			l.FirstBurst = tc.limit.FirstBurst
			r := Document(Input{Pool: "edge", Policies: []v1alpha1.RateLimitPolicy{p}, Defaults: tc.defaults, Protection: v1alpha1.ProtectionOpen})
			if got := r.Outcomes[types.NamespacedName{Namespace: "a", Name: "x"}].Message; got != tc.message {
				t.Errorf("message %q, want %q", got, tc.message)
			}
			for _, p := range r.Document.Policies {
				got := policy.Limit{Sharing: p.Limits[0].Sharing, OnUnreachable: p.Limits[0].OnUnreachable, FirstBurst: p.Limits[0].FirstBurst}
				if diff := cmp.Diff(tc.want, got); diff != "" {
					t.Errorf("fields about sharing (-want +got):\n%s", diff)
				}
			}
		})
	}
}

func TestALongListOfErrorsIsCut(t *testing.T) {
	p := resource("a/x", 1, 0, "", wrong)
	for range 15 {
		p.Spec.Limits[0].When = append(p.Spec.Limits[0].When, "request.path == "+v1alpha1.Expression(strings.Repeat("x", 100)))
	}
	got := Document(Input{Policies: []v1alpha1.RateLimitPolicy{p}}).Outcomes[types.NamespacedName{Namespace: "a", Name: "x"}]
	if len(got.Message) > 1200 || !strings.Contains(got.Message, "; and ") {
		t.Errorf("a message of %d bytes: %s", len(got.Message), got.Message)
	}
}

// The wire form has every field of a resource.
func TestPolicy(t *testing.T) {
	text := `
metadata: {name: x, namespace: shop, uid: u, generation: 7}
spec:
  limits:
  - name: all
    when: ["true"]
    key: [a, b]
    rate: {requests: 5, per: 1m}
    burst: 6
    cost: "2"
    mode: Shadow
    overrides:
    - {key: [x, z], rate: {requests: 1, per: 1s}, burst: 3}
    - {key: [x, "*"], unlimited: true}
    - {key: ["*", "*"], deny: true}
    - {key: ["*", 10.0.0.0/8], deny: true}
  - {name: plain, algorithm: FixedWindow, rate: {requests: 1, per: Day}}
  - {name: bare, rate: {requests: 1, per: 1s}}
  - {name: own, rate: {requests: 1, per: 1s}, sharing: Local}
  - {name: paid, rate: {requests: 1, per: 1s}, sharing: Exact, onUnreachable: Deny}
  - {name: budget, rate: {requests: 1, per: 1s}, charge: Always}
  - {name: parallel, inFlight: {requests: 3, timeout: 1m, slot: "id"}}
  - {name: plans, key: [a], inFlight: {requests: 3, timeout: 1m}, onUnreachable: Admit, overrides: [{key: [x], inFlight: {requests: 9}}]}
`
	var p v1alpha1.RateLimitPolicy
	if err := yaml.UnmarshalStrict([]byte(text), &p); err != nil {
		t.Fatal(err)
	}
	want := policy.Policy{
		Namespace: "shop", Name: "x", UID: "u", Generation: 7, Domain: "shop.x",
		Limits: []policy.Limit{
			{
				Name: "all", When: []string{"true"}, Key: []string{"a", "b"}, Algorithm: policy.TokenBucket,
				Rate: policy.Rate{Requests: 5, Per: "1m"}, Burst: 6, Cost: "2", Mode: policy.Shadow, FirstBurst: policy.Full,
				Overrides: []policy.Override{
					{Key: []string{"x", "z"}, Rate: &policy.Rate{Requests: 1, Per: "1s"}, Burst: 3},
					{Key: []string{"x", "*"}, Unlimited: true},
					{Key: []string{"*", "*"}, Deny: true},
					{Key: []string{"*", "10.0.0.0/8"}, Deny: true, Networks: true},
				},
			},
			{Name: "plain", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1, Per: "Day"}, Mode: policy.Enforce, FirstBurst: policy.Full},
			{Name: "bare", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, Mode: policy.Enforce, FirstBurst: policy.Full},
			{Name: "own", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, Mode: policy.Enforce, Sharing: "Local"},
			{Name: "paid", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, Mode: policy.Enforce, Sharing: "Exact", OnUnreachable: "Deny"},
			{Name: "budget", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, Mode: policy.Enforce, FirstBurst: policy.Full, Charge: "Always"},
			{Name: "parallel", Algorithm: policy.TokenBucket, Mode: policy.Enforce, InFlight: &policy.InFlight{Requests: 3, Timeout: "1m", Slot: "id"}},
			{
				Name: "plans", Key: []string{"a"}, Algorithm: policy.TokenBucket, Mode: policy.Enforce, OnUnreachable: "Admit",
				InFlight:  &policy.InFlight{Requests: 3, Timeout: "1m"},
				Overrides: []policy.Override{{Key: []string{"x"}, InFlight: &policy.InFlightOverride{Requests: 9}}},
			},
		},
	}
	if diff := cmp.Diff(want, Policy(&p, nil)); diff != "" {
		t.Errorf("wire form (-want +got):\n%s", diff)
	}
}
