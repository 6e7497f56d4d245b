package pool

import (
	"context"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestCountEndpoints(t *testing.T) {
	const v4, v6 = "addressType: IPv4\nendpoints: ", "addressType: IPv6\nendpoints: "
	search := types.NamespacedName{Namespace: "shop", Name: "search"}
	for name, c := range map[string]struct {
		slices []string
		want   int
	}{
		"scaled to zero": {[]string{v4 + "null"}, 0},
		"in two slices":  {[]string{v4 + "[{addresses: [a]}, {addresses: [b]}]", v4 + "[{addresses: [b]}, {addresses: [c]}]"}, 3},
		"two families":   {[]string{v4 + "[{addresses: [a]}, {addresses: [b]}]", v6 + "[{addresses: [c]}, {addresses: [d]}]"}, 2},
		"one address":    {[]string{v4 + "[{addresses: [a], targetRef: {name: p}}, {addresses: [a], targetRef: {name: q}}]"}, 2},
		"not ready": {[]string{v4 + `[{addresses: [a], conditions: {ready: true}}, {addresses: [b], conditions: {ready: false}},
  {addresses: [c], conditions: {ready: true, serving: false}}, {addresses: [d], conditions: {ready: true, terminating: true}}]`}, 1},
	} {
		items := map[types.NamespacedName]*endpointSlice{
			{Namespace: "bank", Name: "other"}: {service: "search", family: "IPv4", ready: []uint64{1}},
			{Namespace: "shop", Name: "other"}: {service: "other", family: "IPv4", ready: []uint64{2}},
		}
		for _, text := range c.slices {
			u := &unstructured.Unstructured{}
			if err := yaml.Unmarshal([]byte("metadata: {labels: {kubernetes.io/service-name: search}}\n"+text), &u.Object); err != nil {
				t.Fatal(err)
			}
			s, err := endpointSliceOf(u)
			if err != nil {
				t.Fatal(err)
			}
			items[types.NamespacedName{Namespace: "shop", Name: text}] = s
		}
		got := countEndpoints(attach.Objects[endpointSlice]{Items: items}, true, map[types.NamespacedName]bool{search: true})
		if got.ready[search] != c.want || !got.exists[search] {
			t.Errorf("%s: got %+v, want %d", name, got, c.want)
		}
	}
}

func TestOnlyAChangeOfSlotsExcusesAnEarlierDigest(t *testing.T) {
	var state poolcache.Following
	publish := func(generation, slots int64) []report.Digest {
		next := poolcache.Following{
			Version: observe.PolicyVersion{UID: "uid", Generation: generation, Digest: state.Version.Digest + 1},
			Limits:  map[string]v1alpha1.EndpointsStatus{"capacity": {Slots: slots}},
		}
		next.Earlier = earlierDigests(state, next)
		state = next
		return next.Earlier
	}
	publish(1, 8)
	publish(1, 16)
	if got := publish(1, 24); !slices.Equal(got, []report.Digest{1, 2}) || !slices.Equal(earlierDigests(state, state), got) {
		t.Errorf("after two changes of endpoints: %v", got)
	}
	if got := publish(1, 24); got != nil {
		t.Errorf("after a change of the pool's defaults: %v", got)
	}
	for slots := range int64(2 * maxResizes) {
		publish(1, slots)
	}
	if len(state.Earlier) != maxResizes {
		t.Errorf("%d digests are kept, want %d", len(state.Earlier), maxResizes)
	}
	if got := publish(2, 8); got != nil {
		t.Errorf("after a change of the spec: %v", got)
	}
}

func TestAChangeWaitsForTheFirstCount(t *testing.T) {
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: fixture.DefaultPool.Namespace, Name: fixture.DefaultPool.Name}}
	p := fixture.PolicyAt(1)
	p.Spec.Limits = []v1alpha1.Limit{{Name: "l", InFlight: &v1alpha1.InFlight{Requests: 80, Timeout: "1m"}}}
	r := newPoolReconciler(t, interceptor.Funcs{
		Apply: func(context.Context, client.WithWatch, runtime.ApplyConfiguration, ...client.ApplyOption) error {
			return nil
		},
	}, pool, p)
	r.cache.SetResult(pool.Name, &poolcache.Result{})
	r.cache.SetObservation(pool.Name, &observe.Observation{})
	s := &poolScope{pool: pool, memory: r.memoryOf(pool.Name)}
	publishes := func(when string, slots int64, hasResult bool) {
		t.Helper()
		if err := r.reconcileDocument(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		d := s.memory.document()
		results := r.cache.Get(pool.Name).Result.Policies
		if d == nil || len(d.Policies) == 0 {
			t.Fatalf("%s: nothing is published, with the results %+v", when, results)
		}
		if got := d.Policies[0].Limits[0].InFlight.Requests; got != slots || (len(results) > 0) != hasResult {
			t.Errorf("%s: %d slots and the results %+v, want %d slots", when, got, results, slots)
		}
	}
	publishes("with a fixed number", 80, true)

	p.Generation = 2
	p.Spec.Limits[0].InFlight = &v1alpha1.InFlight{Requests: 8, Timeout: "1m", PerEndpointOf: &v1alpha1.EndpointSource{Service: "search"}}
	if err := r.client.Update(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	publishes("before the first count", 80, false)

	slice := &kube.Converted[endpointSlice]{Item: &endpointSlice{service: "search", ready: []uint64{1, 2, 3}}}
	slice.Namespace = p.Namespace
	if err := r.endpoints.slices.Replace([]any{slice}, ""); err != nil {
		t.Fatal(err)
	}
	publishes("after it", 24, true)
}
