package call

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// openStage decides a request with a Stage at a node.
func (p *simulatedPool) openStage(node int, st engine.Stage) *Reserve {
	p.t.Helper()
	r := p.opening(node)
	r.Reservation.Stage = &st
	if err := p.run(r); err != nil || !r.granted {
		p.t.Fatalf("node %d answers %v, %+v (%v)", node, r.Answer.Outcome, r.Answer.Verdict, err)
	}
	return r
}

func TestOfFortyRequestsThatStateTheirMaximumThreePass(t *testing.T) {
	suite.Only(t, suite.Long)
	quota := daily(10_500, "usage.total")
	refilling := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 10_500, Per: "1m"}, Burst: 10_500, Cost: quota.Cost}
	for gap := range 60 { // between two arrivals, in milliseconds
		budget := []policy.Limit{quota, refilling}[gap%2]
		budget.Sharing = "Exact"
		p := newSimulatedPool(t, 3, compile(t, budget))
		admitted := 0
		waiting := make([]*Reserve, 40)
		for ms, decided := 0, 0; decided < len(waiting); ms++ {
			for i := 0; i < len(waiting) && i*gap <= ms; i++ {
				if i*gap == ms {
					waiting[i] = p.opening(i % 3)
					waiting[i].Reservation.Stage = &engine.Stage{Expected: &request.Usage{Input: 100, Output: 4900}}
				}
				if r := waiting[i]; r != nil {
					if pending, _ := r.Step(p.Now(), polling{}); !pending {
						waiting[i] = nil
						decided++
					}
					if r.granted {
						admitted++
					}
				}
			}
			p.Run(limit.Millisecond)
		}
		if admitted != 3 {
			t.Errorf("%s: with %d ms between them, %d requests pass", budget.Algorithm, gap, admitted)
		}
	}
}

func TestAnyNodeSettlesABackgroundResponseOnce(t *testing.T) {
	suite.Only(t, suite.Long)
	forSharings(t, daily(10_000, "usage.output"), func(t *testing.T, l policy.Limit) {
		p := newSimulatedPool(t, 5, compile(t, l))
		estimate := request.Usage{Output: 4000, Estimated: true}
		r := p.openStage(4, engine.Stage{Expected: &estimate})
		op := NewEnd(r.Engine, r.Holds(), -1, r.Request, &request.Response{Status: 200, Usage: estimate}, 1)
		op.deferCosts(p.Now(), r.Holds().responses, "r1")
		op.Send(p.Now())
		p.expectUsed(4000)
		p.crashLast()
		p.Run(10 * limit.Minute)
		for node := range p.nodes {
			for id, tokens := range map[string]int64{"r1": 700, "of another client": 9000} {
				stored := used(tokens)
				stored.Background = id
				skipped := p.openStage(node, engine.Stage{Stored: true}).Reservation.Stage.Skipped
				if err := p.run(&settleDeferred{engine: p.nodes[node], holds: skipped, resp: stored}); err != nil {
					t.Fatal(err)
				}
			}
			p.expectUsed(700)
		}
	})
}

func TestAWebSocketLearnsWhatOtherNodesHaveCharged(t *testing.T) {
	forSharings(t, daily(1000, "usage.output"), func(t *testing.T, l policy.Limit) {
		p := newSimulatedPool(t, 5, compile(t, l))
		var sockets []*Reserve
		for node := range p.nodes {
			sockets = append(sockets, p.openStage(node, engine.Stage{Expected: &request.Usage{}}))
		}
		total := limit.Amount(0)
		for range 10 {
			for _, r := range sockets {
				if h := &r.Holds().responses[0]; !r.Engine.UsedUp(p.Now(), h) {
					r.Engine.ChargeResponse(p.Now(), h, nil, used(100))
					total += 100
				}
				p.Run(200 * limit.Millisecond)
			}
		}
		for _, r := range sockets {
			p.end(r, &request.Response{Status: 101, Usage: request.Usage{Final: true}})
		}
		p.expectUsed(total)
		if total < 1000 || total > 1000+5*100 {
			t.Errorf("five sockets use %d tokens, want 1000 and at most one more response each", total)
		}
	})
}
