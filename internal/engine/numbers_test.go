package engine_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// ownNumbers returns a monthly quota of 100, unless the request has another number and day.
func ownNumbers(sharing string) policy.Limit {
	from := policy.RateFrom{Requests: "int(request.headers['x-quota'])", StartDay: "int(request.headers['x-day'])"}
	l := window(policy.FixedWindow, sharing, policy.Rate{Requests: 100, Per: "Month", From: from})
	if sharing == "Exact" {
		l.OnUnreachable = "Deny"
	}
	return l
}

func withTerms(key string, quota, day int) *request.Request {
	return sending(key, "x-quota", strconv.Itoa(quota), "x-day", strconv.Itoa(day))
}

func noon(month time.Month, day int) limit.Instant {
	return limit.InstantOf(time.Date(2024, month, day, 12, 0, 0, 0, time.UTC))
}

// useUpWith sends more requests than any number allows, and returns how many were admitted. A hold is settled at the next node.
func (p *pool) useUpWith(holds bool, quotaAt func(node int) int) (count int) {
	for range 2 { // leases end in between
		for range 600 {
			node := p.Rand().IntN(len(p.nodes))
			if req := withTerms("a", quotaAt(node), 20); p.nodes[node] != nil && holds {
				p.reserveAndSettle(node, req, &count)
			} else if p.nodes[node] != nil {
				p.askAndWait(node, req, func(ans *request.Answer, _ limit.Span) {
					if ans.Outcome == request.Admitted {
						count++
					}
				})
			}
			p.Run(2 * limit.Millisecond)
		}
		p.Run(4 * lease.Term)
	}
	return count
}

func (p *pool) reserveAndSettle(node int, req *request.Request, count *int) {
	r := &engine.Reservation{Hold: hold.ID{Hi: p.Rand().Uint64(), Lo: p.Rand().Uint64()}, Timeout: limit.Minute, WantsTickets: true}
	e := p.nodes[node]
	until := p.Now().Add(lease.Patience)
	done := false
	var try func()
	try = func() {
		var ans request.Answer
		if done || p.Now() > until {
			return
		}
		if waits, err := e.Reserve(p.Now(), req, &ans, r, wakeFunc(func() { p.At(p.Now(), try) })); waits || err != nil {
			return
		}
		done = true
		if ans.Outcome == request.Admitted {
			*count++
			p.At(p.Now().Add(20*limit.Millisecond), func() { p.nodes[(node+1)%len(p.nodes)].SettleTicket(p.Now(), &r.Tickets()[0], 1, nil) })
		}
	}
	try()
}

func TestAPoolFollowsTheNumberOfAClient(t *testing.T) {
	suite.Only(t, suite.Long)
	all := func(quota int) func(int) int { return func(int) int { return quota } }
	for _, sharing := range []string{"Gossip", "Exact"} {
		for _, holds := range []bool{false, true} {
			for seed := range seeds(4) {
				p := newPool(t, seed, 4, lan, compile(t, ownNumbers(sharing)))
				p.Run(4 * limit.Second)
				total := 0
				excess := map[string]int{"Gossip": 10}[sharing]
				step := func(what string, want int, quotaAt func(int) int) {
					total += p.useUpWith(holds, quotaAt)
					if total < want || total > want+excess {
						t.Errorf("%s, holds %v, seed %d, %s: admitted %d in all, want %d", sharing, holds, seed, what, total, want)
					}
				}
				step("at first", 500, all(500))
				step("raised", 800, all(800))
				step("lowered", 800, all(300))
				step("the nodes disagree", 1000, func(node int) int { return 300 + node%2*700 })
				for i := range p.nodes {
					p.stopNode(i, i == int(seed%4))
					p.startNode(i)
					p.Run(3 * limit.Second)
				}
				step("after a rollout with a crash", 1500, all(1500))
				if billed := p.billed(); billed != limit.Amount(total) {
					t.Errorf("%s, holds %v, seed %d: billed %d of %d tokens", sharing, holds, seed, billed, total)
				}
			}
		}
	}
}

