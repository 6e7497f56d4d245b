package discovery

import (
	"context"
	"maps"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/sluice-dev/sluice/internal/process/kubewatch"
)

// EndpointSlices returns a Source that watches the EndpointSlices of a Service. While the API
// server is unreachable, the members stay the same. The watch continues within seconds after it
// is back. A Service that does not exist has no members.
//
// The client and its resource are as for kubewatch.Run.
func EndpointSlices(client any, resource kubewatch.Resource[*discoveryv1.EndpointSliceList], service string) Source {
	return &endpointSlices{client: client, resource: resource, service: service}
}

type endpointSlices struct {
	client   any
	resource kubewatch.Resource[*discoveryv1.EndpointSliceList]
	service  string
}

// Watch implements Source.
func (s *endpointSlices) Watch(ctx context.Context, changed func([]Endpoint)) error {
	var last []Endpoint
	first := true
	selector := labels.Set{discoveryv1.LabelServiceName: s.service}.String()
	name := "endpointslices of " + s.service
	kubewatch.Run(ctx, name, s.client, s.resource, selector, func(all []discoveryv1.EndpointSlice) {
		if members := FromSlices(all); first || !slices.EqualFunc(members, last, equal) {
			first = false
			last = members
			changed(slices.Clone(members))
		}
	})
	return nil
}

func equal(a, b Endpoint) bool {
	return a.Name == b.Name && a.Host == b.Host && a.OtherHost == b.OtherHost && a.Zone == b.Zone && a.Node == b.Node &&
		a.Ready == b.Ready && a.Serving == b.Serving && a.Terminating == b.Terminating && maps.Equal(a.Ports, b.Ports)
}
