package call

import (
	"errors"
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sim"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// simulatedPool is five engines with one quota of 1,000 tokens, in virtual time.
type simulatedPool struct {
	*sim.World
	t     *testing.T
	nodes []*engine.Engine
}

func newSimulatedPool(t *testing.T, sharing string) *simulatedPool {
	p := &simulatedPool{World: sim.New(1, limit.Instant(1_798_761_600*limit.Second)), t: t}
	p.Link = func(string, string) sim.Link { return sim.Link{Min: 100_000, Max: limit.Millisecond} }
	quota := perYear(1000)
	quota.Sharing = sharing
	snapshot := compile(t, quota)
	for i := range 5 {
		e, err := engine.New(engine.Options{Node: limit.NodeID(fmt.Sprint(i)), Seed: match.Seed{byte(i)}, Born: p.Now(), MaxKeys: 1000})
		if err != nil {
			t.Fatal(err)
		}
		p.nodes = append(p.nodes, e)
		out := p.Outbox(fmt.Sprint(i))
		p.Attach(fmt.Sprint(i), func(from string, frame []byte) {
			_ = e.Receive(p.Now(), from, frame, out) // a frame may come from a node with another view
			e.Flush(p.Now(), out)
		})
		var tick func()
		tick = func() {
			e.Tick(p.Now(), out)
			p.At(p.Now().Add(5*limit.Millisecond), tick)
		}
		e.SetPolicy(p.Now(), snapshot)
		p.At(p.Now(), tick)
	}
	p.announce(gossip.Revision, 4*limit.Second)
	return p
}

// announce makes the nodes see each other with a revision, and lets some time pass.
func (p *simulatedPool) announce(revision uint8, wait limit.Span) {
	for i, e := range p.nodes {
		v := gossip.View{Expected: len(p.nodes)}
		for j := range p.nodes {
			if name := fmt.Sprint(j); j != i {
				v.Members = append(v.Members, gossip.Member{Name: limit.NodeID(name), Address: name, State: gossip.Alive, Revision: revision})
			}
		}
		e.SetView(p.Now(), v)
	}
	p.Run(wait)
}

type polling struct{}

func (polling) Wake() {}

func (p *simulatedPool) run(op Operation) error {
	for {
		if pending, err := op.Step(p.Now(), polling{}); !pending {
			return err
		}
		p.Run(limit.Millisecond)
	}
}

func (p *simulatedPool) reserve(estimate limit.Amount, timeout limit.Span) Holds {
	r := &Reserve{Reservation: engine.Reservation{Hold: hold.ID{Hi: p.Rand().Uint64(), Lo: p.Rand().Uint64()}, Timeout: timeout}}
	r.Engine, r.Request, r.Answer = p.nodes[0], &request.Request{Domain: "web", Cost: estimate, HTTP: &request.HTTP{}}, new(request.Answer)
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
		if _ = p.run(c); c.Answer.Outcome != request.Admitted {
			break
		}
		p.Run(50 * limit.Millisecond)
	}
	return tokens
}

// A client has used 300 tokens, and reserved 200 for 20 s. Then a node of an earlier release joins.
func TestAHoldSurvivesARollback(t *testing.T) {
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
		"settled after the next upgrade, and rolled back again": {func(p *simulatedPool, h Holds) {
			p.announce(older, limit.Second)
			p.announce(gossip.Revision, 4*limit.Second)
			p.settleEverywhere(h, cost, nil)
			p.Run(limit.Second)
			p.announce(older, 20*limit.Second)
		}, 650},
	} {
		for _, sharing := range []string{"Gossip", "Exact"} {
			t.Run(name+", "+sharing, func(t *testing.T) {
				p := newSimulatedPool(t, sharing)
				p.settleEverywhere(p.reserve(100, limit.Minute), 300, nil)
				tc.events(p, p.reserve(200, 20*limit.Second))
				if left := p.left(); left != tc.left {
					t.Errorf("%d tokens are left, want %d", left, tc.left)
				}
			})
		}
	}
}
