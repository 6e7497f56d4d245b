package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

func TestTheDemandOfBusyClientsEnds(t *testing.T) {
	p := newRevisedPool(t, 1, 3, nil)
	for range 50 {
		for k := range uint64(20) {
			for i := range p.nodes {
				p.request(i, key(k), daily, 10)
			}
		}
		p.Run(20 * limit.Millisecond)
	}
	ended, last := p.Now(), p.Now()
	p.Run(40 * limit.Second)
	for _, f := range p.takeTrace() {
		if f.kind != helloKind {
			last = f.at
		}
	}
	if d := last.Sub(ended); d > 6*limit.Second { // the demand ends after 2 s, and precise reports 3 s later
		t.Errorf("frames with counts until %v after the last request", d.Duration())
	}
}

func TestAPullDoesNotBackOffWhilePagesArrive(t *testing.T) {
	p := newRevisedPool(t, 1, 2, nil)
	p.crash(1)
	p.updateViews()
	for k := range uint64(9900) {
		p.charge(0, key(k), 400)
	}
	p.Link = func(string, string) sim.Link { return sim.Link{Loss: .2, Max: limit.Millisecond} }
	p.boot(1, p.Now())
	p.updateViews()
	p.join()
	if p.nodes[1].Stats().Incomplete {
		t.Error("the node gave up waiting for 9,900 counters")
	}
}
