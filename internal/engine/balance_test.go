package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

func TestEachNodeFetchesTheSlotsOfABalance(t *testing.T) {
	p := newRevisedPool(t, 3, longExports())
	p.countAnswers(0, "a", 3)
	for i, e := range p.nodes {
		account := accountOf(e, "exports")
		e.FetchSlots(p.Now(), account, idleWaiter{})
		p.Run(10 * limit.Millisecond)
		result := e.FetchSlots(p.Now(), account, nil)
		if b := e.Balance(p.Now(), account); result != hold.Done || b.Used != 3 || b.Approximate {
			t.Errorf("node %d: result %v with %+v, want Done and exactly 3 used slots", i, result, b)
		}
	}
}
