package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Probes should find a relay in about half a second.
func TestABrokenLinkIsBypassedWithinASecond(t *testing.T) {
	exact := perClient("exact", 1000, "24h", 1000)
	exact.Sharing = "Exact"
	exact.OnUnreachable = "Deny"
	for _, l := range []policy.Limit{exact, longExports()} {
		for _, both := range []int{1, 2} {
			p := newRevisedPool(t, 3, l)
			p.Break(p.addrs[0], p.addrs[1])
			p.Break(p.addrs[1], p.addrs[0])
			began, last := p.Now(), p.Now()
			for i := 0; p.Now().Sub(began) < 6*limit.Second; i++ {
				if p.countAnswers(i%both, fmt.Sprint("c", i), 1).Unavailable > 0 {
					last = p.Now()
				}
			}
			if d := last.Sub(began); d > limit.Second {
				t.Errorf("%s, requests at %d ends of the link: unavailable until %v after the break", l.Name, both, d.Duration())
			}
		}
	}
}
