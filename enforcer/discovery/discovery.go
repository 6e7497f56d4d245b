// Package discovery lists the enforcers of a pool: from the EndpointSlices of its Service, from
// DNS, or from a static list. Enforcers find their peers with it, and the manager finds the
// enforcers. So both see the same pods.
package discovery

import (
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/sluice-dev/sluice/enforcer/internal/discovery"
)

type (
	// Endpoint is one enforcer of a pool.
	Endpoint = discovery.Endpoint

	// Source reports the members of a pool, and their changes.
	Source interface{ discovery.Source }

	// Resolver looks up names in DNS, like *net.Resolver.
	Resolver interface{ discovery.Resolver }
)

// EndpointSlices returns a Source that watches the EndpointSlices of a Service, see [discovery.EndpointSlices].
func EndpointSlices(client kubernetes.Interface, namespace, service string) Source {
	return discovery.EndpointSlices(client, client.DiscoveryV1().EndpointSlices(namespace), service)
}

// FromSlices returns the members in the EndpointSlices of one Service, see [discovery.FromSlices].
func FromSlices(all []discoveryv1.EndpointSlice) []Endpoint { return discovery.FromSlices(all) }

// IsReady reports whether an endpoint works and is not about to stop, see [discovery.IsReady].
func IsReady(c discoveryv1.EndpointConditions) bool { return discovery.IsReady(c) }

// DNS returns a Source that looks up a name in DNS. [discovery.DNS] has the forms of the target.
func DNS(port, target string, resolver Resolver, failed func(error)) (Source, error) {
	return discovery.DNS(port, target, resolver, failed)
}

// Static returns a Source whose members never change, see [discovery.Static].
func Static(port string, addrs []string) (Source, error) { return discovery.Static(port, addrs) }

// ParseStatic returns the members of a static list, ordered by name.
func ParseStatic(port string, addrs []string) ([]Endpoint, error) {
	return discovery.ParseStatic(port, addrs)
}
