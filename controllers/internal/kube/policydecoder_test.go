package kube

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// largePolicy returns a policy with 16 limits of 256 overrides, whose keys have a length.
func largePolicy(namespace string, n, keyLength int) *v1alpha1.RateLimitPolicy {
	p := &v1alpha1.RateLimitPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint("p", n), Generation: 1}}
	for i := range 16 {
		l := v1alpha1.Limit{Name: fmt.Sprint("l", i), Rate: v1alpha1.Rate{Requests: 1, Per: "1s"}}
		for j := range 256 {
			key := v1alpha1.KeyPattern(fmt.Sprint(j, strings.Repeat("k", keyLength)))
			l.Overrides = append(l.Overrides, v1alpha1.Override{Key: []v1alpha1.KeyPattern{key}, Rate: &l.Rate})
		}
		p.Spec.Limits = append(p.Spec.Limits, l)
	}
	return p
}

func decoded(t testing.TB, d *PolicyDecoder, change watch.EventType, p *v1alpha1.RateLimitPolicy) *v1alpha1.RateLimitPolicy {
	t.Helper()
	text, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	o, err := d.decode(change, text)
	if err != nil {
		t.Fatal(err)
	}
	return o.(*v1alpha1.RateLimitPolicy)
}

func TestOnlyLargePoliciesThatAreNotAcceptedUseTheBudgets(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	d := &PolicyDecoder{}
	fill := func(namespace string) (kept int) {
		for !IsOutline(decoded(t, d, watch.Added, largePolicy(namespace, kept, 200))) {
			kept++
		}
		return kept
	}
	kept := fill("blog")
	if want := int(maxUnacceptedOfNamespace / limitsMemory(largePolicy("blog", 0, 200).Spec.Limits)); kept != want {
		t.Fatalf("%d policies are kept, want %d", kept, want)
	}
	first := largePolicy("blog", 0, 200)
	waiting := largePolicy("blog", kept, 200)
	small := fixture.PolicyAt(1)
	small.Namespace = "blog"
	if IsOutline(decoded(t, d, watch.Added, small)) || IsOutline(decoded(t, d, watch.Modified, first)) || d.HasRoomFor(client.ObjectKeyFromObject(waiting)) {
		t.Error("a full namespace must keep its small policies and those that it has, but no further one")
	}
	first.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionTrue, ObservedGeneration: 1}}
	if IsOutline(decoded(t, d, watch.Modified, first)) || !d.HasRoomFor(client.ObjectKeyFromObject(waiting)) || IsOutline(decoded(t, d, watch.Modified, waiting)) {
		t.Error("an accepted policy must make room for the next one")
	}
	first.Generation++
	if !IsOutline(decoded(t, d, watch.Modified, first)) {
		t.Error("the new generation of an accepted policy needs no room")
	}
	for n := 0; fill(fmt.Sprint("team-", n)) > 0; n++ {
		if d.total > maxUnaccepted {
			t.Fatalf("all namespaces use %d bytes", d.total)
		}
	}
	d.restart()
	if IsOutline(decoded(t, d, watch.Added, first)) {
		t.Error("the policies of an earlier list still use the budgets")
	}
}

func TestLimitsMemoryIsNotUnderestimated(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	for _, keyLength := range []int{0, 200} {
		var kept []any
		before := memory.Live()
		estimate := int64(0)
		for n := range 4 {
			p := decoded(t, &PolicyDecoder{}, watch.Added, largePolicy("blog", n, keyLength))
			kept = append(kept, p, assemble.Policy(p, nil))
			estimate += limitsMemory(p.Spec.Limits)
		}
		used := memory.Live() - before
		t.Logf("keys of %d bytes: the heap has grown by %d bytes, the estimate is %d", keyLength, used, estimate)
		if used > estimate {
			t.Error("the estimate is too low")
		}
		runtime.KeepAlive(kept)
	}
}

func TestPricesThatAreNotAcceptedUseTheBudget(t *testing.T) {
	d := &PolicyDecoder{}
	d.reserve(client.ObjectKey{Namespace: "blog", Name: "other"}, maxUnacceptedOfNamespace)
	p := fixture.PolicyAt(1)
	p.Namespace = "blog"
	p.Status = v1alpha1.RateLimitPolicyStatus{}
	p.Spec.Usage = &v1alpha1.UsageSource{Prices: make([]v1alpha1.ModelPrice, 256)}
	if got := decoded(t, d, watch.Added, p); !IsOutline(got) || got.Spec.Usage != nil {
		t.Error("a full namespace keeps a further price list")
	}
}
