package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// sleeper is a request that never asks again, because another limit has denied it.
type sleeper struct{}

func (sleeper) Wake() {}

func TestAForgoneLastTokenReturnsAtOnce(t *testing.T) {
	for name, delay := range map[string]limit.Span{"before the Grant": 0, "after the Grant": 4 * ms} {
		p := newTrio(t, quota(1))
		c := lease.Charge{ID: id(p.key), Params: &p.params, Cost: 1}
		p.third.node.Take(p.third.sim.Now(), &c, sleeper{})
		p.world.Run(delay)
		p.third.node.Forgo(&c)
		p.world.Run(10 * ms)
		p.expectLedger("forgone "+name, p.owner, 1, 0)
	}
}
