package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// A few quick requests look like a high demand, for which a node would get all that is left.
func TestAQuickClientGetsAllOfASmallExactQuota(t *testing.T) {
	for _, quota := range []int{3, 5, 8, 16} {
		for _, inARow := range []int{1, 2, 4} {
			p := newPool(t, 1, 3, sim.Link{Min: 100_000, Max: 400_000}, compile(t, yearly("quota", int64(quota), "Exact")))
			for i := range p.nodes {
				p.seePeersAs(i, gossip.Alive)
			}
			p.Run(4 * limit.Second)
			for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
				admitted := 0
				for i := range quota {
					p.askAndWait(i/inARow%3, client(key), func(ans *request.Answer, _ limit.Span) {
						if ans.Outcome == request.Admitted {
							admitted++
						}
					})
					p.Run(2 * limit.Millisecond)
				}
				p.Run(100 * limit.Millisecond)
				if admitted != quota {
					t.Errorf("with %d requests in a row at each node, client %s gets %d of %d", inARow, key, admitted, quota)
				}
			}
		}
	}
}
