package policy

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/cli-utils/pkg/kstatus/status"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

var busyLimit = observe.LimitUsage{Name: "per-client", ActiveKeys: 7, Admitted: 98, Limited: 391, OverAdmitted: 12, AdmittedCalls: 49, LimitedCalls: 195}

func accepted(inForce int64) assemble.Outcome {
	return assemble.Outcome{Reason: v1alpha1.ReasonAccepted, Message: "accepted", Domain: "storefront", InForce: inForce}
}

// runs returns enforcers a, b, c and so on that run these generations.
func runs(generations ...int64) []policyObservation {
	list := make([]policyObservation, len(generations))
	for i, g := range generations {
		list[i] = policyObservation{name: string(rune('a' + i)), generation: g}
	}
	return list
}

func TestPolicyStatusConditions(t *testing.T) {
	type want struct {
		accepted, programmed, ready string // reason: message
		enforcers                   string
	}
	tests := map[string]struct {
		facts  policyFacts // pool and poolExists are filled in
		noPool bool        // the pool does not exist
		want   want
	}{
		"every enforcer runs it": {
			facts: policyFacts{outcome: accepted(4), enforcers: runs(4, 4, 4)},
			want: want{
				"True Accepted: accepted",
				"True Programmed: generation 4 runs on 3 of 3 enforcers",
				"True Ready: generation 4 runs on 3 of 3 enforcers",
				"3/3",
			},
		},
		"one enforcer runs an older generation, one none, one is dead": {
			facts: policyFacts{outcome: accepted(4), enforcers: append(runs(4, 3, 0),
				policyObservation{name: "d", problem: "does not answer: connection refused"})},
			want: want{
				"True Accepted: accepted",
				"False Pending: generation 4 runs on 1 of 4 enforcers; b runs generation 3; c does not run it yet; d does not answer: connection refused",
				"False Pending: generation 4 runs on 1 of 4 enforcers; b runs generation 3; c does not run it yet; d does not answer: connection refused",
				"1/4",
			},
		},
		"many enforcers run an older generation": {
			facts: policyFacts{outcome: accepted(4), enforcers: runs(3, 3, 3, 3, 3)},
			want: want{
				"True Accepted: accepted",
				"False Pending: generation 4 runs on 0 of 5 enforcers; a runs generation 3; b runs generation 3; c runs generation 3; and 2 more",
				"False Pending: generation 4 runs on 0 of 5 enforcers; a runs generation 3; b runs generation 3; c runs generation 3; and 2 more",
				"0/5",
			},
		},
		"an enforcer rejects the document": {
			facts: policyFacts{outcome: accepted(4), enforcers: []policyObservation{{name: "a", generation: 3, rejected: "version 2 is too new"}}},
			want: want{
				"True Accepted: accepted",
				"False Pending: generation 4 runs on 0 of 1 enforcers; a rejects the document: version 2 is too new",
				"False Pending: generation 4 runs on 0 of 1 enforcers; a rejects the document: version 2 is too new",
				"0/1",
			},
		},
		"an enforcer runs the generation with other settings": {
			facts: policyFacts{outcome: accepted(4), enforcers: append(runs(4), policyObservation{name: "b", version: "v0.9.0", generation: 4, differs: true})},
			want: want{
				"True Accepted: accepted",
				"False Pending: generation 4 runs on 1 of 2 enforcers; b runs it with other settings: it has not loaded the current defaults of the pool yet, or its version v0.9.0 does not know a field",
				"False Pending: generation 4 runs on 1 of 2 enforcers; b runs it with other settings: it has not loaded the current defaults of the pool yet, or its version v0.9.0 does not know a field",
				"1/2",
			},
		},
		"an enforcer runs it and rejects a later document": {
			facts: policyFacts{outcome: accepted(4), enforcers: []policyObservation{{name: "a", generation: 4, rejected: "out of memory"}}},
			want: want{
				"True Accepted: accepted",
				"True Programmed: generation 4 runs on 1 of 1 enforcers",
				"True Ready: generation 4 runs on 1 of 1 enforcers",
				"1/1",
			},
		},
		"a pool without enforcers": {
			facts: policyFacts{outcome: accepted(4)},
			want: want{
				"True Accepted: accepted",
				"False NoEnforcers: pool default has no ready enforcer",
				"False NoEnforcers: pool default has no ready enforcer",
				"0/0",
			},
		},
		"the document cannot be published": {
			facts: policyFacts{outcome: accepted(4), enforcers: runs(3), publishError: "forbidden"},
			want: want{
				"True Accepted: accepted",
				"False Pending: the document of pool default is not published: forbidden",
				"False Pending: the document of pool default is not published: forbidden",
				"0/1",
			},
		},
		"a new version is invalid": {
			facts: policyFacts{
				outcome:   assemble.Outcome{Reason: v1alpha1.ReasonInvalid, Message: "spec.limits[0].key[0]: 1:9: undeclared reference", InForce: 3},
				enforcers: runs(3, 3),
			},
			want: want{
				"False Invalid: spec.limits[0].key[0]: 1:9: undeclared reference",
				"False NotAccepted: the last good version stays in force: generation 3 runs on 2 of 2 enforcers",
				"False Invalid: spec.limits[0].key[0]: 1:9: undeclared reference",
				"0/2 (last good: 2)",
			},
		},
		"no version was ever valid": {
			facts: policyFacts{outcome: assemble.Outcome{Reason: v1alpha1.ReasonInvalid, Message: "bad"}, enforcers: runs(0)},
			want: want{
				"False Invalid: bad",
				"False NotAccepted: no version of this policy is in force",
				"False Invalid: bad",
				"0/1",
			},
		},
		"the pool does not exist": {
			facts:  policyFacts{},
			noPool: true,
			want: want{
				"False PoolNotFound: EnforcerPool default does not exist in namespace sluice-system: create it, or name another one in spec.poolRef",
				"False NotAccepted: nothing enforces this policy: its pool does not exist",
				"False PoolNotFound: EnforcerPool default does not exist in namespace sluice-system: create it, or name another one in spec.poolRef",
				"0/0",
			},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			tc.facts.pool = fixture.DefaultPool
			tc.facts.poolExists = !tc.noPool
			s := policyStatus(fixture.PolicyAt(4), tc.facts, fixture.Day)
			got := want{
				fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionAccepted), fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionProgrammed),
				fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionReady), s.Enforcers.Summary,
			}
			if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(want{})); diff != "" {
				t.Errorf("status (-want +got):\n%s", diff)
			}
			if s.ObservedGeneration != 4 {
				t.Errorf("observedGeneration %d, want 4", s.ObservedGeneration)
			}
		})
	}
}

