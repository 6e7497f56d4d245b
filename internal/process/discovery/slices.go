package discovery

import (
	"cmp"
	"maps"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"
)

// FromSlices returns the members in the EndpointSlices of one Service, ordered by name. The
// order of the slices does not matter. Members without a usable address or port are left out.
//
// A pod can be in several slices: in a dual-stack Service, while a slice is being split, or if
// pods have different ports. It is then one member, with its IPv4 address if it has one. The
// ports, the zone and the node can come from any slice with that address. It is ready if it
// is ready in one of them.
func FromSlices(all []discoveryv1.EndpointSlice) []Endpoint {
	records := map[string][]record{}
	for i := range all {
		ports := namedPorts(all[i].Ports)
		if len(ports) == 0 {
			continue
		}
		for j := range all[i].Endpoints {
			if len(all[i].Endpoints[j].Addresses) == 0 {
				continue
			}
			r := newRecord(&all[i], &all[i].Endpoints[j], ports)
			records[r.Name] = append(records[r.Name], r)
		}
	}
	members := make([]Endpoint, 0, len(records))
	for _, ofOne := range records {
		members = append(members, merge(ofOne))
	}
	slices.SortFunc(members, byName)
	return members
}

// record is the entry of one member in one slice.
type record struct {
	Endpoint
	family int // rank of the address family; the lowest is preferred
	slice  string
}

// IsReady reports whether an endpoint works and is not about to stop. Its condition Ready is not enough, because
// publishNotReadyAddresses sets that for all pods of a Service.
func IsReady(c discoveryv1.EndpointConditions) bool {
	return ptr.Deref(c.Ready, true) && isServing(c) && !isTerminating(c)
}

// By the API's definition, a missing serving is true, and a missing terminating is false.
func isServing(c discoveryv1.EndpointConditions) bool     { return ptr.Deref(c.Serving, true) }
func isTerminating(c discoveryv1.EndpointConditions) bool { return ptr.Deref(c.Terminating, false) }

func newRecord(slice *discoveryv1.EndpointSlice, e *discoveryv1.Endpoint, ports map[string]int) record {
	// The addresses of one endpoint are interchangeable; the API says to use the first.
	host := e.Addresses[0]
	name := host
	if e.TargetRef != nil && e.TargetRef.Kind == "Pod" && e.TargetRef.Name != "" {
		name = e.TargetRef.Name
	}
	return record{
		Endpoint: Endpoint{
			Name:        name,
			Host:        host,
			Ports:       ports,
			Zone:        ptr.Deref(e.Zone, ""),
			Node:        ptr.Deref(e.NodeName, ""),
			Ready:       IsReady(e.Conditions),
			Serving:     isServing(e.Conditions),
			Terminating: isTerminating(e.Conditions),
		},
		family: familyRank(slice.AddressType),
		slice:  slice.Name,
	}
}

// merge returns the member that several records describe.
func merge(all []record) Endpoint {
	slices.SortFunc(all, func(a, b record) int {
		return cmp.Or(
			cmp.Compare(a.family, b.family),
			// Prefer a working pod: another pod of the same name may have replaced it.
			cmp.Compare(rank(b.Ready), rank(a.Ready)),
			cmp.Compare(rank(b.Serving), rank(a.Serving)),
			cmp.Compare(a.Host, b.Host),
			cmp.Compare(a.slice, b.slice),
		)
	})
	best := all[0].Endpoint
	best.Ports = maps.Clone(best.Ports)
	for _, r := range all[1:] {
		best.Ready = best.Ready || r.Ready
		best.Serving = best.Serving || r.Serving
		if best.OtherHost == "" && r.family == familyRank(discoveryv1.AddressTypeIPv6) && r.family != all[0].family {
			best.OtherHost = r.Host
		}
		if r.Host != best.Host {
			continue
		}
		best.Zone = cmp.Or(best.Zone, r.Zone)
		best.Node = cmp.Or(best.Node, r.Node)
		for name, port := range r.Ports {
			if _, known := best.Ports[name]; !known {
				best.Ports[name] = port
			}
		}
	}
	return best
}

func rank(b bool) int {
	if b {
		return 1
	}
	return 0
}

func familyRank(t discoveryv1.AddressType) int {
	switch t {
	case discoveryv1.AddressTypeIPv4:
		return 0
	case discoveryv1.AddressTypeIPv6:
		return 1
	default:
		return 2
	}
}

func namedPorts(ports []discoveryv1.EndpointPort) map[string]int {
	named := make(map[string]int, len(ports))
	for _, p := range ports {
		if p.Port == nil || *p.Port < 1 || *p.Port > 65535 {
			continue
		}
		name := ""
		if p.Name != nil {
			name = *p.Name
		}
		named[name] = int(*p.Port)
	}
	return named
}
