package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// One of three nodes loses its network, and notices this for one peer after the other. For a second
// it counts only one peer as unreachable, and so continues as a part of the majority. Then it is a
// minority partition, and admits a third of the limit. The two others continue with the whole limit.
func TestANodeLosesItsPeersOneByOne(t *testing.T) {
	for seed := range uint64(12) { // the clients have different owners
		p := newPool(t, seed, 3, lan, compile(t, perClient("client", 100, "1s", 100)))
		req := client(fmt.Sprint("client-", seed))
		even := []float64{1, 1, 1}
		lose := func(node int, gone func(at int, address string) bool) {
			v := p.view(node)
			for i := range v.Members {
				if gone(i, v.Members[i].Address) {
					v.Members[i].State = gossip.Unreachable
				}
			}
			p.nodes[node].Driver().SetView(p.Now(), v)
		}
		toLone := func(_ int, address string) bool { return address == p.addrs[0] }

		p.offer(req, 200, 4*limit.Second, even)
		p.Split([]string{p.addrs[0]})
		p.offer(req, 200, limit.Second, even)
		lose(0, func(at int, _ string) bool { return at == int(seed%2) })
		lose(1, toLone)
		lose(2, toLone)
		p.offer(req, 200, limit.Second, even)
		lose(0, func(int, string) bool { return true })
		p.offer(req, 200, limit.Second, even)
		for second := range 6 {
			if all, by := p.offer(req, 200, limit.Second, even); all < 120 || all > 145 {
				t.Errorf("seed %d: in second %d %d of 100 are admitted, %v by each; want about 133", seed, second, all, by)
			}
		}
	}
}
