package controllers

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/enforcer/report"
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
	var state following
	publish := func(generation, slots int64) []report.Digest {
		next := following{
			version: policyVersion{"uid", generation, state.version.digest + 1},
			limits:  map[string]v1alpha1.EndpointsStatus{"capacity": {Slots: slots}},
		}
		next.earlier = state.digestsFor(next)
		state = next
		return next.earlier
	}
	publish(1, 8)
	publish(1, 16)
	if got := publish(1, 24); !slices.Equal(got, []report.Digest{1, 2}) || !slices.Equal(state.digestsFor(state), got) {
		t.Errorf("after two changes of endpoints: %v", got)
	}
	if got := publish(1, 24); got != nil {
		t.Errorf("after a change of the pool's defaults: %v", got)
	}
	for slots := range int64(2 * maxResizes) {
		publish(1, slots)
	}
	if len(state.earlier) != maxResizes {
		t.Errorf("%d digests are kept, want %d", len(state.earlier), maxResizes)
	}
	if got := publish(2, 8); got != nil {
		t.Errorf("after a change of the spec: %v", got)
	}
}
