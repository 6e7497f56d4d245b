package engine_test

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// setPaused turns the switch of a pool.
func (p *pool) setPaused(paused bool) {
	p.t.Helper()
	d := *p.snapshot.Document
	d.Paused = paused
	snapshot, err := policy.Compile(&d)
	if err != nil {
		p.t.Fatal(err)
	}
	for _, e := range p.nodes {
		e.Driver().SetPolicy(p.Now(), snapshot)
	}
	p.Run(limit.Second)
}

// passes sends requests to the nodes in turn, and returns how many were not denied.
func (p *pool) passes(req *request.Request, n int) (count int) {
	for i := range n {
		if p.answerTo(i%len(p.nodes), req, req.Cost).Outcome != request.Denied {
			count++
		}
		p.Run(50 * limit.Millisecond)
	}
	return count
}

func TestPausedLimitsDenyOnlyWhatAnOverrideDenies(t *testing.T) {
	for name, change := range map[string]func(*policy.Limit){
		"a bucket":     func(*policy.Limit) {},
		"mode Enforce": func(l *policy.Limit) { l.Mode = policy.Enforce },
		"Exact":        func(l *policy.Limit) { l.Sharing = "Exact" },
		"Local":        func(l *policy.Limit) { l.Sharing = "Local" },
		"a quota":      func(l *policy.Limit) { *l = yearly("client", 5, "Gossip") },
		"a ban":        func(l *policy.Limit) { l.Ban = "1h" },
		"a queue":      func(l *policy.Limit) { l.Wait = &policy.Wait{UpTo: "1s"} },
		"a budget":     func(l *policy.Limit) { l.Charge = policy.Always },
	} {
		t.Run(name, func(t *testing.T) {
			l := perClient("client", 5, "1m", 0)
			change(&l)
			l.Overrides = []policy.Override{{Key: []string{"abuser"}, Deny: true}}
			p := newQuotaPool(t, l)
			p.passes(client("heavy"), 20)

			p.setPaused(true)
			if heavy, abuser := p.passes(client("heavy"), 20), p.passes(client("abuser"), 3); heavy != 20 || abuser != 0 {
				t.Errorf("%d of 20 requests of a heavy client pass, and %d of a denied one", heavy, abuser)
			}
			p.passes(client("modest"), 2)
			p.passes(client("new"), 20)

			p.setPaused(false)
			if modest, usedUp := p.passes(client("modest"), 2), p.passes(client("new"), 3); modest != 2 || usedUp != 0 {
				t.Errorf("afterwards, %d of 2 requests of a modest client pass, and %d of one that has used its limit", modest, usedUp)
			}
		})
	}
}

func TestAPauseLeavesNoBanAndNoDebt(t *testing.T) {
	banning := perClient("client", 5, "5s", 0)
	banning.Ban = "1h"
	shared := perClient("client", 5, "5s", 0)
	shared.Algorithm = policy.FairShare
	budget := total("client", 5, "5s")
	budget.Charge = policy.Always
	for name, l := range map[string]policy.Limit{"a ban": banning, "a shared rate": shared, "a budget for all": budget} {
		p := newQuotaPool(t, l)
		p.setPaused(true)
		during := p.passes(client("a"), 100)
		p.setPaused(false)
		p.Run(5 * limit.Second)
		if after := p.passes(client("a"), 1); during != 100 || after != 1 {
			t.Errorf("%s: %d of 100 requests pass in the pause, and %d of 1 a period later", name, during, after)
		}
	}
}

func TestAPausedQuotaBillsExactlyWhatPasses(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		l := yearly("client", 5, sharing)
		l.Rate.From.Requests = "request.headers['x-state'] == 'zero' ? 0 : 5"
		gate := total("gate", 100, "1s")
		gate.Overrides = []policy.Override{{When: []string{"request.headers['x-state'] == 'denied'"}, Deny: true}}
		q := newQuotaPool(t, l, gate)
		q.setPaused(true)
		passed := q.passes(sending("a", "x-state", "denied"), 3) + q.passes(client("a"), 20) + q.passes(sending("a", "x-state", "zero"), 3)
		ticket := q.reserveTicket(0, costing(50))
		q.nodes[1].SettleTicket(q.Now(), ticket, 7, nil)
		if passed != 23 {
			t.Errorf("%s: %d requests pass, want 23", sharing, passed)
		}
		q.expectTotals(5, 23+7)
	}
}

