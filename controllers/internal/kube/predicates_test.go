package kube

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestSpecChanges(t *testing.T) {
	object := func(uid types.UID, generation int64, version string) *v1alpha1.RateLimitPolicy {
		p := &v1alpha1.RateLimitPolicy{}
		p.UID = uid
		p.Generation = generation
		p.ResourceVersion = version
		return p
	}
	for name, tc := range map[string]struct {
		before, after *v1alpha1.RateLimitPolicy
		want          bool
	}{
		"a new spec":   {object("a", 1, "10"), object("a", 2, "11"), true},
		"a new status": {object("a", 1, "10"), object("a", 1, "11"), false},
		"replaced by another object of the same name": {object("a", 1, "10"), object("b", 1, "11"), true},
	} {
		if got := SpecChanges.Update(event.UpdateEvent{ObjectOld: tc.before, ObjectNew: tc.after}); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
	if !SpecChanges.Create(event.CreateEvent{}) || !SpecChanges.Delete(event.DeleteEvent{}) {
		t.Error("created and deleted objects must pass")
	}
}

func TestOnlyAWipedStatusStartsAPass(t *testing.T) {
	for name, with := range map[string]func(int64) client.Object{
		"a policy": func(observed int64) client.Object {
			return &v1alpha1.RateLimitPolicy{Status: v1alpha1.RateLimitPolicyStatus{ObservedGeneration: observed}}
		},
		"a pool": func(observed int64) client.Object {
			return &v1alpha1.EnforcerPool{Status: v1alpha1.EnforcerPoolStatus{ObservedGeneration: observed}}
		},
	} {
		wiped := SpecChanges.Update(event.UpdateEvent{ObjectOld: with(1), ObjectNew: with(-1)})
		written := SpecChanges.Update(event.UpdateEvent{ObjectOld: with(-1), ObjectNew: with(1)})
		if !wiped || written {
			t.Errorf("%s: a wiped status passes: %t, and a written one: %t", name, wiped, written)
		}
	}
}