// The client is busy, so the nodes hold leases under the higher number when it falls.
func TestALowerNumberEndsTheLeases(t *testing.T) {
	p := newCurrentPool(t, 3, ownNumbers("Exact"))
	if got := p.admits(withTerms("a", 100_000, 20), 3000, 200_000); got < 2900 {
		t.Fatalf("admitted %d of 3000", got)
	}
	p.Run(20 * limit.Millisecond)
	if got := p.admits(withTerms("a", 1000, 20), 300, limit.Millisecond); got > 0 {
		t.Errorf("admitted %d requests above the new number", got)
	}
}

// Numbers that come and go write to the same cells again. No order of them may lose or double usage.
func TestEachRequestIsDecidedByItsOwnNumber(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		e := newEngine(t, compile(t, ownNumbers(rapid.SampledFrom([]string{"Gossip", "Exact"}).Draw(r, "sharing"))))
		now := noon(time.January, 21)
		used := limit.Amount(0)
		for range 40 {
			now = now.Add(rapid.SampledFrom([]limit.Span{0, limit.Second, 5 * limit.Hour}).Draw(r, "pause"))
			quota := rapid.SampledFrom([]limit.Amount{10, 30, 200, 1000}).Draw(r, "quota")
			req := withTerms("a", int(quota), 20)
			req.Cost = limit.Amount(rapid.IntRange(1, 40).Draw(r, "cost"))
			fits := used+req.Cost <= quota
			if ans := ask(e, now, req); (ans.Outcome == request.Admitted) != fits || ans.Verdict.Quota.Requests != quota {
				r.Fatalf("a cost of %d after %d of %d: %v with the quota %d", req.Cost, used, quota, ans.Outcome, ans.Verdict.Quota.Requests)
			}
			if fits {
				used += req.Cost
			}
			accounts, _ := e.Inspector().Accounts(withTerms("a", 5000, 20))
			if b := e.Balance(now, &accounts[0]); b.Used != used || b.Left != 5000-used {
				r.Fatalf("the balance is %+v after %d tokens", b, used)
			}
		}
	})
}

func TestPeriodsBeginOnTheDayOfTheClient(t *testing.T) {
	l := ownNumbers("Exact")
	l.Rate.From.Requests += " + (request.headers['x-top-up'] == period.start ? 50 : 0)"
	e := newEngine(t, compile(t, l))
	for _, c := range []struct {
		now       limit.Instant
		day, want int
		what      string
	}{
		{noon(time.January, 14), 15, 200, "before the period of the top-up"},
		{noon(time.January, 15), 15, 250, "with the top-up"},
		{noon(time.February, 1), 15, 0, "on the limit's own day"},
		{noon(time.February, 15), 15, 200, "the top-up has ended"},
		{noon(time.February, 17), 20, 0, "a new day carries the usage on"},
		{noon(time.February, 20), 20, 200, "on the new day"},
		{noon(time.February, 26), 25, 200, "after a new day that came since the last request"},
	} {
		req := sending("a", "x-quota", "200", "x-day", strconv.Itoa(c.day), "x-top-up", "2024-01-15")
		if got := admitted(e, c.now, req, 300); got != c.want {
			t.Errorf("%s: admitted %d, want %d", c.what, got, c.want)
		}
	}
}

func TestATopUpEndsOnItsDateWhateverTheBillingDay(t *testing.T) {
	l := ownNumbers("Exact")
	l.Rate.TimeZone = "Europe/Berlin"
	l.Rate.From.Requests += " + (period.today < '2024-01-15' ? 50 : 0)"
	midnight := noon(time.January, 14).Add(11 * limit.Hour)
	for _, day := range []int{1, 15, 20} {
		e := newEngine(t, compile(t, l))
		before := ask(e, midnight-1, withTerms("a", 200, day)).Verdict.Quota.Requests
		if after := ask(e, midnight, withTerms("a", 200, day)).Verdict.Quota.Requests; before != 250 || after != 200 {
			t.Errorf("day %d: the quota changes from %d to %d, want from 250 to 200", day, before, after)
		}
	}
}

