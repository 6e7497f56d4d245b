package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// prepaid returns a monthly quota whose number and credits come from the row.
func prepaid(sharing string) policy.Limit {
	l := perOrganisation(sharing)
	l.Refunds = policy.RefundsDeny
	l.Credits = &policy.Credits{Bought: "int(row['bought'])", Pack: "row['pack']"}
	return l
}

// plan is the row of the client "a".
type plan struct{ quota, bought, pack string }

func (p plan) store(t testing.TB, s *policy.Snapshot) {
	t.Helper()
	rows := table.New()
	fields := []table.Field{{Column: "org", Value: "acme"}, {Column: "quota", Value: p.quota}, {Column: "bought", Value: p.bought}, {Column: "pack", Value: p.pack}}
	if err := rows.Put("a", fields); err != nil {
		t.Fatal(err)
	}
	s.Tables.Of(table.Name{Namespace: "shop", Name: "customers"}).Store(rows.Table())
}

// customer is the client "a" of an engine that is a pool of its own.
type customer struct {
	t      *testing.T
	engine *engine.Engine
	plan   plan
	now    limit.Instant
}

func newCustomer(t *testing.T, p plan, limits ...policy.Limit) *customer {
	t.Helper()
	c := &customer{t: t, engine: newEngine(t, nil), plan: p, now: noon(time.January, 8)}
	c.setLimits(limits...)
	c.engine.Driver().SetView(c.now, gossip.View{Expected: 1})
	c.engine.Driver().Tick(c.now, nil)
	return c
}

func (c *customer) setLimits(limits ...policy.Limit) {
	c.t.Helper()
	c.setPolicy(compileAll(c.t, withTable("shop", limits...)))
}

func (c *customer) setPolicy(s *policy.Snapshot) {
	c.t.Helper()
	c.plan.store(c.t, s)
	c.engine.Driver().SetPolicy(c.now, s)
}

func (c *customer) setPlan(p plan) {
	c.t.Helper()
	c.plan = p
	p.store(c.t, c.engine.Snapshot())
}

// spend sends a request for each cost, and checks who has paid: the quota, the credits, or nobody.
func (c *customer) spend(payer string, costs ...limit.Amount) (last *request.Answer) {
	c.t.Helper()
	for _, cost := range costs {
		last = ask(c.engine, c.now, costing(cost))
		if got := payerIn(last); got != payer {
			c.t.Fatalf("a cost of %d is paid by %s, want %s", cost, got, payer)
		}
	}
	return last
}

func payerIn(ans *request.Answer) string {
	if ans.Outcome == request.Denied {
		return "nobody"
	}
	for _, v := range ans.Applied {
		if v.Quota.Credits {
			return "credits"
		}
	}
	return "quota"
}

// hasUsed checks the balances of the first limit, and of its credits.
func (c *customer) hasUsed(quota, credits limit.Amount) {
	c.t.Helper()
	if q, spent := c.balances(); q.Used != quota || spent.Used != credits {
		c.t.Fatalf("%d of the quota and %d credits are used, want %d and %d", q.Used, spent.Used, quota, credits)
	}
}

func (c *customer) balances() (quota, credits request.Balance) {
	accounts, _, _ := c.engine.AccountsAt(c.now, client("a"))
	return c.engine.Balance(c.now, &accounts[0]), c.engine.Balance(c.now, &accounts[1])
}

func eachSharingOfCredits(t *testing.T, test func(t *testing.T, l policy.Limit)) {
	for _, sharing := range []string{"Exact", "Gossip"} {
		t.Run(sharing, func(t *testing.T) { test(t, prepaid(sharing)) })
	}
}

