package kube

import (
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

func TestStatusWriter(t *testing.T) {
	store := &fixture.LateCache{Stored: *fixture.PolicyAt(1)}
	store.Stored.ResourceVersion = "1"
	store.Sync()
	w := &StatusWriter{Client: store}
	read := func() *v1alpha1.RateLimitPolicy {
		p := &v1alpha1.RateLimitPolicy{}
		if err := store.Get(t.Context(), client.ObjectKeyFromObject(&store.Stored), p); err != nil {
			t.Fatal(err)
		}
		return p
	}
	write := func(observed int64) time.Duration {
		p := read()
		p.Status.ObservedGeneration = observed
		again, err := w.Write(t.Context(), p, p.Status)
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
		{"the cache catches up", store.Sync, false},
		{"another write", func() { write(2) }, true},
		{"the object is deleted", func() { w.Forget(client.ObjectKeyFromObject(&store.Stored)) }, false},
		{"a conflict with another writer", func() {
			if again := write(3); again != CacheDelay {
				t.Errorf("after a conflict the next pass is after %s, want %s", again, CacheDelay)
			}
		}, false},
	} {
		step.do()
		if w.IsStale(read()) != step.stale {
			t.Errorf("%s: stale is %t, want %t", step.name, !step.stale, step.stale)
		}
	}
}
