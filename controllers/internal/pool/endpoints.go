package pool

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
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

// describe returns the state of each policy whose generation is published. Before is the result of the last call.
func (f followers) describe(counts endpointCounts, published *publication, before map[types.NamespacedName]poolcache.Following) map[types.NamespacedName]poolcache.Following {
	all := map[types.NamespacedName]poolcache.Following{}
	for i := 0; published != nil && i < len(f.policies); i++ {
		p := f.policies[i]
		name := client.ObjectKeyFromObject(p)
		next := poolcache.Following{Version: published.versions[name], Limits: map[string]v1alpha1.EndpointsStatus{}}
		if !next.Version.SameAs(observe.PolicyVersion{UID: p.UID, Generation: p.Generation}) {
			continue
		}
		inForce := published.policy(name)
		for j := range p.Spec.Limits {
			if service, ok := serviceOf(p, &p.Spec.Limits[j]); ok {
				describeLimit(&next, p.Spec.Limits[j].Name, inForce.Limits[j].InFlight.Requests, service, counts)
			}
		}
		next.Earlier = earlierDigests(before[name], next)
		all[name] = next
	}
	return all
}

// describeLimit adds a limit with its slots in force to f.
func describeLimit(f *poolcache.Following, limit string, slots int64, service types.NamespacedName, counts endpointCounts) {
	status := v1alpha1.EndpointsStatus{Slots: slots}
	switch {
	case counts.exists[service]:
		status.Ready = new(int32(counts.ready[service]))
	case counts.ready == nil:
		f.Problems = append(f.Problems, attach.Problem{Reason: counts.problem.Reason, Message: "the slots of perEndpointOf do not follow the endpoints, because " + counts.problem.Message})
	default:
		f.Problems = append(f.Problems, attach.Problem{Reason: v1alpha1.ReasonServiceNotFound, Message: fmt.Sprintf(
			"Service %s does not exist or has no EndpointSlice, so its limits have the slots of one endpoint: create it, or correct inFlight.perEndpointOf", service)})
	}
	f.Limits[limit] = status
}

// earlierDigests returns the earlier digests of the state that comes after f.
func earlierDigests(f, next poolcache.Following) []report.Digest {
	if f.Version == next.Version {
		return f.Earlier
	}
	for name, l := range next.Limits {
		if f.Version.SameAs(next.Version) && f.Limits[name].Slots != l.Slots {
			return append(slices.Clone(f.Earlier[max(0, len(f.Earlier)+1-maxResizes):]), f.Version.Digest)
		}
	}
	return nil // the spec or the defaults of the pool have changed
}
