package engine_test

import (
	"math"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

func refusing(l policy.Limit) policy.Limit {
	l.Refunds = policy.RefundsDeny
	return l
}

// kindsOfRates returns a limit of 100 tokens for each way to count them.
func kindsOfRates() map[string]policy.Limit {
	all := map[string]policy.Limit{}
	for _, per := range []string{"1m", "24h"} { // without and with records
		for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact, policy.Local} {
			l := perClient("tokens", 100, per, 0)
			l.Sharing = sharing.String()
			all[l.Sharing+" per "+per] = l
		}
	}
	always := perClient("tokens", 100, "1m", 0)
	fair := perClient("tokens", 100, "1m", 0)
	exception := perClient("tokens", 1, "1m", 0)
	always.Charge = policy.Always
	fair.Algorithm = policy.FairShare
	exception.Overrides = []policy.Override{{Key: []string{"*"}, Rate: &policy.Rate{Requests: 100, Per: "1m"}}}
	all["charge Always"] = always
	all["FairShare"] = fair
	all["an override"] = exception
	return all
}

func refundsOf(e *engine.Engine, limitName string) engine.Refunds {
	return e.Inspector().Report().Refunds[e.Snapshot().Limit(policy.Name{Namespace: "shop", Policy: "web", Limit: limitName}).ID]
}

func TestNoCostLowersTheUsageOfALimitThatRefusesRefunds(t *testing.T) {
	for name, l := range kindsOfRates() {
		e := newLone(t, refusing(l))
		ask(e.Engine, e.now, costing(60))
		before := e.left()
		for _, cost := range []limit.Amount{-1, -60, math.MinInt64} {
			ans := ask(e.Engine, e.now, costing(cost))
			if ans.Outcome != request.Denied || !ans.RefundRefused || ans.Verdict.Quota.Limit != "tokens" || e.left() != before {
				t.Errorf("%s, cost %d: answer %+v and %d tokens left, want a refused refund and %d", name, cost, ans, e.left(), before)
			}
		}
		for _, cost := range []limit.Amount{math.MaxInt64, math.MaxInt64, 1 << 62, 1 << 32} {
			if ans := ask(e.Engine, e.now, costing(cost)); ans.RefundRefused || e.left() > before {
				t.Errorf("%s, cost %d: answer %+v and %d tokens left, want at most %d", name, cost, ans, e.left(), before)
			}
		}
		if got := refundsOf(e.Engine, "tokens"); got != (engine.Refunds{Refused: 3}) {
			t.Errorf("%s: the report has %+v, want 3 refused refunds", name, got)
		}
	}
}

func TestGrantedRefundsAreCounted(t *testing.T) {
	for name, l := range kindsOfRates() {
		e := newLone(t, l)
		ask(e.Engine, e.now, costing(60))
		before := e.left()
		if ans := ask(e.Engine, e.now, costing(-10)); ans.Outcome != request.Admitted || ans.RefundRefused || e.left() <= before {
			t.Errorf("%s: answer %+v and %d tokens left, want more than %d", name, ans, e.left(), before)
		}
		if got := refundsOf(e.Engine, "tokens"); got != (engine.Refunds{Granted: 1}) {
			t.Errorf("%s: the report has %+v, want 1 granted refund", name, got)
		}
		e.Driver().SetPolicy(e.now, compile(t, total("other", 1, "1s")))
		if len(e.Inspector().Report().Refunds) != 0 {
			t.Errorf("%s: the report still has the refunds of a deleted limit", name)
		}
	}
}

func TestARefusedRefundReturnsNothingToOtherLimits(t *testing.T) {
	for name, l := range kindsOfRates() {
		e := newLone(t, l, refusing(perClient("strict", 1000, "1m", 0)))
		ask(e.Engine, e.now, costing(60))
		before := e.left()
		if ans := ask(e.Engine, e.now, costing(-10)); !ans.RefundRefused || ans.Verdict.Quota.Limit != "strict" || e.left() != before {
			t.Errorf("%s: answer %+v and %d tokens left, want a refusal by the other limit and %d", name, ans, e.left(), before)
		}
		if got := refundsOf(e.Engine, "tokens"); got != (engine.Refunds{}) {
			t.Errorf("%s: the report has %+v, want no refunds", name, got)
		}
	}
}

func TestAShadowLimitIgnoresARefundThatItWouldRefuse(t *testing.T) {
	trial := refusing(perClient("trial", 100, "1m", 0))
	trial.Mode = policy.Shadow
	e := newLone(t, perClient("tokens", 100, "1m", 0), trial)
	ask(e.Engine, e.now, costing(60))
	if ans := ask(e.Engine, e.now, costing(-10)); ans.Outcome != request.Admitted || ans.RefundRefused {
		t.Errorf("answer %+v, want admitted", ans)
	}
	if a := ask(e.Engine, e.now, costing(0)).Applied; a[0].Remaining != 50 || a[1].Remaining != 40 || refundsOf(e.Engine, "trial").Refused != 1 {
		t.Errorf("verdicts %+v and refunds %+v, want 50 and 40 tokens left, and 1 refused refund", a, refundsOf(e.Engine, "trial"))
	}
}

