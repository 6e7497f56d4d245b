package controllers

import (
	"context"
	"strconv"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// An enforcer loses a policy and loads it again before the cache has the first change of the
// status. The status must be True at the end.
func TestStatusIsNotComparedWithAStaleOne(t *testing.T) {
	store := &lateCache{stored: *policyAt(1)}
	store.stored.ResourceVersion = "1"
	store.sync()
	name := client.ObjectKeyFromObject(&store.stored)
	r := &policyReconciler{
		client: store, statuses: &statusWriter{client: store}, namespace: defaultPool.Namespace, cache: newPoolCache(),
		events: &events.FakeRecorder{}, now: func() time.Time { return day }, announced: map[types.NamespacedName]policyVersion{},
	}
	r.cache.setResult(defaultPool.Name, &poolResult{policies: map[types.NamespacedName]policyResult{
		name: {uid: store.stored.UID, generation: 1, outcome: accepted(1)},
	}})
	observe := func(generation int64) ctrl.Result {
		runs := map[types.NamespacedName]policyVersion{name: {uid: store.stored.UID, generation: generation}}
		r.cache.setObservation(defaultPool.Name, &observation{enforcers: []enforcer{{name: "a", versions: runs}}})
		result, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: name})
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	observe(1)
	store.sync()
	observe(0)
	if result := observe(1); result.RequeueAfter != cacheDelay {
		t.Errorf("with a stale cache, the next pass is after %s, want %s", result.RequeueAfter, cacheDelay)
	}
	store.sync()
	observe(1)
	if !meta.IsStatusConditionTrue(store.stored.Status.Conditions, v1alpha1.ConditionProgrammed) {
		t.Errorf("the enforcer runs the policy again, but the conditions are %v", store.stored.Status.Conditions)
	}
}

func TestStatusWriter(t *testing.T) {
	store := &lateCache{stored: *policyAt(1)}
	store.stored.ResourceVersion = "1"
	store.sync()
	w := &statusWriter{client: store}
	read := func() *v1alpha1.RateLimitPolicy {
		p := &v1alpha1.RateLimitPolicy{}
		if err := store.Get(t.Context(), client.ObjectKeyFromObject(&store.stored), p); err != nil {
			t.Fatal(err)
		}
		return p
	}
	write := func(observed int64) time.Duration {
		p := read()
		p.Status.ObservedGeneration = observed
		again, err := w.write(t.Context(), p, p.Status)
		if err != nil {
			t.Fatal(err)
		}
		return again
	}
	for _, step := range []struct {
		name  string
		do    func()
		stale bool
	}{
		{"no write", func() {}, false},
		{"a write of the same status", func() { write(0) }, false},
		{"a write of a new status", func() { write(1) }, true},
		{"the cache catches up", store.sync, false},
		{"another write", func() { write(2) }, true},
		{"the object is deleted", func() { w.forget(client.ObjectKeyFromObject(&store.stored)) }, false},
		{"a conflict with another writer", func() {
			if again := write(3); again != cacheDelay {
				t.Errorf("after a conflict the next pass is after %s, want %s", again, cacheDelay)
			}
		}, false},
	} {
		step.do()
		if w.isStale(read()) != step.stale {
			t.Errorf("%s: stale is %t, want %t", step.name, !step.stale, step.stale)
		}
	}
}

// lateCache is an API server with one policy. Its cache changes only when sync is called.
type lateCache struct {
	client.Client  // nil: the test does not call the other methods
	stored, cached v1alpha1.RateLimitPolicy
}

func (c *lateCache) sync() { c.cached = *c.stored.DeepCopy() }

// Get implements client.Reader. Every pool exists.
func (c *lateCache) Get(_ context.Context, _ types.NamespacedName, into client.Object, _ ...client.GetOption) error {
	if p, ok := into.(*v1alpha1.RateLimitPolicy); ok {
		c.cached.DeepCopyInto(p)
	}
	return nil
}

// Status implements client.StatusClient.
func (c *lateCache) Status() client.SubResourceWriter { return lateStatus{c: c} }

type lateStatus struct {
	client.SubResourceWriter // nil
	c                        *lateCache
}

// Patch implements client.SubResourceWriter.
func (s lateStatus) Patch(_ context.Context, o client.Object, _ client.Patch, _ ...client.SubResourcePatchOption) error {
	p := o.(*v1alpha1.RateLimitPolicy)
	if p.ResourceVersion != s.c.stored.ResourceVersion {
		return apierrors.NewConflict(schema.GroupResource{Resource: "ratelimitpolicies"}, p.Name, nil)
	}
	if !equality.Semantic.DeepEqual(p.Status, s.c.stored.Status) {
		version, _ := strconv.Atoi(p.ResourceVersion)
		p.ResourceVersion = strconv.Itoa(version + 1)
		s.c.stored = *p.DeepCopy()
	}
	return nil
}
