package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// A caller asks with a cost of 0, and sends the tokens afterwards. A limit on its requests counts only one of these calls.
func TestACostOfZeroSkipsCostExpressions(t *testing.T) {
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact, policy.Local} {
		for _, per := range []string{"1m", "1h"} {
			requests, tokens := perClient("requests", 10, per, 10), perClient("tokens", 100_000, per, 100_000)
			requests.Cost = "1"
			requests.Sharing = sharing.String()
			tokens.Charge = policy.Always
			e := newEngine(t, compile(t, requests, tokens))
			served := 0
			now := start.Add(limit.Second)
			e.Driver().Tick(now, nil)
			before, after := client("a"), client("a")
			before.Cost = 0
			after.Cost = 300
			for range 20 {
				if admitted(e, now, before, 1) == 1 {
					served++
					ask(e, now, after)
				}
			}
			if served != 10 {
				t.Errorf("%v per %s: %d requests are served, want 10", sharing, per, served)
			}
		}
	}
}

// A reservation is the only call of its request that evaluates the expression.
func TestAReservationOfZeroChargesCostExpressions(t *testing.T) {
	requests := perClient("requests", 10, "1h", 10)
	requests.Cost = "1"
	e := newEngine(t, compile(t, requests))
	req := client("a")
	req.Cost = 0
	var ans request.Answer
	_, err := e.Reserve(start, req, &ans, &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute}, nil)
	if err != nil || ans.Verdict.Remaining != 9 {
		t.Errorf("%d requests are left, want 9: %v", ans.Verdict.Remaining, err)
	}
}

// The answers of the two owners arrive at different times.
func TestACostOfZeroPassesTwoExactQuotas(t *testing.T) {
	first := window(policy.FixedWindow, "Exact", policy.Rate{Requests: 1000, Per: "Month"})
	second := first
	second.Name = "second"
	p := newPool(t, 1, 3, sim.Link{Min: limit.Millisecond / 10, Max: limit.Millisecond}, compile(t, first, second))
	p.Run(4 * limit.Second)
	admitted := 0
	for i := range 30 {
		req := client(fmt.Sprint("client-", i))
		req.Cost = 0
		p.askAndWait(0, req, func(ans *request.Answer, _ limit.Span) {
			if ans.Outcome == request.Admitted && ans.Verdict.Remaining == 1000 {
				admitted++
			}
		})
		p.Run(100 * limit.Millisecond)
	}
	if admitted != 30 {
		t.Errorf("%d of 30 requests are admitted with their whole quota", admitted)
	}
}
