package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

func TestAPullDoesNotBackOffWhilePagesArrive(t *testing.T) {
	p := newTracedPool(t, 1, 2, nil)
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
