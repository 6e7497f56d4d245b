package pool

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// mayHaveDatabase reports whether a pool has a database, or whether that is unknown. With spec.serviceName, only
// the enforcers know it.
func (f *poolFacts) mayHaveDatabase(pool *v1alpha1.EnforcerPool) bool {
	if pool.BuiltByOperator() {
		return pool.Postgres() != nil
	}
	answers := func(e observe.Enforcer) bool { return e.Problem == "" }
	return slices.ContainsFunc(f.Enforcers, usesDatabase) || !slices.ContainsFunc(f.Enforcers, answers)
}

// pointToThePool replaces the advice for policies with Global limits, in a pool that has a database but counts apart.
// An outage changes no advice, because that would write the status of many policies.
func pointToThePool(outcomes map[types.NamespacedName]assemble.Outcome, pool string) {
	for name, outcome := range outcomes {
		if outcome.Apart != "" {
			outcome.Apart = fmt.Sprintf("EnforcerPool %s counts apart from other pools, so limits with scope Global count only its requests: "+
				"see its condition %s", pool, v1alpha1.ConditionGlobalLimitsShared)
			outcomes[name] = outcome
		}
	}
}
