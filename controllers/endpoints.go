package controllers

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// maxResizes is by how many changes of endpoints an enforcer may lag before a policy is no longer Programmed. The
// condition Ready of the pool reports a lag earlier.
const maxResizes = 64

// followers has the policies of a pool with inFlight.perEndpointOf, and the Services that they name.
type followers struct {
	policies []*v1alpha1.RateLimitPolicy
	services map[types.NamespacedName]bool
}

// serviceOf returns the Service whose endpoints a limit follows, if there is one.
func serviceOf(p *v1alpha1.RateLimitPolicy, l *v1alpha1.Limit) (_ types.NamespacedName, ok bool) {
	if l.InFlight == nil || l.InFlight.PerEndpointOf == nil {
		return types.NamespacedName{}, false
	}
	return types.NamespacedName{Namespace: p.Namespace, Name: l.InFlight.PerEndpointOf.Service}, true
}

func followersOf(policies []v1alpha1.RateLimitPolicy) followers {
	f := followers{services: map[types.NamespacedName]bool{}}
	for i := range policies {
		p := &policies[i]
		follows := false
		for j := range p.Spec.Limits {
			if service, ok := serviceOf(p, &p.Spec.Limits[j]); ok {
				f.services[service] = true
				follows = true
			}
		}
		if follows {
			f.policies = append(f.policies, p)
		}
	}
	return f
}

// waiting returns the policies that keep their version and their status until the first count. Otherwise each start
// of the manager could cut their slots to those of one endpoint.
func (f followers) waiting(counts endpointCounts) (names []types.NamespacedName) {
	for i := 0; counts.pending && i < len(f.policies); i++ {
		names = append(names, client.ObjectKeyFromObject(f.policies[i]))
	}
	return names
}

// following describes how the published version of a policy follows endpoints. It is immutable.
type following struct {
	version  policyVersion
	limits   map[string]v1alpha1.EndpointsStatus // by name
	problems []attach.Problem

	// earlier has the digests that this version had with other numbers of slots, the newest last.
	earlier []report.Digest
}

// describe returns the state of each policy whose generation is published. Before is the result of the last call.
func (f followers) describe(counts endpointCounts, published *publication, before map[types.NamespacedName]following) map[types.NamespacedName]following {
	all := map[types.NamespacedName]following{}
	for i := 0; published != nil && i < len(f.policies); i++ {
		p := f.policies[i]
		name := client.ObjectKeyFromObject(p)
		next := following{version: published.versions[name], limits: map[string]v1alpha1.EndpointsStatus{}}
		if !next.version.sameAs(policyVersion{uid: p.UID, generation: p.Generation}) {
			continue
		}
		inForce := published.policy(name)
		for j := range p.Spec.Limits {
			if service, ok := serviceOf(p, &p.Spec.Limits[j]); ok {
				next.add(p.Spec.Limits[j].Name, inForce.Limits[j].InFlight.Requests, service, counts)
			}
		}
		next.earlier = before[name].digestsFor(next)
		all[name] = next
	}
	return all
}

// add describes a limit with its slots in force.
func (f *following) add(limit string, slots int64, service types.NamespacedName, counts endpointCounts) {
	status := v1alpha1.EndpointsStatus{Slots: slots}
	switch {
	case counts.exists[service]:
		status.Ready = new(int32(counts.ready[service]))
	case counts.ready == nil:
		f.problems = append(f.problems, attach.Problem{Reason: counts.problem.Reason, Message: "the slots of perEndpointOf do not follow the endpoints, because " + counts.problem.Message})
	default:
		f.problems = append(f.problems, attach.Problem{Reason: v1alpha1.ReasonServiceNotFound, Message: fmt.Sprintf(
			"Service %s does not exist or has no EndpointSlice, so its limits have the slots of one endpoint: create it, or correct inFlight.perEndpointOf", service)})
	}
	f.limits[limit] = status
}

// digestsFor returns the value of earlier for the state that comes after f.
func (f following) digestsFor(next following) []report.Digest {
	if f.version == next.version {
		return f.earlier
	}
	for name, l := range next.limits {
		if f.version.sameAs(next.version) && f.limits[name].Slots != l.Slots {
			return append(slices.Clone(f.earlier[max(0, len(f.earlier)+1-maxResizes):]), f.version.digest)
		}
	}
	return nil // the spec or the defaults of the pool have changed
}

// withEndpoints returns the status of a limit with its current endpoints.
func (f *policyFacts) withEndpoints(status v1alpha1.LimitStatus) v1alpha1.LimitStatus {
	status.Endpoints = nil
	if e, ok := f.following.limits[status.Name]; ok {
		status.Endpoints = &e
	}
	return status
}