func TestCreditsPayAWholeRequestIfTheQuotaHasNoRoom(t *testing.T) {
	eachSharingOfCredits(t, func(t *testing.T, l policy.Limit) {
		c := newCustomer(t, plan{quota: "1000", bought: "500"}, l)
		c.spend("quota", 600)
		if v := c.spend("nobody", 700).Verdict; v.Shortfall != request.TooFewCredits {
			t.Errorf("a cost above both has the verdict %+v", v)
		}
		c.spend("credits", 450)
		c.spend("quota", 400)
		c.spend("credits", 50)
		v := c.spend("nobody", 1).Verdict
		if v.Quota.Credits || v.Shortfall != request.CreditsUsedUp || c.now.Add(v.RetryAfter) != noon(time.February, 1).Add(-12*limit.Hour) {
			t.Errorf("the denial is %+v, want one of the quota, until it renews", v)
		}
		c.hasUsed(1000, 500)
	})
}

func TestCreditsNeverRenew(t *testing.T) {
	eachSharingOfCredits(t, func(t *testing.T, l policy.Limit) {
		c := newCustomer(t, plan{quota: "10", bought: "50"}, l)
		c.spend("credits", 20)
		c.now = c.now.Add(1100 * limit.Day)
		c.spend("nobody", 31)
		c.spend("credits", 30)
		c.spend("quota", 10)
		if _, credits := c.balances(); credits.ResetAt != 0 || credits.Left != 0 {
			t.Errorf("the balance is %+v, want no credits and no reset", credits)
		}
	})
}

func TestTheRowSaysHowManyCreditsAreLeft(t *testing.T) {
	eachSharingOfCredits(t, func(t *testing.T, l policy.Limit) {
		c := newCustomer(t, plan{quota: "0", bought: "50"}, l)
		c.spend("credits", 50)
		for _, step := range []struct {
			what string
			plan
			left limit.Amount
		}{
			{"a top-up", plan{"0", "70", ""}, 20},
			{"a chargeback", plan{"0", "30", ""}, 0},
			{"its reversal", plan{"0", "75", ""}, 5},
			{"a new pack", plan{"0", "40", "june"}, 40},
			{"the old pack", plan{"0", "75", ""}, 0},
			{"an empty column", plan{"0", "", "july"}, 0},
			{"no number", plan{"0", "many", "july"}, 0},
			{"a negative number", plan{"0", "-5", "july"}, 0},
		} {
			t.Log(step.what)
			c.setPlan(step.plan)
			if step.left > 0 {
				c.spend("credits", step.left)
			}
			if v := c.spend("nobody", 1).Verdict; v.Shortfall != request.CreditsUsedUp {
				t.Errorf("%s: the verdict is %+v", step.what, v)
			}
		}
	})
}

func TestAPackExpires(t *testing.T) {
	l := prepaid("Exact")
	l.Credits.Bought = "period.today < '2024-01-09' ? int(row['bought']) : 0"
	c := newCustomer(t, plan{quota: "0", bought: "50"}, l)
	c.spend("credits", 10)
	c.now = c.now.Add(12 * limit.Hour)
	c.spend("nobody", 1)
}

func TestAnIncurredCostGoesWhereItFits(t *testing.T) {
	eachSharingOfCredits(t, func(t *testing.T, l policy.Limit) {
		l.Charge = policy.Always
		c := newCustomer(t, plan{quota: "1000", bought: "500"}, l)
		c.spend("quota", 990)
		c.spend("credits", 100, 200)
		c.spend("quota", 0, 5)
		c.hasUsed(995, 300)

		// A cost that fits neither becomes a debt of the one that has admitted its work.
		c.spend("quota", 300)
		c.spend("credits", 0, 400)
		c.spend("nobody", 0, 7)
		c.hasUsed(1302, 700)
	})
}

func TestNoCreditsAreSpentOnARequestThatIsDeniedOrFree(t *testing.T) {
	eachSharingOfCredits(t, func(t *testing.T, l policy.Limit) {
		for _, sharing := range []string{"Exact", "Gossip", "Local"} {
			for _, per := range []string{"1m", "24h"} { // without and with records
				other := total("other", 5, per)
				other.Sharing = sharing
				c := newCustomer(t, plan{quota: "1", bought: "500"}, l, other)
				c.spend("credits", 4)
				c.spend("nobody", 4)
				c.hasUsed(0, 4)
			}
		}
		c := newCustomer(t, plan{quota: "1", bought: "500"}, l)
		if ans := c.spend("nobody", -1); !ans.RefundRefused {
			t.Errorf("a refund has the answer %+v", ans)
		}
		paused := *c.engine.Snapshot().Document
		paused.Paused = true
		s, err := policy.Compile(&paused)
		if err != nil {
			t.Fatal(err)
		}
		c.setPolicy(s)
		c.spend("quota", 1, 100)
		c.hasUsed(1, 0)

		l.Overrides = []policy.Override{{Key: []string{"acme"}, Deny: true}}
		c.setLimits(l)
		c.spend("nobody", 1)
	})
}

