package policy

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
)

// An enforcer loses a policy and loads it again before the cache has the first change of the
// status. The status must be True at the end.
func TestStatusIsNotComparedWithAStaleOne(t *testing.T) {
	store := &fixture.LateCache{Stored: *fixture.PolicyAt(1)}
	store.Stored.ResourceVersion = "1"
	store.Sync()
	name := client.ObjectKeyFromObject(&store.Stored)
	r := &policyReconciler{
		client: store, statuses: &kube.StatusWriter{Client: store}, namespace: fixture.DefaultPool.Namespace, cache: poolcache.New(),
		events: &events.FakeRecorder{}, now: func() time.Time { return fixture.Day }, announced: map[types.NamespacedName]observe.PolicyVersion{},
	}
	r.cache.SetResult(fixture.DefaultPool.Name, &poolcache.Result{Policies: map[types.NamespacedName]poolcache.PolicyResult{
		name: {UID: store.Stored.UID, Generation: 1, Outcome: accepted(1)},
	}})
	observe := func(generation int64) ctrl.Result {
		runs := map[types.NamespacedName]observe.PolicyVersion{name: {UID: store.Stored.UID, Generation: generation}}
		r.cache.SetObservation(fixture.DefaultPool.Name, &observe.Observation{Enforcers: []observe.Enforcer{{Name: "a", Versions: runs}}})
		result, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: name})
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	observe(1)
	store.Sync()
	observe(0)
	if result := observe(1); result.RequeueAfter != kube.CacheDelay {
		t.Errorf("with a stale cache, the next pass is after %s, want %s", result.RequeueAfter, kube.CacheDelay)
	}
	store.Sync()
	observe(1)
	if !meta.IsStatusConditionTrue(store.Stored.Status.Conditions, v1alpha1.ConditionProgrammed) {
		t.Errorf("the enforcer runs the policy again, but the conditions are %v", store.Stored.Status.Conditions)
	}
}
