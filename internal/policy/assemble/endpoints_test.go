package assemble

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// perEndpoint returns a policy with 8 slots for each endpoint: a capacity with the minimums 1 and 19, and a limit with an
// override of 10.
func perEndpoint(generation int64, key string) v1alpha1.RateLimitPolicy {
	p := resource("shop/p", generation, 0, "", key)
	slots := &v1alpha1.InFlight{Requests: 8, Timeout: "1m", PerEndpointOf: &v1alpha1.EndpointSource{Service: "search"}}
	keys := p.Spec.Limits[0].Key
	p.Spec.Limits = []v1alpha1.Limit{
		{Name: "shared", Algorithm: v1alpha1.AlgorithmFairShare, Key: keys, InFlight: slots, Overrides: []v1alpha1.Override{
			{Key: []v1alpha1.KeyPattern{"a"}, Minimum: new(int64(1))}, {Key: []v1alpha1.KeyPattern{"b"}, Minimum: new(int64(19))},
		}},
		{Name: "each", Key: keys, InFlight: slots, Overrides: []v1alpha1.Override{
			{Key: []v1alpha1.KeyPattern{"a"}, InFlight: &v1alpha1.InFlightOverride{Requests: 10}},
		}},
	}
	return p
}

func endpoints(n int) map[types.NamespacedName]int {
	return map[types.NamespacedName]int{{Namespace: "shop", Name: "search"}: n, {Namespace: "bank", Name: "search"}: 77}
}

func slotsOf(d *policy.Document) int64 { return d.Policies[0].Limits[0].InFlight.Requests }

func TestSlotsFollowTheEndpoints(t *testing.T) {
	in := Input{Cache: NewCache()}
	for _, c := range []struct {
		endpoints int
		want      []int64 // the capacity, both minimums, and the override
	}{
		{0, []int64{8, 0, 7, 10}},
		{3, []int64{24, 1, 19, 30}},
		{2, []int64{16, 0, 15, 20}},
		{200_000, []int64{maxSlots, 1, 19, maxSlots}},
	} {
		in.Endpoints = endpoints(c.endpoints)
		d, o := only(in, perEndpoint(1, good))
		if _, err := policy.Compile(d); err != nil || !o.Accepted() || o.Message != validMessage {
			t.Fatalf("%d endpoints: %+v, %v", c.endpoints, o, err)
		}
		shared, each := d.Policies[0].Limits[0], d.Policies[0].Limits[1]
		if got := []int64{slotsOf(d), shared.Overrides[0].Minimum, shared.Overrides[1].Minimum, each.Overrides[0].InFlight.Requests}; !slices.Equal(got, c.want) {
			t.Errorf("%d endpoints: got %v, want %v", c.endpoints, got, c.want)
		}
		in.Previous = d
	}
}

func TestUnknownEndpointsKeepTheSlotsOfAnUnchangedPolicy(t *testing.T) {
	before, _ := only(Input{Endpoints: endpoints(3)}, perEndpoint(1, good))
	for generation, want := range map[int64]int64{1: 24, 2: 8} {
		if d, _ := only(Input{Previous: before}, perEndpoint(generation, good)); slotsOf(d) != want {
			t.Errorf("generation %d has %d slots, want %d", generation, slotsOf(d), want)
		}
	}
	d, o := only(Input{Previous: before, Endpoints: endpoints(5)}, perEndpoint(2, wrong))
	if slotsOf(d) != 24 || !strings.HasSuffix(o.Message, frozenSlots) {
		t.Errorf("after an invalid change: %d slots, and %+v", slotsOf(d), o)
	}
}

// With one endpoint, this minimum shrinks to nothing. The mistake must not show only when the backend grows.
func TestAMistakeInAMinimumIsFoundWithFewEndpoints(t *testing.T) {
	p := perEndpoint(1, good)
	p.Spec.Limits[0].Overrides[0].Key[0] = "a*"
	if _, o := only(Input{Endpoints: endpoints(1)}, p); o.Reason != v1alpha1.ReasonInvalid {
		t.Errorf("got %+v", o)
	}
}

func TestAStandaloneEnforcerRejectsPerEndpointOf(t *testing.T) {
	_, o := only(Input{Standalone: true}, perEndpoint(1, good))
	if o.Reason != v1alpha1.ReasonInvalid || !strings.HasPrefix(o.Message, "spec.limits[0].inFlight.perEndpointOf: ") {
		t.Errorf("got %+v", o)
	}
}
