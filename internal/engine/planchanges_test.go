package engine_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// planSizes are the numbers of the plans in withPlans.
var planSizes = []limit.Amount{100, 300, 1000}

// withPlans returns a limit that does not refill a token within hours.
func withPlans(algorithm, sharing string) policy.Limit {
	l := window(algorithm, sharing, policy.Rate{Requests: int64(planSizes[0]), Per: "8760h"})
	for _, size := range planSizes[1:] {
		when := fmt.Sprintf("request.headers['x-plan'] == '%d'", size)
		l.Overrides = append(l.Overrides, policy.Override{When: []string{when}, Rate: &policy.Rate{Requests: int64(size), Per: l.Rate.Per}})
	}
	return l
}

func onPlan(size, cost limit.Amount) *request.Request {
	req := sending("a", "x-plan", fmt.Sprint(size))
	req.Cost = cost
	return req
}

// reserveTicket returns nil if the reservation is denied.
func (p *pool) reserveTicket(node int, req *request.Request) *record.Ticket {
	r := &engine.Reservation{Hold: hold.ID{Hi: p.Rand().Uint64(), Lo: p.Rand().Uint64()}, Timeout: limit.Hour, WantsTickets: true}
	var ans request.Answer
	for {
		waits, err := p.nodes[node].Reserve(p.Now(), req, &ans, r, sleeper{})
		if err != nil {
			p.t.Fatal(err)
		}
		if !waits {
			break
		}
		p.Run(5 * limit.Millisecond)
	}
	if ans.Outcome == request.Denied {
		return nil
	}
	return &r.Tickets()[0]
}

// sleeper is a request that tries again without being woken.
type sleeper struct{}

func (sleeper) Wake() {}

func TestASettlementAboveTheOldPlanCountsAfterAnUpgrade(t *testing.T) {
	for _, algorithm := range []string{policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow} {
		for _, sharing := range []string{"Gossip", "Exact"} {
			p := newCurrentPool(t, 3, withPlans(algorithm, sharing))
			ticket := p.reserveTicket(0, onPlan(100, 50))
			p.nodes[1].SettleTicket(p.Now(), ticket, 600, nil)
			p.Run(3 * limit.Second)
			if p.admits(onPlan(1000, 401), 1, limit.Second) != 0 || p.admits(onPlan(1000, 400), 1, limit.Second) != 1 {
				t.Errorf("%s, %s: the client does not get exactly 400 more tokens", algorithm, sharing)
			}
		}
	}
}

func TestChangesOfPlanAdmitTheHighestNumber(t *testing.T) {
	for _, algorithm := range []string{policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow} {
		for seed := range uint64(suite.Size(6, 200)) {
			changePlansAtRandom(t, algorithm, seed)
		}
	}
}

// changePlansAtRandom lets a client spend, reserve and settle under random plans. In the end, it must get exactly the rest of the largest one.
func changePlansAtRandom(t *testing.T, algorithm string, seed uint64) {
	type reservation struct {
		ticket *record.Ticket
		cost   limit.Amount
	}
	p := newCurrentPool(t, 3, withPlans(algorithm, "Exact"))
	r := rand.New(rand.NewPCG(seed, 0))
	var open []reservation
	var history []string
	used := limit.Amount(0) // with the estimates of open holds
	settle := func() {
		h := open[0]
		open = open[1:]
		p.nodes[r.IntN(3)].SettleTicket(p.Now(), h.ticket, h.cost, nil)
		used += h.cost - h.ticket.Estimate()
		history = append(history, fmt.Sprintf("settle %d at %d", h.ticket.Estimate(), h.cost))
		p.Run(2 * limit.Second)
	}
	for range 14 {
		size := planSizes[r.IntN(len(planSizes))]
		cost := limit.Amount(1 + r.IntN(90))
		admitted := false
		switch step := r.IntN(4); {
		case step == 0 && len(open) > 0:
			settle()
			continue
		case step == 1:
			ticket := p.reserveTicket(r.IntN(3), onPlan(size, cost))
			admitted = ticket != nil
			if admitted {
				open = append(open, reservation{ticket, limit.Amount(r.IntN(4 * int(cost)))})
			}
			history = append(history, "reserve")
		default:
			p.askAndWait(r.IntN(3), onPlan(size, cost), func(ans *request.Answer, _ limit.Span) { admitted = ans.Outcome == request.Admitted })
		}
		p.Run(2 * limit.Second)
		if admitted {
			used += cost
		}
		history = append(history, fmt.Sprintf("%d of %d: %v", cost, size, admitted))
	}
	for len(open) > 0 {
		settle()
	}
	highest := planSizes[len(planSizes)-1]
	left := max(0, highest-used)
	if p.admits(onPlan(highest, left+1), 1, limit.Second) != 0 || left > 0 && p.admits(onPlan(highest, left), 1, limit.Second) != 1 {
		t.Errorf("%s, seed %d: the client has used %d of %d, and does not get exactly the rest after %q", algorithm, seed, used, highest, history)
	}
}
