package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// Each node admits tokens in proportion to its demand. That includes the owner, although it can
// decide without asking.
func TestTheOwnerAdmitsOnlyItsShare(t *testing.T) {
	for name, params := range map[string]struct {
		requests, burst limit.Amount
		last            limit.Span
	}{
		"a burst of a second":   {1000, 1000, 5 * sec},
		"a burst of 100 ms":     {1000, 100, 5 * sec},
		"a burst of 20 ms":      {1000, 20, 5 * sec},
		"a few tokens a second": {20, 20, 60 * sec},
	} {
		for _, over := range []float64{2, 10} {
			p := newPool(t, 1, 5, bucket(params.requests, sec, params.burst))
			skewed := func(i int) *member { return p.nodes[[]int{0, 0, 0, 0, 1, 1, 1, 2, 2, 3, 3, 4}[i%12]] }
			p.load(float64(params.requests)*over, oneKey, skewed)
			p.world.Run(2 * sec) // the burst is used up
			since := p.world.Now()
			p.world.Run(params.last)
			all := float64(p.between(since, p.world.Now(), anyAdmission))
			for i, part := range []float64{4. / 12, 3. / 12, 2. / 12, 2. / 12, 1. / 12} {
				got := float64(p.between(since, p.world.Now(), func(a admission) bool { return a.node == p.nodes[i].number })) / all
				if got < part/2 || got > 1.75*part { // without throttle, the owner admits 2 to 3 times its part
					t.Errorf("%s, %gx: node %d (owner: %t) admits %.3f of all tokens, and has %.3f of the demand", name, over, i, p.owner(7) == p.nodes[i], got, part)
				}
			}
		}
	}
}

// A denied client should retry soon while other nodes hold tokens: they may return them long
// before the limit is refilled.
func TestADeniedClientRetriesWhenLeasedTokensMayReturn(t *testing.T) {
	p := newPool(t, 1, 2, bucket(40, 24*limit.Hour, 40))
	owner := p.owner(7)
	other := p.nodes[0]
	if other == owner {
		other = p.nodes[1]
	}
	ask := func() lease.Charge {
		c := lease.Charge{ID: id(7), Params: &p.params, Cost: 1}
		owner.node.Take(p.world.Now(), &c, nil)
		return c
	}
	stop := p.load(100, oneKey, func(int) *member { return other })
	for began := p.world.Now(); owner.node.Leased(p.world.Now(), id(7).Key) < 5; p.world.Run(ms) {
		if p.world.Now().Sub(began) > limit.Second {
			t.Fatal("the other node gets no lease")
		}
	}
	stop()
	for range 2 {
		c := ask()
		for c.Outcome == lease.Admitted {
			c = ask()
		}
		leased := owner.node.Leased(p.world.Now(), id(7).Key)
		if soon := c.Reading.RetryAfter <= lease.Term; soon != (leased > 0) {
			t.Errorf("with %d leased tokens a denied request should retry after %v", leased, c.Reading.RetryAfter.Duration())
		}
		p.world.Run(2 * lease.Term)
	}
}
