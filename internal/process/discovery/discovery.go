// Package discovery lists the enforcers of a pool: from the EndpointSlices of its Service, from DNS, or from a static list.
// Enforcers find their peers with it, and the manager finds the enforcers. So both see the same pods.
package discovery

import (
	"context"
	"net"
	"strconv"
)

// Endpoint is one enforcer of a pool. A Source never changes an Endpoint after it has returned
// it.
type Endpoint struct {
	// Name is the name of the pod, or the address if there is no pod.
	Name string

	// Host is an IPv4 address, an IPv6 address without brackets, or a DNS name.
	Host string

	// OtherHost is the IPv6 address of a pod whose Host is its IPv4 address, or "".
	OtherHost string

	// Ports has the port numbers by the names of the Service's ports, such as "gossip" and
	// "admin". The key of a port without a name is "".
	Ports map[string]int

	// Zone is the zone of its node, or "" if it is unknown.
	Zone string

	// Node is the name of the Kubernetes node that runs the pod, or "" if it is unknown.
	Node string

	// Ready reports whether the endpoint works and is not about to stop. Send traffic to it.
	Ready bool

	// Serving reports whether the endpoint works, even if it is about to stop. Ready implies
	// Serving.
	Serving bool

	// Terminating reports whether its pod is being deleted. Only EndpointSlices tell that.
	Terminating bool
}

// Address returns the address host:port for the name of a port, with an IPv6 host in brackets.
// It returns false if the endpoint has no such port.
func (e Endpoint) Address(port string) (address string, ok bool) {
	number, ok := e.Ports[port]
	if !ok {
		return "", false
	}
	return net.JoinHostPort(e.Host, strconv.Itoa(number)), true
}

// Source reports the members of a pool, and their changes.
type Source interface {
	// Watch calls changed with all members when they are known, and again after every change.
	// The members are ordered by name, and changed may keep the slice. Calls never overlap.
	// During a long call, Watch skips intermediate changes.
	//
	// Watch returns nil when ctx ends, or an error if it cannot work at all. You may call it
	// more than once.
	Watch(ctx context.Context, changed func([]Endpoint)) error
}