func TestAPausedExactQuotaCountsWithoutItsOwner(t *testing.T) {
	for _, onUnreachable := range []string{"Deny", "LocalShare", "Admit"} {
		l := yearly("client", 20, "Exact")
		l.OnUnreachable = onUnreachable
		q := newQuotaPool(t, l)
		q.setPaused(true)
		q.passes(client("a"), 3)
		_, others := q.roles()
		q.Split([]string{q.addrs[others[1]]})
		for range 10 {
			q.answerTo(others[1], client("a"), 1)
			q.Run(100 * limit.Millisecond)
		}
		q.answerTo(others[1], client("a"), 15) // beyond the quota
		q.Heal()
		q.expectTotals(13, 13+15)
	}
}

func TestAPausedBudgetCountsOnlyWhatFits(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		l := yearly("client", 100, sharing)
		l.Charge = policy.Always
		q := newQuotaPool(t, l)
		q.setPaused(true)
		q.passes(costing(500), 1)
		q.passes(costing(25), 12)
		q.expectTotals(100, 500+12*25)

		q.setPaused(false)
		q.passes(costing(25), 1)
		q.expectTotals(125, 500+13*25)
	}
}

func TestAPauseDoesNotChangeTheSettlementOfAnEstimateThatFits(t *testing.T) {
	for _, paused := range []bool{false, true} {
		q := newQuotaPool(t, yearly("client", 100, "Gossip"))
		q.setPaused(paused)
		ticket := q.reserveTicket(0, costing(50))
		q.nodes[1].SettleTicket(q.Now(), ticket, 130, nil)
		q.expectTotals(130, 130)
	}
}

func TestAPausedSharedRateKeepsItsCounter(t *testing.T) {
	l := perClient("client", 10, "1m", 0)
	l.Algorithm = policy.FairShare
	l.Wait = &policy.Wait{UpTo: "1s"}
	q := newQuotaPool(t, l)
	q.setPaused(true)
	q.passes(client("a"), 7)
	q.setPaused(false)
	if got := q.passes(client("a"), 9); got != 3 {
		t.Errorf("%d requests pass after the pause, want 3", got)
	}
}

// twoKeys are the headers of a request that repeats x-api-key with another value.
type twoKeys struct{ request.Values }

func (twoKeys) Conflicts() []string { return []string{"x-api-key"} }

func TestAPauseKeepsAccessControl(t *testing.T) {
	plain := perClient("client", 5, "1m", 0)
	guard := plain
	guard.Refunds = policy.RefundsDeny
	guard.Overrides = []policy.Override{{Key: []string{"abuser"}, Deny: true}}
	trial := guard
	trial.Mode = policy.Shadow
	ambiguous := client("a")
	ambiguous.HTTP.Headers = twoKeys{request.Values{"x-api-key": "a"}}
	for name, c := range map[string]struct {
		limit policy.Limit
		req   *request.Request
		want  int
	}{
		"two keys where one is denied": {guard, ambiguous, 0},
		"two keys elsewhere":           {plain, ambiguous, 10},
		"a refused refund":             {guard, costing(-1), 0},
		"an allowed refund":            {plain, costing(-1), 10},
		"a denial in mode Shadow":      {trial, client("abuser"), 10},
		"a limit of the caller":        {plain, own("a", 1, limit.Hour, ""), 10},
	} {
		p := newPool(t, 1, 1, steadyLink, compile(t, c.limit))
		p.setPaused(true)
		if got := p.passes(c.req, 10); got != c.want {
			t.Errorf("%s: %d of 10 requests pass, want %d", name, got, c.want)
		}
	}
}

