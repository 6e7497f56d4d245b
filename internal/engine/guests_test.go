package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// withGuests returns an engine of a pool of three that runs leases, records and holds. Join gives it a view with some guests.
func withGuests(t testing.TB) (e *engine.Engine, join func(guests int)) {
	slots := policy.Limit{Name: "slots", InFlight: &policy.InFlight{Requests: 5, Timeout: "1m"}}
	p := newPool(t, 1, 3, lan, compile(t, yearly("quota", 10, "Exact"), slots))
	p.Run(4 * limit.Second)
	return p.nodes[0], func(guests int) {
		v := p.view(0)
		for i := range guests {
			name := fmt.Sprint("envoy-", i)
			v.Members = append(v.Members, gossip.Member{Name: limit.NodeID(name), Address: name, State: gossip.Alive, Guest: true})
		}
		p.nodes[0].Driver().SetView(p.Now(), v)
	}
}

// A new table takes milliseconds, during which an owner answers no request.
func TestAGuestThatJoinsNeedsNoNewTableOfOwners(t *testing.T) {
	e, join := withGuests(t)
	before := e.Members()
	join(1)
	if after := e.Members(); len(after.Peers) != len(before.Peers)+1 || after.Table != before.Table {
		t.Errorf("%d peers and the table %p, want %d and %p", len(after.Peers), after.Table, len(before.Peers)+1, before.Table)
	}
}

func BenchmarkAGuestJoinsOrLeaves(b *testing.B) {
	_, join := withGuests(b)
	for i := 0; b.Loop(); i++ {
		join(1 + i%2)
	}
}