func TestAUnixTimeGivesABillingDay(t *testing.T) {
	l := ownNumbers("Exact")
	l.Rate.TimeZone = "Europe/Berlin"
	e := newEngine(t, compile(t, l))
	anchor := time.Date(2023, time.May, 14, 23, 30, 0, 0, time.UTC) // the 15th in Berlin
	req := sending("a", "x-quota", "200", "x-day", strconv.FormatInt(anchor.Unix(), 10))
	for _, c := range []struct{ day, want int }{{13, 200}, {14, 0}, {15, 200}} {
		if got := admitted(e, noon(time.January, c.day), req, 300); got != c.want {
			t.Errorf("on day %d, it admits %d, want %d", c.day, got, c.want)
		}
	}
}

func TestAnInvalidNumberOrDayDoesNotFavourTheClient(t *testing.T) {
	for _, c := range []struct {
		quota, day   string
		want, failed int
	}{
		{"150", "31", 150, 0},
		{"0", "1", 0, 0},
		{"", "1", 100, 1},
		{"-1", "1", 100, 1},
		{"1000000000000001", "1", 100, 1},
		{"99999999999999999999", "1", 100, 1},
		{"150", "32", 100, 1},
		{"150", "20261215", 100, 1},
		{"150", "1765756800000", 100, 1},
		{"7", "0", 7, 1},
		{"0", "", 0, 1},
		{"", "", 100, 2},
	} {
		e := newEngine(t, compile(t, ownNumbers("Gossip")))
		got := admitted(e, start, sending("a", "x-quota", c.quota, "x-day", c.day), 200)
		if failed := int(e.Inspector().Report().Failed) / 200; got != c.want || failed != c.failed {
			t.Errorf("number %q, day %q: admitted %d with %d failures each, want %d with %d", c.quota, c.day, got, failed, c.want, c.failed)
		}
	}
}

// Code without a request must not put the limit's own number and day into the record.
func TestAKeyHasItsLastKnownNumber(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		l := ownNumbers(sharing)
		l.Cost = "usage.total"
		l.Overrides = []policy.Override{{When: []string{isPro}, Rate: &policy.Rate{Requests: 9000, Per: "Month"}}}
		e := newEngine(t, compileAll(t, policy.Policy{Namespace: "shop", Name: "web", Domain: "web", Usage: policy.Auto, Limits: []policy.Limit{l}}))
		now := noon(time.January, 21)
		want := func(quota, used limit.Amount, resets limit.Instant) {
			t.Helper()
			account, _ := e.Inspector().AccountOf(named("client"), []string{"a"})
			if b := e.Balance(now, &account); b.Quota.Requests != quota || b.Used != used || b.ResetAt != resets.Add(-12*limit.Hour) {
				t.Errorf("%s: %d of %d used until %v, want %d of %d", sharing, b.Used, b.Quota.Requests, b.ResetTime(), used, quota)
			}
		}
		r := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute, WantsTickets: true}
		if _, err := e.Reserve(now, withTerms("a", 500, 20), new(request.Answer), r, nil); err != nil {
			t.Fatal(err)
		}
		h := &r.ResponseHolds()[0]
		e.ChargeResponse(now, h, nil, &request.Response{Status: 200, Usage: request.Usage{Output: 300, Seen: true, Final: true}})
		if e.UsedUp(now, h) {
			t.Errorf("%s: 300 tokens have used up 500", sharing)
		}
		e.SettleTicket(now, &r.Tickets()[0], 50, nil)
		want(500, 350, noon(time.February, 20))
		now = now.Add(limit.Second)
		ask(e, now, sending("a", "x-plan", "pro"))
		want(9000, 350, noon(time.February, 1))
	}
}

// BenchmarkRatioOwnNumbersToOne compares clients with 100,000 different numbers and all days with clients of a fixed quota.
func BenchmarkRatioOwnNumbersToOne(b *testing.B) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		b.Run(sharing, func(b *testing.B) {
			var reqs []*request.Request
			for i := range 100_000 {
				reqs = append(reqs, withTerms(fmt.Sprint(i), 1e9+i, 1+i%31))
			}
			fixed := ownNumbers(sharing)
			fixed.Rate = policy.Rate{Requests: 1e9, Per: "Month"}
			ours, theirs := decider(newEngine(b, compile(b, ownNumbers(sharing))), reqs...), decider(newEngine(b, compile(b, fixed)), reqs...)
			ours(len(reqs))
			theirs(len(reqs))
			ratio(b, ours, theirs)
		})
	}
}
