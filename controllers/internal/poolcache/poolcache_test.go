package poolcache

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

// A policy is reconciled exactly when the facts for its status change.
func TestObservationChanged(t *testing.T) {
	a := types.NamespacedName{Namespace: "shop", Name: "a"}
	b := types.NamespacedName{Namespace: "shop", Name: "b"}
	all := map[types.NamespacedName]PolicyResult{a: {UID: "ua"}, b: {UID: "ub"}}
	observed := func(digest, problem string, generationA, generationB int64) *observe.Observation {
		return &observe.Observation{Enforcers: []observe.Enforcer{{
			Name: "pod", Digest: digest, Problem: problem,
			Versions: map[types.NamespacedName]observe.PolicyVersion{a: {UID: "ua", Generation: generationA}, b: {UID: "ub", Generation: generationB}},
		}}}
	}
	withUsage := observed("1", "", 1, 1)
	withUsage.Usage = map[types.UID]observe.PolicyUsage{"ub": {{Name: "l", Admitted: 1}}}

	tests := map[string]struct {
		before, after *observe.Observation
		want          []types.NamespacedName
		wantPool      bool
	}{
		"the first observation changes all":      {nil, observed("1", "", 1, 1), []types.NamespacedName{a, b}, true},
		"the same observation changes nothing":   {observed("1", "", 1, 1), observed("1", "", 1, 1), nil, false},
		"a new generation changes its policy":    {observed("1", "", 1, 1), observed("2", "", 1, 2), []types.NamespacedName{b}, true},
		"a dead enforcer changes all":            {observed("1", "", 1, 1), observed("1", "dead", 1, 1), []types.NamespacedName{a, b}, true},
		"usage changes its policy, not the pool": {observed("1", "", 1, 1), withUsage, []types.NamespacedName{b}, false},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got, pool := ChangedStatuses(tc.before, tc.after, all)
			slices.SortFunc(got, func(a, b types.NamespacedName) int { return slices.Compare([]byte(a.Name), []byte(b.Name)) })
			if diff := cmp.Diff(tc.want, got); diff != "" || pool != tc.wantPool {
				t.Errorf("pool %v, want %v; policies (-want +got):\n%s", pool, tc.wantPool, diff)
			}
		})
	}
}

// Results and observations come from two goroutines in any order. After any order, the last pass
// for a policy must have seen the current state.
func TestPoolCacheReportsEveryChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := New()
		var seen State // at the last pass for the policy
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			var changed []types.NamespacedName
			if rapid.Bool().Draw(t, "result first") {
				generation := rapid.Int64Range(1, 3).Draw(t, "generation")
				changed = c.SetResult("default", &Result{Policies: map[types.NamespacedName]PolicyResult{fixture.Storefront: {UID: "u1", Generation: generation}}})
			} else {
				runs := observe.PolicyVersions{fixture.Storefront: {UID: "u1", Generation: rapid.Int64Range(1, 3).Draw(t, "runs")}}
				o := &observe.Observation{Enforcers: []observe.Enforcer{{Name: "pod", Versions: runs}}}
				changed, _, _ = c.SetObservation("default", o)
			}
			if slices.Contains(changed, fixture.Storefront) {
				seen = c.Get("default")
			}
		}
		now := c.Get("default")
		if now.Result == nil {
			return
		}
		if now.Result.Policies[fixture.Storefront] != seen.Result.Policies[fixture.Storefront] {
			t.Fatal("the policy was not reconciled after a new result")
		}
		if now.Observation == nil {
			return
		}
		if changed, _ := ChangedStatuses(seen.Observation, now.Observation, now.Result.Policies); len(changed) > 0 {
			t.Fatal("the policy was not reconciled after a new observation")
		}
	})
}
