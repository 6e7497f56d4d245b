package assemble

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/internal/policy"
)

// maxSlots bounds the slots of all endpoints together. It is the maximum of inFlight.requests in the CRD.
const maxSlots = 1_000_000

// frozenSlots follows the generation that stays in force. The document has only its products, not its Services.
const frozenSlots = ", and its slots do not follow any endpoints"

func followsEndpoints(l policy.Limit) bool {
	return l.InFlight != nil && l.InFlight.PerEndpointOf != ""
}

// measure checks the new version of a policy, and returns it with the slots of its endpoints. Last may be nil.
func (in *Input) measure(next, last *policy.Policy) (*measured, error) {
	first := slices.IndexFunc(next.Limits, followsEndpoints)
	if first < 0 {
		return in.Cache.measure(next)
	}
	if in.Standalone {
		return nil, &policy.Error{Policy: next.String(), Field: fmt.Sprintf("spec.limits[%d].inFlight.perEndpointOf", first), Message: fmt.Sprintf(
			"an enforcer that reads files cannot count the endpoints of Service %s: remove perEndpointOf, and set inFlight.requests to the total",
			next.Limits[first].InFlight.PerEndpointOf)}
	}
	// The check is of the largest capacity, so that no number of endpoints can get a policy rejected.
	largest, err := in.Cache.measure(resized(next, func(_ int, l *policy.Limit) { multiply(l, maxSlots) }))
	if err != nil {
		return nil, err
	}
	return &measured{resized(next, func(i int, l *policy.Limit) {
		multiply(l, max(1, in.endpoints(next, last, i))) // a limit needs at least one slot
		fitMinimums(l)
	}), largest.size}, nil
}

// endpoints returns the number of endpoints for the limit with an index. If it is unknown, the number in force stays.
func (in *Input) endpoints(next, last *policy.Policy, index int) int64 {
	each := next.Limits[index].InFlight
	if n, known := in.Endpoints[types.NamespacedName{Namespace: next.Namespace, Name: each.PerEndpointOf}]; known {
		return int64(n)
	}
	if last == nil || last.UID == "" || last.UID != next.UID || last.Generation != next.Generation {
		return 0
	}
	return last.Limits[index].InFlight.Requests / each.Requests
}

// resized returns a copy of a policy after a change of each limit that follows endpoints.
func resized(p *policy.Policy, change func(index int, l *policy.Limit)) *policy.Policy {
	out := *p
	out.Limits = slices.Clone(p.Limits)
	for i := range out.Limits {
		if l := &out.Limits[i]; followsEndpoints(*l) {
			l.InFlight = new(*l.InFlight)
			l.Overrides = slices.Clone(l.Overrides)
			change(i, l)
		}
	}
	return &out
}

// multiply turns the slots of one endpoint into those of all, also in overrides.
func multiply(l *policy.Limit, endpoints int64) {
	l.InFlight.Requests = min(l.InFlight.Requests*endpoints, maxSlots)
	for i := range l.Overrides {
		if o := &l.Overrides[i]; o.InFlight != nil {
			o.InFlight = &policy.InFlightOverride{Requests: min(o.InFlight.Requests*endpoints, maxSlots)}
		}
	}
}

// fitMinimums lowers all minimums by the same factor if they exceed the slots together.
func fitMinimums(l *policy.Limit) {
	var sum int64
	for _, o := range l.Overrides {
		sum += o.Minimum
	}
	for i := 0; sum > l.InFlight.Requests && i < len(l.Overrides); i++ {
		if o := &l.Overrides[i]; o.Minimum > 0 {
			o.Minimum = o.Minimum * l.InFlight.Requests / sum
			o.Reserved = o.Reserved && o.Minimum > 0
			o.Weight = max(1, o.Weight) // an override with nothing left would be invalid
		}
	}
}