func TestAClientKeepsItsUsageWhenItsOverrideEnds(t *testing.T) {
	end := start.Add(15 * limit.Second)
	for _, sharing := range []string{"Gossip", "Exact"} {
		for _, per := range []string{"1m", "8760h"} { // without and with records
			l := window(policy.FixedWindow, sharing, policy.Rate{Requests: 2, Per: per})
			l.Overrides = []policy.Override{
				{Key: []string{"a"}, Rate: &policy.Rate{Requests: 100, Per: per}, Until: end.Time().Format(time.RFC3339)},
				{Key: []string{"a"}, Rate: &policy.Rate{Requests: 10, Per: per}},
			}
			p := newQuotaPool(t, l)
			if warnings := p.snapshot.Warnings(); len(warnings) > 0 || p.snapshot.At(end-1) != p.snapshot {
				t.Errorf("the override ends early, or the policy has the warnings %q", warnings)
			}
			before := p.admits(client("a"), 7, 300*limit.Millisecond)
			p.Run(end.Sub(p.Now()))
			for _, e := range p.nodes {
				e.Driver().SetPolicy(end, p.snapshot.At(end))
			}
			if after := p.admits(client("a"), 10, 300*limit.Millisecond); before != 7 || after != 3 {
				t.Errorf("%s per %s: %d requests pass before the end and %d after it, want 7 and 3", sharing, per, before, after)
			}
		}
	}
}

// isBanned reports whether a client is denied for longer than its limit of two minutes explains.
func (p *pool) isBanned(key string) bool {
	return p.answerTo(0, client(key), 1).Verdict.RetryAfter > 2*limit.Minute
}

func TestARaiseOfARateEndsForAClientThatStaysAtOneNode(t *testing.T) {
	forEachNode(t, func(t *testing.T, node int) {
		l := perClient("client", 20, "1s", 0)
		l.Sharing = "Gossip"
		l.Overrides = []policy.Override{overrideFor("a", 40, "1s")}
		l.Overrides[0].Until = "2100-01-01T00:00:00Z"
		p := newQuotaPool(t, l)
		inFiveSeconds := func() (admitted int) {
			for range 250 {
				if p.answerTo(node, client("a"), 1).Outcome == request.Admitted {
					admitted++
				}
				p.Run(20 * limit.Millisecond)
			}
			return admitted
		}
		raised := inFiveSeconds()
		for _, e := range p.nodes {
			e.Driver().SetPolicy(p.Now(), p.snapshot.At(p.snapshot.NextEnd))
		}
		if afterwards := inFiveSeconds(); raised < 200 || afterwards < 90 || afterwards > 110 {
			t.Errorf("%d requests pass during the raise and %d afterwards, want at least 200 and about 100", raised, afterwards)
		}
	})
}

func TestUsageFromAPauseOrARaiseEarnsNoBan(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		for _, isRaise := range []bool{false, true} {
			l := perClient("client", 5, "2m", 0)
			l.Ban = "24h"
			l.Sharing = sharing
			end := start.Add(20 * limit.Second)
			if isRaise {
				l.Overrides = []policy.Override{{Key: []string{"a"}, Rate: &policy.Rate{Requests: 100, Per: "2m"}, Until: end.Time().Format(time.RFC3339)}}
			}
			p := newQuotaPool(t, l)
			p.setPaused(!isRaise)
			p.passes(client("a"), 60)
			p.Run(end.Sub(p.Now()))
			for _, e := range p.nodes {
				e.Driver().SetPolicy(end, p.snapshot.At(end))
			}
			p.Run(limit.Second)
			p.passes(client("a"), 10)
			p.passes(client("other"), 10)
			if a, other := p.isBanned("a"), p.isBanned("other"); a || other != isRaise {
				t.Errorf("%s, raise %t: the client is banned: %t, and another one: %t", sharing, isRaise, a, other)
			}
			p.Run(2 * limit.Minute)
			p.passes(client("a"), 10)
			if !p.isBanned("a") {
				t.Errorf("%s, raise %t: a period later, the client still earns no ban", sharing, isRaise)
			}
		}
	}
}

func TestANodeThatStartsAfterAPauseBeginsNoBan(t *testing.T) {
	l := perClient("client", 5, "2m", 0)
	l.Ban = "24h"
	snapshot := compile(t, l)
	snapshot.Document.ResumedAt = start.Time().Unix()
	p := newPool(t, 1, 1, steadyLink, snapshot)
	if passed := p.passes(client("a"), 10); passed != 5 || p.isBanned("a") {
		t.Errorf("%d requests pass, want 5 and no ban", passed)
	}
}
