package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	budget             = 100_000
	minSpent, maxSpent = 200, 3000 // by one request
)

// tokenBudget returns a limit of budget tokens an hour for each client. Its costs are known only
// after the response.
func tokenBudget(sharing policy.Sharing) policy.Limit {
	l := perClient("tokens", budget, "1h", budget)
	l.Charge = policy.Always
	l.Sharing = sharing.String()
	return l
}

// spender is a client that asks before each request, and sends the cost after the response. Each
// call goes to any node.
type spender struct {
	*pool
	attempts, inFlight int
	spent              limit.Amount
	exhaustedWith      int // requests in flight when the budget ran out
}

func costing(cost limit.Amount) *request.Request {
	r := client("a")
	r.Cost = cost
	return r
}

// work sends one request after the other, until the attempts are used up.
func (s *spender) work() {
	if s.attempts == 0 {
		return
	}
	s.attempts--
	s.askAndWait(s.Rand().IntN(len(s.nodes)), costing(0), func(ans *request.Answer, _ limit.Span) {
		if ans.Outcome != request.Admitted {
			s.At(s.Now().Add(limit.Millisecond), s.work)
			return
		}
		s.inFlight++
		s.At(s.Now().Add(limit.Span(s.Rand().Int64N(int64(100*limit.Millisecond)))+20*limit.Millisecond), s.charge)
	})
}

func (s *spender) charge() {
	cost := limit.Amount(minSpent + s.Rand().IntN(maxSpent-minSpent+1))
	before := s.spent
	s.spent += cost
	if before < budget && s.spent >= budget {
		s.exhaustedWith = s.inFlight
	}
	s.inFlight--
	s.askAndWait(s.Rand().IntN(len(s.nodes)), costing(cost), func(*request.Answer, limit.Span) {
		s.At(s.Now().Add(limit.Millisecond), s.work)
	})
}

// seeds returns how many seeds a simulation has: n in the suite Long, and otherwise one.
func seeds(n uint64) uint64 { return suite.Size(1, n) }

// A pool serves at most the budget, and the requests that were in flight when it ran out.
func TestABudgetWithCostsAfterTheResponse(t *testing.T) {
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact} {
		for _, nodes := range []int{1, 3} {
			for _, callers := range []int{1, 20} {
				t.Run(fmt.Sprintf("%v, %d nodes, %d callers", sharing, nodes, callers), func(t *testing.T) {
					for seed := range seeds(5) {
						s := &spender{pool: newPool(t, seed, nodes, lan, compile(t, tokenBudget(sharing))), attempts: 10_000}
						s.Run(limit.Second)
						for range callers {
							s.work()
						}
						s.Run(10_000*lease.Patience/limit.Span(callers) + limit.Minute)
						if s.attempts > 0 || s.inFlight > 0 {
							t.Fatalf("seed %d: %d attempts left, %d requests in flight", seed, s.attempts, s.inFlight)
						}
						refill := budget * limit.Amount(s.Now().Sub(start)) / limit.Amount(limit.Hour)
						most := budget + refill + limit.Amount(s.exhaustedWith+callers)*maxSpent // each caller may begin once more when a token is refilled
						t.Logf("seed %d: spent %d, %d in flight at the end of the budget", seed, s.spent, s.exhaustedWith)
						if s.spent > most || s.spent < budget {
							t.Errorf("seed %d: spent %d, want %d to %d", seed, s.spent, budget, most)
						}
					}
				})
			}
		}
	}
}