func TestPolicyStatusIsStable(t *testing.T) {
	facts := policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4, 4)}
	policy := fixture.PolicyAt(4)
	policy.Status.Conditions = []metav1.Condition{{Type: "example.com/Audited", Status: metav1.ConditionTrue}}
	policy.Status = policyStatus(policy, facts, fixture.Day)
	again := policyStatus(policy, facts, fixture.Day.Add(time.Hour))
	if diff := cmp.Diff(policy.Status, again); diff != "" {
		t.Errorf("nothing changed, but the status did (-before +after):\n%s", diff)
	}
	if meta.FindStatusCondition(again.Conditions, "example.com/Audited") == nil {
		t.Error("the condition of another writer is missing")
	}

	facts.enforcers[1].generation = 3
	lagging := policyStatus(policy, facts, fixture.Day.Add(time.Hour))
	if c := meta.FindStatusCondition(lagging.Conditions, v1alpha1.ConditionProgrammed); !c.LastTransitionTime.Time.Equal(fixture.Day.Add(time.Hour)) {
		t.Errorf("Programmed went False at %s, want an hour later", c.LastTransitionTime)
	}
	if c := meta.FindStatusCondition(lagging.Conditions, v1alpha1.ConditionAccepted); !c.LastTransitionTime.Time.Equal(fixture.Day) {
		t.Errorf("Accepted did not change, but has time %s", c.LastTransitionTime)
	}
}

