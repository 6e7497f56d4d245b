package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// setZones gives each node a view with the zones of all nodes. There are three zones.
func (p *pool) setZones() {
	zone := func(i int) string { return fmt.Sprint("zone-", i%3) }
	for i, e := range p.nodes {
		if e == nil {
			continue
		}
		v := gossip.View{Expected: len(p.nodes), Zone: zone(i)}
		for j, addr := range p.addrs {
			m := gossip.Member{Name: nameOf(j), Address: addr, State: gossip.Alive, Zone: zone(j)}
			if p.nodes[j] == nil {
				m.State = gossip.Unreachable
			}
			if j != i {
				v.Members = append(v.Members, m)
			}
		}
		e.Driver().SetView(p.Now(), v)
	}
}

// The backup of each counter is in another zone than the owner. So no counter is lost with a
// zone.
func TestCountersSurviveTheLossOfAZone(t *testing.T) {
	const clients, burst = 100, 10
	p := newPool(t, 1, 6, lan, withExactSharing(compile(t, perClient("client", burst, "1h", burst))))
	p.setZones()
	p.Run(limit.Second)
	admitted := 0
	all := func() int {
		admitted = 0
		for i := range clients * burst {
			p.askAndWait(1, client(fmt.Sprint(i%clients)), func(ans *request.Answer, _ limit.Span) {
				if ans.Outcome == request.Admitted {
					admitted++
				}
			})
		}
		p.Run(limit.Second)
		return admitted
	}
	if got := all(); got != clients*burst {
		t.Fatalf("%d requests were admitted, want all %d", got, clients*burst)
	}
	p.kill(0)
	p.kill(3)
	p.setZones()
	p.Run(2 * limit.Second)
	if got := all(); got > 0 {
		t.Errorf("after the loss of a zone %d requests of clients without tokens were admitted", got)
	}
}