func TestATrialPredictsTheEndOfTheCreditsAndSpendsNone(t *testing.T) {
	eachSharingOfCredits(t, func(t *testing.T, l policy.Limit) {
		c := newCustomer(t, plan{quota: "10", bought: "50"}, l)
		c.spend("credits", 20)
		trial := l
		trial.Mode = policy.Shadow
		c.setLimits(trial)
		for i, want := range []bool{false, false, true} {
			if ans := ask(c.engine, c.now, costing(15)); ans.Outcome == request.Denied || ans.Applied[0].Denied != want {
				t.Errorf("request %d of the trial has the verdict %+v", i, ans.Applied[0])
			}
		}
		c.setLimits(l)
		c.hasUsed(0, 20)
	})
}

func TestARenameWithFormerlyKeepsTheSpentCredits(t *testing.T) {
	l := prepaid("Exact")
	c := newCustomer(t, plan{quota: "10", bought: "50"}, l)
	c.spend("credits", 20)
	l.Formerly = &policy.FormerName{Limit: l.Name}
	l.Name = "renamed"
	c.setLimits(l)
	c.hasUsed(0, 20)
}

func TestASettlementGoesToThePayer(t *testing.T) {
	eachSharingOfCredits(t, func(t *testing.T, l policy.Limit) {
		s := compileAll(t, withTable("shop", l))
		plan{quota: "100", bought: "500"}.store(t, s)
		p := newPool(t, 1, 3, lan, s)
		p.Run(4 * limit.Second)
		var tickets []*record.Ticket
		for node := range 2 { // the first hold leaves no room in the quota
			tickets = append(tickets, p.reserveTicket(node, costing(80)))
			p.Run(limit.Second)
		}
		p.nodes[2].SettleTicket(p.Now(), tickets[0], 30, nil)
		p.nodes[0].SettleTicket(p.Now(), tickets[1], 45, nil)
		p.Run(2 * limit.Second)
		name := policy.Name{Namespace: "shop", Policy: "web", Limit: l.Name}
		var quota, credits limit.Amount
		for _, e := range p.nodes {
			q, _ := e.Inspector().AccountOf(name, []string{"acme"})
			c, _, _ := e.Inspector().CreditsOf(p.Now(), engine.Client{Name: name, Key: []string{"acme"}})
			quota = max(quota, e.Balance(p.Now(), &q).Used)
			credits = max(credits, e.Balance(p.Now(), &c).Used)
		}
		if quota != 30 || credits != 45 || p.billed() != 75 {
			t.Errorf("%d of the quota and %d credits are used, and %d are billed; want 30, 45 and 75", quota, credits, p.billed())
		}
	})
}

func TestAResponseCostGoesToTheCreditsOnceTheQuotaIsUsedUp(t *testing.T) {
	eachSharingOfCredits(t, func(t *testing.T, l policy.Limit) {
		l.Cost = "usage.output * int(row['quota'])"
		c := newCustomer(t, plan{quota: "1", bought: "500"}, l)
		for i, want := range []string{"quota", "credits"} {
			var ans request.Answer
			r := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: uint64(i + 1)}, Timeout: limit.Minute, WantsTickets: true}
			if _, err := c.engine.Reserve(c.now, client("a"), &ans, r, nil); err != nil || payerIn(&ans) != want {
				t.Fatalf("reservation %d is paid by %s, want %s; error: %v", i, payerIn(&ans), want, err)
			}
			response := &request.Response{Status: 200, Usage: request.Usage{Output: 30, Seen: true, Final: true}}
			if cost := c.engine.ResponseCost(&r.ResponseHolds()[0], client("a"), response); cost != 30 {
				t.Errorf("the %s get a cost of %d, want 30", want, cost)
			}
		}
	})
}

