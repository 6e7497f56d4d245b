package lifecycle

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// With an empty first view, an enforcer would think that it is the whole pool. It would then
// grant limits that its peers have used up.
func TestTheFirstViewKnowsThePeers(t *testing.T) {
	var seen []membership.View
	v := ViewGate{Forward: func(v membership.View) { seen = append(seen, v) }}
	v.Changed(membership.View{Expected: 1}) // the enforcer itself
	v.Release([]discovery.Endpoint{{Serving: true}})
	if len(seen) > 0 {
		t.Fatalf("the enforcer saw %+v before discovery had listed its peer", seen)
	}
	v.Changed(membership.View{Expected: 2, Listed: true})
	if len(seen) != 1 || seen[0].Expected != 2 {
		t.Errorf("the enforcer saw %+v, want a pool of 2", seen)
	}
}

func TestAnEnforcerWithoutPeersIsTheWholePool(t *testing.T) {
	passed := 0
	v := ViewGate{Forward: func(membership.View) { passed++ }}
	v.Changed(membership.View{Expected: 1})
	v.Release(nil)
	if passed != 1 {
		t.Errorf("%d views passed, want 1", passed)
	}
}
