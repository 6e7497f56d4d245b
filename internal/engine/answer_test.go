package engine_test

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestAWaitEndsWithTheOverrideThatDenies(t *testing.T) {
	const left = 10 * limit.Second
	for name, c := range map[string]struct {
		override policy.Override
		ban      string
		cost     limit.Amount
		want     limit.Span
	}{
		"a block":                  {override: policy.Override{Deny: true}, cost: 1, want: left},
		"a lower rate":             {override: policy.Override{Rate: &policy.Rate{Requests: 1, Per: "1m"}}, cost: 1, want: left},
		"a lower quota":            {override: policy.Override{Rate: &policy.Rate{Requests: 1, Per: "1h"}}, cost: 1, want: left},
		"a cost above its burst":   {override: policy.Override{Rate: &policy.Rate{Requests: 1, Per: "1m"}}, cost: 2, want: left},
		"a wait that ends earlier": {override: policy.Override{Rate: &policy.Rate{Requests: 1, Per: "2s"}}, cost: 1, want: 2 * limit.Second},
		"a raise":                  {override: policy.Override{Rate: &policy.Rate{Requests: 4, Per: "1m"}}, cost: 4, want: limit.Minute},
		"a ban, which outlasts it": {override: policy.Override{Rate: &policy.Rate{Requests: 1, Per: "1m"}}, ban: "1h", cost: 1, want: limit.Hour},
	} {
		l := perClient("rate", 2, "1m", 0)
		l.Ban = c.ban
		c.override.Key = []string{"a"}
		c.override.Until = start.Add(left).Time().Format(time.RFC3339Nano)
		l.Overrides = []policy.Override{c.override}
		e := newEngine(t, compileAll(t, policy.Policy{Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{l}}))
		admitted(e, start, costing(c.cost), 2)
		if v := ask(e, start, costing(c.cost)).Verdict; !v.Denied || v.RetryAfter != c.want {
			t.Errorf("%s: the verdict is %+v, want a wait of %v", name, v, c.want.Duration())
		}
	}
}

func TestAQuotaWithADebtResetsWhenItsClientCanWorkAgain(t *testing.T) {
	l := perOrganisation("Exact")
	l.Charge = policy.Always
	for used, month := range map[limit.Amount]time.Month{400: time.February, 1005: time.February, 2005: time.March} {
		c := newCustomer(t, plan{quota: "1000"}, l)
		c.spend("quota", used)
		want := noon(month, 1).Add(-12 * limit.Hour)
		accounts, _, _ := c.engine.AccountsAt(c.now, client("a"))
		if b := c.engine.Balance(c.now, &accounts[0]); b.ResetAt != want {
			t.Errorf("with %d used, the balance resets at %v, want %v", used, b.ResetTime(), want.Time())
		}
		if v := ask(c.engine, c.now, costing(0)).Verdict; c.now.Add(v.ResetAfter) != want {
			t.Errorf("with %d used, the verdict resets at %v, want %v", used, c.now.Add(v.ResetAfter).Time(), want.Time())
		}
	}
}

func TestARefundAtALimitWithAResponseCostIsAppliedOrRefused(t *testing.T) {
	for _, sharing := range []string{"Exact", "Gossip"} {
		for refunds, want := range map[string]limit.Amount{policy.RefundsAllow: 100, policy.RefundsDeny: 300} {
			l := perOrganisation(sharing)
			l.Cost = "usage.total"
			l.Refunds = refunds
			c := newCustomer(t, plan{quota: "1000"}, l)
			accounts, _, _ := c.engine.AccountsAt(c.now, client("a"))
			key, rule := accounts[0].Record()
			c.engine.Records().Add(c.now, key, rule, 300)
			ans := ask(c.engine, c.now, costing(-200))
			isRefused := ans.Outcome == request.Denied && ans.RefundRefused
			if used := c.engine.Balance(c.now, &accounts[0]).Used; used != want || isRefused != (refunds == policy.RefundsDeny) {
				t.Errorf("%s, refunds: %s: the answer is %v, and %d are used; want %d", sharing, refunds, ans.Outcome, used, want)
			}
		}
	}
}