// A limit that counts always does so even if another limit denies the call, and that limit counts
// nothing.
func TestOtherLimitsOfACallThatIsCharged(t *testing.T) {
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact} {
		t.Run(sharing.String(), func(t *testing.T) {
			tokens := tokenBudget(sharing)
			requests := perClient("requests", 10, "1h", 10)
			requests.Sharing = sharing.String()
			e := newEngine(t, compile(t, requests, tokens))
			for _, step := range []struct {
				cost             limit.Amount
				outcome          request.Outcome
				requests, tokens limit.Amount // remaining
			}{
				{4, request.Admitted, 6, budget - 4},
				{20, request.Denied, 6, budget - 24},
				{0, request.Admitted, 6, budget - 24},
				{6, request.Admitted, 0, budget - 30},
				{budget, request.Denied, 0, 0},
				{-10, request.Admitted, 10, 0},
			} {
				ans := ask(e, start, costing(step.cost))
				if got := ans.Applied; ans.Outcome != step.outcome || got[0].Remaining != step.requests || got[1].Remaining != step.tokens {
					t.Errorf("cost %d: %v with %d requests and %d tokens left, want %+v", step.cost, ans.Outcome, got[0].Remaining, got[1].Remaining, step)
				}
			}
		})
	}
}

// An engine counts the costs that a limit loses because its callers send them after the work.
func TestUncountedCosts(t *testing.T) {
	late := func(l policy.Limit) policy.Limit { l.Name = "late"; return l }
	shadow, own := perClient("late", 100, "1h", 100), perClient("late", 100, "1h", 100)
	shadow.Mode = policy.Shadow
	own.Cost = "request.method == 'GET' ? 0 : 10"
	exact := perClient("late", 100, "1h", 100)
	exact.Sharing = policy.Exact.String()
	for name, tc := range map[string]struct {
		limit policy.Limit
		costs []limit.Amount
		want  uint64
	}{
		"asks first":               {perClient("late", 100, "1h", 100), []limit.Amount{0, 90, 0, 20, 0, 30}, 50},
		"asks first, exact":        {exact, []limit.Amount{0, 90, 0, 20}, 20},
		"asks first, shadow":       {shadow, []limit.Amount{0, 90, 0, 20}, 20},
		"never asks":               {perClient("late", 100, "1h", 100), []limit.Amount{90, 20, 20}, 0},
		"always charged":           {late(tokenBudget(policy.Gossip)), []limit.Amount{0, budget, 0, 20}, 0},
		"with a cost of the limit": {own, []limit.Amount{0, 90, 0, 20}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, compile(t, tc.limit))
			for _, cost := range tc.costs {
				ask(e, start, costing(cost))
			}
			got := uint64(0)
			for _, n := range e.Inspector().Report().Uncounted {
				got += n
			}
			if got != tc.want {
				t.Errorf("%d tokens, want %d", got, tc.want)
			}
		})
	}
}

// A limit on requests in flight has no tokens that it could fail to count.
func TestSlotsHaveNoUncountedCosts(t *testing.T) {
	l := exports()
	l.InFlight.Requests = 1
	e := standalone(t, l)
	ask(e, start, identified("first", 0))
	ask(e, start, identified("first", 1))
	outcome := ask(e, start, identified("second", 1)).Outcome
	if got := e.Inspector().Report().Uncounted; outcome != request.Denied || len(got) > 0 {
		t.Errorf("outcome %v with the uncounted tokens %v, want Denied with none", outcome, got)
	}
}

// Two large costs are not a rate. Usage that is predicted from them would stay charged if the owner
// leaves before the correction arrives.
func TestLargeCostsJustBeforeALeave(t *testing.T) {
	const quota = 100_000
	for seed := range uint64(12) { // the clients have different owners
		for _, per := range []string{"1h", "720h"} {
			p := newPool(t, seed, 3, lan, compile(t, perClient("tokens", quota, per, quota)))
			req := client(fmt.Sprint("client-", seed))
			began := p.Now()
			for _, req.Cost = range []limit.Amount{30_000, 20_000} {
				ask(p.nodes[0], p.Now(), req)
				p.Run(limit.Millisecond)
			}
			p.stopNode(0, false)
			req.Cost = 0
			refill := limit.Amount(quota*p.Now().Sub(began)/limit.Hour) + 1
			// Far from the limit, only the owner knows the exact level.
			left := min(ask(p.nodes[1], p.Now(), req).Verdict.Remaining, ask(p.nodes[2], p.Now(), req).Verdict.Remaining)
			if left < 50_000 || left > 50_000+refill {
				t.Errorf("seed %d, a quota for %s: %d tokens are left, want 50000", seed, per, left)
			}
		}
	}
}
