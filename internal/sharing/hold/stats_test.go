package hold

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

func TestTheOwnedHoldsAreCountedThroughAllChanges(t *testing.T) {
	n := New(Options{Life: 1, MaxHolds: 1000})
	now := began
	random := rand.New(rand.NewPCG(1, 2))
	for step := range uint64(3000) {
		client := 1 + random.Uint64N(20)
		id := ID{Hi: client * 0x9e3779b97f4a7c15, Lo: 1 + random.Uint64N(3)}
		a := Ask{Op: Take, Hold: id, Number: 10 + step, Most: 3, Timeout: limit.Second, Parts: []Part{{Counter: estimate.ID{Key: limit.Key(id), Limit: client % 3}}}}
		if client > 10 {
			a.Op = Reserve
		}
		switch random.IntN(20) {
		case 0:
			n.SetView(now, viewOfTwo("a", "b", random.IntN(4) > 0 || step > 2900))
		case 1, 2, 3, 4:
			n.Do(now, Ask{Op: Settle, Hold: id, Number: a.Number, keepsEstimate: step%2 == 1}, nil)
		default:
			n.GrantAlone(now, a)
		}
		now = now.Add(10 * limit.Millisecond)
		n.Tick(now, &recorder{})
		got := n.owned
		n.recountOwned()
		if !maps.Equal(got.counters, n.owned.counters) || got.reservations != n.owned.reservations {
			t.Fatalf("step %d: the node owns %v, but a new count gives %v", step, got, n.owned)
		}
	}
	if len(n.owned.counters) == 0 || n.owned.reservations == 0 {
		t.Errorf("the node owns %v, want slots and reservations", n.owned)
	}
}