func TestAnUnreachableOwnerIsNoReasonToSpendCredits(t *testing.T) {
	l := prepaid("Exact")
	l.OnUnreachable = "Deny"
	s := compileAll(t, withTable("shop", l))
	plan{quota: "100", bought: "500"}.store(t, s)
	for down := range 3 {
		p := newPool(t, 1, 3, lan, s)
		p.Run(4 * limit.Second)
		p.kill(down)
		if ans := p.answerTo((down+1)%3, client("a"), 1); payerIn(ans) == "credits" {
			t.Errorf("without node %d, the credits pay although the quota has room", down)
		}
	}
}

func TestAPoolAdmitsExactlyTheQuotaAndTheCredits(t *testing.T) {
	for seed := range seeds(20) {
		s := compileAll(t, withTable("shop", prepaid("Exact")))
		plan{quota: "1000", bought: "500"}.store(t, s)
		p := newPool(t, seed, 3, lan, s)
		p.Run(4 * limit.Second)
		paid := map[string]int{}
		for i := range 3000 {
			p.askAndWait(i%3, client("a"), func(ans *request.Answer, _ limit.Span) { paid[payerIn(ans)]++ })
			p.Run(2 * limit.Millisecond)
		}
		p.Run(limit.Second)
		if paid["quota"] != 1000 || paid["credits"] != 500 {
			t.Errorf("seed %d: paid %v", seed, paid)
		}
	}
}

func TestTryAndResetShowAndSpareTheCredits(t *testing.T) {
	eachSharingOfCredits(t, func(t *testing.T, l policy.Limit) {
		c := newCustomer(t, plan{quota: "10", bought: "50", pack: "june"}, l)
		c.spend("credits", 20)
		for cost, want := range map[limit.Amount]string{10: "admitted, needed false, enough true", 30: "admitted, needed true, enough true", 31: "denied, needed true, enough false"} {
			var ans request.Answer
			credits := c.engine.Inspector().Try(c.now, costing(cost), &ans)[0].Credits
			if got := fmt.Sprintf("%v, needed %t, enough %t", ans.Outcome, credits.Needed, credits.Enough); got != want || credits.Left != 30 {
				t.Errorf("a cost of %d is %s with %d left, want %s with 30", cost, got, credits.Left, want)
			}
		}
		c.spend("quota", 10)
		acme := engine.Client{Name: policy.Name{Namespace: "shop", Policy: "web", Limit: l.Name}, Key: []string{"acme"}}
		c.engine.Inspector().Fill(c.now, acme.Name, acme.Key)
		c.now = c.now.Add(limit.Second)
		c.hasUsed(0, 20)
		credits, row, found := c.engine.Inspector().CreditsOf(c.now, acme)
		if !found || row.Pack != "june" || row.Quota.Requests != 10 {
			t.Fatalf("the credits are found: %t, with the plan %+v", found, row)
		}
		c.engine.Inspector().Refill(c.now, &credits)
		c.now = c.now.Add(limit.Second)
		c.spend("credits", 50)
	})
}

// BenchmarkRatioCreditsToQuota compares a quota that has room with the same one without credits.
func BenchmarkRatioCreditsToQuota(b *testing.B) {
	for _, sharing := range []string{"Exact", "Gossip"} {
		b.Run(sharing, func(b *testing.B) {
			deciderOf := func(credits *policy.Credits) func(int) {
				l := prepaid(sharing)
				l.Credits = credits
				s := compileAll(b, withTable("shop", l))
				plan{quota: "1000000000000", bought: "500"}.store(b, s)
				e := newEngine(b, s)
				e.Driver().SetView(start, gossip.View{Expected: 1})
				e.Driver().Tick(start, nil)
				return decider(e, client("a"))
			}
			ratio(b, deciderOf(prepaid(sharing).Credits), deciderOf(nil))
		})
	}
}
