package call

import (
	"errors"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func (p *simulatedPool) reserve(estimate limit.Amount, timeout limit.Span) Holds {
	r := &Reserve{Reservation: engine.Reservation{Hold: hold.ID{Hi: p.Rand().Uint64(), Lo: p.Rand().Uint64()}, Timeout: timeout}}
	r.Engine = p.nodes[0]
	r.Request = &request.Request{Domain: "web", Cost: estimate, HTTP: &request.HTTP{}}
	r.Answer = new(request.Answer)
	if err := p.run(r); err != nil || len(r.Holds().tickets) != 1 {
		p.t.Fatalf("the reservation has %d tickets (%v)", len(r.Holds().tickets), err)
	}
	p.Run(limit.Second)
	return r.Holds()
}

// settleEverywhere repeats a settlement at each node.
func (p *simulatedPool) settleEverywhere(holds Holds, cost limit.Amount, want error) {
	p.t.Helper()
	for i, e := range p.nodes {
		if err := p.run(NewSettle(e, holds, cost, p.Rand().Uint64())); !errors.Is(err, want) {
			p.t.Errorf("the settlement at node %d: %v, want %v", i, err, want)
		}
	}
}

// left uses the quota up, and returns how much that was.
func (p *simulatedPool) left() (tokens limit.Amount) {
	p.Run(3 * limit.Second)
	for ; tokens <= 1000; tokens += 10 {
		c := &Check{Engine: p.nodes[0], Request: &request.Request{Domain: "web", Cost: 10, HTTP: &request.HTTP{}}, Answer: new(request.Answer)}
		_ = p.run(c)
		if c.Answer.Outcome != request.Admitted {
			break
		}
		p.Run(50 * limit.Millisecond)
	}
	return tokens
}

// A client has used 300 tokens, and reserved 200 for 20 s. Then a node of an earlier release joins.
func TestAHoldSurvivesARollback(t *testing.T) {
	suite.Only(t, suite.Long)
	const older, cost = 1, 50
	for name, tc := range map[string]struct {
		events func(*simulatedPool, Holds)
		left   limit.Amount
	}{
		"settled afterwards": {func(p *simulatedPool, h Holds) {
			p.announce(older, limit.Second)
			p.settleEverywhere(h, cost, nil)
		}, 650},
		"settled before, and repeated": {func(p *simulatedPool, h Holds) {
			_ = p.run(NewSettle(p.nodes[1], h, cost, 1))
			p.Run(limit.Second)
			p.announce(older, limit.Second)
			p.settleEverywhere(h, cost, ErrNoAnswer) // the hold might still be on its way
			p.Run(3 * limit.Second)
			p.settleEverywhere(h, cost, nil)
		}, 650},
		"expired": {func(p *simulatedPool, h Holds) {
			p.announce(older, 21*limit.Second)
			p.settleEverywhere(h, cost, ErrHoldExpired)
		}, 700},
		"renewed": {func(p *simulatedPool, h Holds) {
			p.announce(older, limit.Second)
			_ = p.run(NewRenew(p.nodes[2], h, limit.Minute, 1))
			p.Run(30 * limit.Second)
			p.settleEverywhere(h, cost, nil)
		}, 650},
		"settled at a node that has started after the next upgrade": {func(p *simulatedPool, h Holds) {
			p.announce(older, limit.Second)
			p.announce(gossip.NewestRevision(), 4*limit.Second)
			p.add(p.nodes[0].Snapshot())
			p.announce(gossip.NewestRevision(), 4*limit.Second)
			for range 2 {
				if err := p.run(NewSettle(p.nodes[5], h, cost, p.Rand().Uint64())); err != nil {
					p.t.Error(err)
				}
				p.Run(2 * limit.Minute)
			}
		}, 650},
		"settled after the next upgrade, and rolled back again": {func(p *simulatedPool, h Holds) {
			p.announce(older, limit.Second)
			p.announce(gossip.NewestRevision(), 4*limit.Second)
			p.settleEverywhere(h, cost, nil)
			p.Run(limit.Second)
			p.announce(older, 20*limit.Second)
		}, 650},
	} {
		for _, sharing := range []string{"Gossip", "Exact"} {
			t.Run(name+", "+sharing, func(t *testing.T) {
				quota := perYear(1000)
				quota.Sharing = sharing
				p := newSimulatedPool(t, 5, compile(t, quota))
				p.settleEverywhere(p.reserve(100, limit.Minute), 300, nil)
				tc.events(p, p.reserve(200, 20*limit.Second))
				if left := p.left(); left != tc.left {
					t.Errorf("%d tokens are left, want %d", left, tc.left)
				}
			})
		}
	}
}