func TestRefundsByDescriptorsAreRefused(t *testing.T) {
	l := refusing(total("user", 100, "1m"))
	l.Key = []string{"descriptor['user']"}
	e := newLone(t, l)
	withCosts := func(costs ...limit.Amount) *request.Answer {
		req := &request.Request{Domain: "web", Cost: 1}
		for _, cost := range costs {
			req.Descriptors = append(req.Descriptors, request.Descriptor{Entries: []request.Entry{{Key: "user", Value: "a"}}, HasCost: true, Cost: cost})
		}
		return ask(e.Engine, e.now, req)
	}
	withCosts(60)
	for _, costs := range [][]limit.Amount{{-5}, {0, -5}, {-5, 0}} {
		if ans := withCosts(costs...); !ans.RefundRefused {
			t.Errorf("costs %v: answer %+v, want a refused refund", costs, ans)
		}
	}
	if ans := withCosts(-5, 1); ans.RefundRefused || ans.Verdict.Remaining != 39 {
		t.Errorf("a cost beside a refund: answer %+v, want 39 tokens left", ans)
	}
}

func TestALimitOfTheCallerRefusesRefundsLikeItsDomain(t *testing.T) {
	for refunds, want := range map[string]limit.Amount{policy.RefundsAllow: 10, policy.RefundsDeny: 9} {
		l := perClient("tokens", 100, "1m", 0)
		l.Refunds = refunds
		e := newLone(t, l)
		req := own("a", 10, limit.Minute, "")
		ask(e.Engine, e.now, req)
		req.Cost = -1
		refused := ask(e.Engine, e.now, req).RefundRefused
		req.Cost = 0
		counted := e.Inspector().Report().Refunds[0]
		if left := ask(e.Engine, e.now, req).Verdict.Remaining; left != want || refused != (want == 9) || counted.Granted+counted.Refused != 1 {
			t.Errorf("refunds %s: refused is %v, %d tokens are left, and the report has %+v; want %d tokens", refunds, refused, left, counted, want)
		}
	}
}

func TestHoldsWorkWithoutRefunds(t *testing.T) {
	for name, l := range kindsOfRates() {
		if l.Sharing == policy.Local.String() || l.Algorithm == policy.FairShare {
			continue // the cost is final, or a client has no fixed number of tokens
		}
		l.Algorithm = policy.FixedWindow
		e := newLone(t, refusing(l))
		ask(e.Engine, e.now, costing(20))
		id, _ := e.reserve(costing(50))
		for range 2 {
			e.settle(id, 10)
			if e.left() != 70 {
				t.Errorf("%s: %d tokens are left after a settlement, want 70", name, e.left())
			}
		}
		id, _ = e.reserve(costing(50))
		e.settle(id, -1000)
		if e.left() > 70 {
			t.Errorf("%s: %d tokens are left after a negative settlement, want at most 70", name, e.left())
		}
		if _, ans := e.reserve(costing(math.MaxInt64)); ans.Outcome != request.Denied {
			t.Errorf("%s: a reservation that does not fit has the outcome %v, so its settlement could return too much", name, ans.Outcome)
		}
		if got := refundsOf(e.Engine, "tokens"); got != (engine.Refunds{}) {
			t.Errorf("%s: the report has %+v, want no refunds", name, got)
		}
	}
}

func TestADeniedRequestIsRolledBackWithoutRefunds(t *testing.T) {
	for name, l := range kindsOfRates() {
		if l.Charge == policy.Always {
			continue
		}
		e := newLone(t, refusing(l), perClient("small", 5, "1m", 0))
		left := func() limit.Amount { return ask(e.Engine, e.now, costing(0)).Applied[0].Remaining }
		before := left()
		if ans := ask(e.Engine, e.now, costing(10)); ans.Outcome != request.Denied || ans.RefundRefused || left() != before {
			t.Errorf("%s: answer %+v and %d tokens left, want a denial and %d", name, ans, left(), before)
		}
	}
}

func TestASlotReturnsBesideALimitThatRefusesRefunds(t *testing.T) {
	slots := policy.Limit{Name: "parallel", Algorithm: policy.TokenBucket, InFlight: &policy.InFlight{Requests: 1, Timeout: "1m", Slot: "request.path"}}
	e := newLone(t, refusing(perClient("tokens", 100, "1m", 0)), slots)
	ask(e.Engine, e.now, costing(1))
	if ans := ask(e.Engine, e.now, costing(-1)); ans.Outcome == request.Denied {
		t.Errorf("the return has the answer %+v, want admitted", ans)
	}
	if a := ask(e.Engine, e.now, costing(0)).Applied; a[0].Remaining != 99 || a[1].Remaining != 1 {
		t.Errorf("verdicts %+v, want 99 tokens and 1 slot left", a)
	}
}
