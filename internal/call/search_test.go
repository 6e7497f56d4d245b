package call

import (
	"errors"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// holdOwnedBy returns a new ID of a hold that a node owns.
func (p *simulatedPool) holdOwnedBy(node int32) hold.ID {
	for {
		id := hold.ID{Hi: p.Rand().Uint64(), Lo: p.Rand().Uint64()}
		if owner, _ := p.nodes[0].Members().Table.Owner(limit.Key(id)); owner == node {
			return id
		}
	}
}

func perMinute() policy.Limit {
	return policy.Limit{Name: "tokens", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1000, Per: "1m"}}
}

func TestASettlementThatOvertakesItsHoldIsNotLost(t *testing.T) {
	p := newSimulatedPool(t, 3, compile(t, perMinute()))
	p.Split([]string{"0"})
	r := &Reserve{Reservation: engine.Reservation{Hold: p.holdOwnedBy(1), Timeout: limit.Hour}}
	r.Engine = p.nodes[0]
	r.Request = &request.Request{Domain: "web", Cost: 200, HTTP: &request.HTTP{}}
	r.Answer = new(request.Answer)
	if _, err := r.Step(p.Now(), nil); err != nil || r.Answer.Outcome != request.Admitted {
		t.Fatalf("the reservation is %s (%v)", r.Answer.Outcome, err)
	}
	err := p.run(NewSettle(p.nodes[2], r.Holds(), 300, p.Rand().Uint64()))
	if !errors.Is(err, ErrNoAnswer) {
		t.Fatalf("while the owner lacks the hold, the settlement gets %v, want %v", err, ErrNoAnswer)
	}
	p.Heal()
	p.Run(limit.Second)
	if err := p.run(NewSettle(p.nodes[2], r.Holds(), 300, p.Rand().Uint64())); err != nil {
		t.Fatalf("the repeated settlement gets %v", err)
	}
	p.expectUsed(300)
}

func TestAHealthyPoolKnowsThatAHoldDoesNotExist(t *testing.T) {
	p := newSimulatedPool(t, 3, compile(t, perMinute()))
	for owner := range int32(3) {
		holds := Holds{tokens: []hold.ID{p.holdOwnedBy(owner)}}
		p.settleEverywhere(holds, 1, ErrHoldUnknown)
		if err := p.run(NewRenew(p.nodes[0], holds, limit.Minute, p.Rand().Uint64())); !errors.Is(err, ErrHoldUnknown) {
			t.Errorf("the renewal gets %v, want %v", err, ErrHoldUnknown)
		}
	}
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