func TestPolicyStatusUsage(t *testing.T) {
	measured := observe.PolicyUsage{busyLimit, {Name: "trial", ActiveKeys: 7, Admitted: 10, Limited: 20, AdmittedCalls: 5, LimitedCalls: 9}}
	limits := []v1alpha1.LimitStatus{
		{Name: "per-client", ActiveKeys: 7, AdmittedPerSecond: 98, LimitedPerSecond: 391, OverAdmission: "1.2%"},
		{Name: "trial", ActiveKeys: 7, AdmittedPerSecond: 10, LimitedPerSecond: 20, OverAdmission: "0.0%"},
	}
	usage := func(admitted, limited, wouldDeny int64, limits ...v1alpha1.LimitStatus) v1alpha1.RateLimitPolicyStatus {
		return v1alpha1.RateLimitPolicyStatus{AdmittedPerSecond: &admitted, LimitedPerSecond: &limited, WouldDenyPerSecond: &wouldDeny, Limits: limits}
	}
	shown := usage(49, 195, 9, limits...)

	tests := map[string]struct {
		before v1alpha1.RateLimitPolicyStatus
		facts  policyFacts
		want   v1alpha1.RateLimitPolicyStatus
	}{
		"the policy has calls, its limits have tokens, and the trial is apart": {
			facts: policyFacts{outcome: accepted(4), enforcers: runs(4), Usage: measured},
			want:  shown,
		},
		"the default mode of the pool is Shadow": {
			facts: policyFacts{outcome: accepted(4), enforcers: runs(4), Usage: measured, defaults: &v1alpha1.LimitDefaults{Mode: v1alpha1.ModeShadow}},
			want:  usage(0, 0, 204, limits...),
		},
		"zero before the first measurement": {
			facts: policyFacts{outcome: accepted(4), enforcers: runs(4)},
			want:  usage(0, 0, 0, v1alpha1.LimitStatus{Name: "per-client", OverAdmission: "0.0%"}, v1alpha1.LimitStatus{Name: "trial", OverAdmission: "0.0%"}),
		},
		"the last usage stays until the next measurement": {
			before: shown,
			facts:  policyFacts{outcome: accepted(4), enforcers: runs(4)},
			want:   shown,
		},
		"a new limit has zeros": {
			before: shown,
			facts:  policyFacts{outcome: accepted(4), enforcers: runs(4), Usage: measured[:1]},
			want:   usage(49, 195, 0, limits[0], v1alpha1.LimitStatus{Name: "trial", OverAdmission: "0.0%"}),
		},
		"a policy that no enforcer runs has no usage": {
			before: shown,
			facts:  policyFacts{outcome: assemble.Outcome{Reason: v1alpha1.ReasonInvalid}, enforcers: runs(0), Usage: measured},
		},
		"a pool without enforcers has no usage": {
			before: shown,
			facts:  policyFacts{outcome: accepted(4), Usage: measured},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			tc.facts.pool = fixture.DefaultPool
			tc.facts.poolExists = true
			policy := fixture.PolicyAt(4)
			policy.Status = tc.before
			s := policyStatus(policy, tc.facts, fixture.Day)
			got := v1alpha1.RateLimitPolicyStatus{
				AdmittedPerSecond: s.AdmittedPerSecond, LimitedPerSecond: s.LimitedPerSecond, WouldDenyPerSecond: s.WouldDenyPerSecond, Limits: s.Limits,
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("usage (-want +got):\n%s", diff)
			}
		})
	}
}

func TestAPolicyWithoutTrialWouldDenyNothing(t *testing.T) {
	policy := fixture.PolicyAt(4)
	policy.Spec.Limits = policy.Spec.Limits[:1]
	facts := policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4), Usage: observe.PolicyUsage{busyLimit}}
	if s := policyStatus(policy, facts, fixture.Day); s.WouldDenyPerSecond != nil {
		t.Errorf("wouldDenyPerSecond is %d, want none: kubectl then shows an empty column", *s.WouldDenyPerSecond)
	}
}

func TestCreditsHaveAnEntryOfTheirOwn(t *testing.T) {
	policy := fixture.PolicyAt(4)
	policy.Spec.Limits = policy.Spec.Limits[:1]
	policy.Spec.Limits[0].Credits = &v1alpha1.Credits{Bought: "int(row['bought'])"}
	usage := observe.PolicyUsage{busyLimit, {Name: "per-client.credits", ActiveKeys: 2, Admitted: 10, AdmittedCalls: 10}}
	s := policyStatus(policy, policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4), Usage: usage}, fixture.Day)
	want := v1alpha1.LimitStatus{Name: "per-client.credits", ActiveKeys: 2, AdmittedPerSecond: 10, OverAdmission: "0.0%"}
	if len(s.Limits) != 2 || !cmp.Equal(s.Limits[1], want) || *s.AdmittedPerSecond != 59 {
		t.Errorf("the limits are %+v, and %d calls a second are admitted; want %+v, and 59", s.Limits, *s.AdmittedPerSecond, want)
	}
}

// Flux and Argo CD read a status by the rules of kstatus.
func TestPolicyStatusFollowsKstatus(t *testing.T) {
	programmed := policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4, 4)}
	lagging := policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4, 3)}
	tests := map[string]struct {
		generation int64 // of the object; the status is for generation 4
		facts      policyFacts
		want       status.Status
	}{
		"a programmed policy is current":                  {4, programmed, status.CurrentStatus},
		"a policy that one enforcer lacks is in progress": {4, lagging, status.InProgressStatus},
		"a policy without a pool is in progress":          {4, policyFacts{pool: fixture.DefaultPool}, status.InProgressStatus},
		"a changed policy is in progress":                 {5, programmed, status.InProgressStatus},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			policy := fixture.PolicyAt(4)
			policy.Status = policyStatus(policy, tc.facts, fixture.Day)
			policy.Generation = tc.generation
			object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(policy)
			if err != nil {
				t.Fatal(err)
			}
			got, err := status.Compute(&unstructured.Unstructured{Object: object})
			if err != nil || got.Status != tc.want {
				t.Errorf("kstatus says %v, %v; want %s", got, err, tc.want)
			}
		})
	}
}
