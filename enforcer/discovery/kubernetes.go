package discovery

import (
	"context"
	"maps"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"

	"github.com/sluice-dev/sluice/enforcer/internal/process/kubewatch"
)

// EndpointSlices returns a Source that watches the EndpointSlices of a Service. While the API
// server is unreachable, the members stay the same. The watch continues within seconds after it
// is back. A Service that does not exist has no members.
func EndpointSlices(client kubernetes.Interface, namespace, service string) Source {
	return &endpointSlices{client: client, namespace: namespace, service: service}
}

type endpointSlices struct {
	client             kubernetes.Interface
	namespace, service string
}

// Watch implements Source.
func (s *endpointSlices) Watch(ctx context.Context, changed func([]Endpoint)) error {
	var last []Endpoint
	first := true
	selector := labels.Set{discoveryv1.LabelServiceName: s.service}.String()
	name := "endpointslices of " + s.namespace + "/" + s.service
	resource := s.client.DiscoveryV1().EndpointSlices(s.namespace)
	kubewatch.Run(ctx, name, s.client, resource, selector, func(all []discoveryv1.EndpointSlice) {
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
		a.Ready == b.Ready && a.Serving == b.Serving && maps.Equal(a.Ports, b.Ports)
}
