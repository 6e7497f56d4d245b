package pool

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/internal/policy"
)

// gateways returns the Gateways that belong to the pool, for the next document. Until the first plan the published ones stay.
func (s *poolScope) gateways() (names []string) {
	switch published := s.memory.document(); {
	case len(s.pool.Spec.Gateways) == 0 || s.facts.gateways == nil && published == nil:
		return nil
	case s.facts.gateways == nil:
		return published.Gateways
	}
	for _, g := range s.facts.gateways.Gateways {
		if g.Accepted.Reason != v1alpha1.ReasonGatewayNotInPool {
			names = append(names, g.Name.String())
		}
	}
	return names
}

// routes returns the routes for the next document. While they cannot be read, such as just after a start of the
// manager, the published ones stay. Otherwise their policies would stop applying.
func (s *poolScope) routes() []policy.Route {
	plan := s.facts.gateways
	published := s.memory.document()
	switch {
	case len(s.pool.Spec.Gateways) == 0:
		return nil
	case plan != nil && !plan.Incomplete:
		return plan.Routes
	case published != nil:
		return published.Routes
	}
	return nil
}

// setGateways sets status.gateways and the conditions about Gateways. They stay until there is a plan for this
// generation.
func (f *poolFacts) setGateways(pool *v1alpha1.EnforcerPool, status *v1alpha1.EnforcerPoolStatus, now time.Time) {
	switch plan := f.gateways; {
	case plan == nil:
	case plan.Leftover.Reason == "":
		meta.RemoveStatusCondition(&status.Conditions, v1alpha1.ConditionGatewaysDisconnected)
	default:
		kube.SetConditions(&status.Conditions, pool.Generation, now, plan.Leftover.Condition(v1alpha1.ConditionGatewaysDisconnected, ""))
	}
	if len(pool.Spec.Gateways) == 0 {
		status.Gateways = nil
		meta.RemoveStatusCondition(&status.Conditions, v1alpha1.ConditionGatewaysProgrammed)
		return
	}
	if f.gateways == nil || f.gateways.Generation != pool.Generation {
		return
	}
	before := status.Gateways
	status.Gateways = nil
	var first attach.Problem
	for _, g := range f.gateways.Gateways {
		entry := v1alpha1.GatewayStatus{Namespace: g.Name.Namespace, Name: g.Name.Name}
		if i := slices.IndexFunc(before, func(b v1alpha1.GatewayStatus) bool { return b.Namespace == entry.Namespace && b.Name == entry.Name }); i >= 0 {
			entry = before[i]
		}
		kube.SetConditions(&entry.Conditions, pool.Generation, now,
			g.Accepted.Condition(v1alpha1.ConditionAccepted, "the pool serves this Gateway"),
			kube.ProgrammedAfter(g.Accepted, g.Programmed).Condition(v1alpha1.ConditionProgrammed, g.Hook))
		status.Gateways = append(status.Gateways, entry)
		first = cmp.Or(first, g.Accepted, g.Programmed)
	}
	all := first.Condition(v1alpha1.ConditionProgrammed, fmt.Sprintf("%[1]d of %[1]d Gateways are programmed", len(status.Gateways)))
	all.Type = v1alpha1.ConditionGatewaysProgrammed
	kube.SetConditions(&status.Conditions, pool.Generation, now, all)
}
