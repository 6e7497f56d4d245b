package poolcache

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

// The status changes with the stored counts, although all enforcers run the same document.
func TestAnObservationChangesWithTheStorage(t *testing.T) {
	before := &observe.Observation{Enforcers: []observe.Enforcer{{Name: "a"}}}
	now := &observe.Observation{Enforcers: []observe.Enforcer{{Name: "a", NotStored: "cannot store them"}}}
	if policies, pool := ChangedStatuses(before, now, map[types.NamespacedName]PolicyResult{fixture.Storefront: {}}); !pool || len(policies) > 0 {
		t.Errorf("pool %v, policies %v; want a new status of the pool only", pool, policies)
	}
}
