package engine_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

func TestIdleClientsRefillAtTheirOwnRatesWhenOverridesMove(t *testing.T) {
	block := policy.Override{Key: []string{"abuser"}, Deny: true}
	slow := overrideFor("slow", 60, "1m")
	fast := overrideFor("fast", 600, "1m")
	perSecond := map[string]limit.Amount{"slow": 1, "fast": 10}
	before := []policy.Override{overrideFor("other", 3000, "1m"), slow, fast}
	for name, after := range map[string][]policy.Override{
		"unchanged": before,
		"added":     slices.Insert(slices.Clone(before), 0, block),
		"removed":   {slow, fast},
		"swapped":   {before[0], fast, slow},
	} {
		for _, sharing := range []string{"Gossip", "Exact"} {
			l := perClient("client", 1000, "1m", 0)
			l.Sharing = sharing
			l.Overrides = before
			p := newQuotaPool(t, l)
			used := map[string]limit.Amount{}
			for i := range 60 {
				key := []string{"slow", "fast"}[i%2]
				if cost := 2 * perSecond[key]; p.answerTo(i%3, client(key), cost).Outcome == request.Admitted {
					used[key] += cost
				}
				p.Run(5 * limit.Millisecond)
			}
			l.Overrides = after
			p.setLimitEverywhere(l)
			p.Run(5 * limit.Second)
			for _, key := range []string{"slow", "fast"} {
				rate := perSecond[key]
				left := p.answerTo(0, client(key), 1).Verdict.Remaining
				if want := (60+5)*rate - used[key]; left < want-2*rate || left > want+2*rate {
					t.Errorf("%s, %s: after 5 s, %s has %d tokens, want about %d", name, sharing, key, left, want)
				}
			}
		}
	}
}

// withBlock returns a limit whose overrides have all moved by one position.
func withBlock(l policy.Limit) policy.Limit {
	l.Overrides = slices.Insert(slices.Clone(l.Overrides), 0, policy.Override{Key: []string{"abuser"}, Deny: true})
	return l
}

func TestAnOpenSocketKeepsItsPlanWhenOverridesMove(t *testing.T) {
	snapshotOf := func(overrides ...policy.Override) *policy.Snapshot {
		l := perClient("client", 100, "24h", 0)
		l.Cost = "usage.total"
		l.Overrides = overrides
		return compileAll(t, policy.Policy{Namespace: "shop", Name: "web", Domain: "web", Usage: policy.Auto, Limits: []policy.Limit{l}})
	}
	small := overrideFor("small", 1000, "24h")
	large := overrideFor("large", 5000, "24h")
	other := overrideFor("other", 9000, "24h")
	for key, want := range map[string]int{"small": 2000, "large": 5000, "removed": 100} {
		e := newEngine(t, snapshotOf(small, large, overrideFor("removed", 3000, "24h")))
		r := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute, WantsTickets: true}
		if _, err := e.Reserve(start, client(key), new(request.Answer), r, nil); err != nil {
			t.Fatal(err)
		}
		e.Driver().SetPolicy(start, snapshotOf(small, large))
		e.Driver().SetPolicy(start, snapshotOf(other, small, large))
		e.Driver().SetPolicy(start, snapshotOf(large, other, overrideFor("small", 2000, "24h")))
		used := 0
		for h := &r.ResponseHolds()[0]; used < 10_000 && !e.UsedUp(start, h); used += 100 {
			e.ChargeResponse(start, h, nil, &request.Response{Status: 200, Usage: request.Usage{Output: 100, Seen: true, Final: true}})
		}
		if used != want {
			t.Errorf("the socket of %s gets %d tokens, want %d", key, used, want)
		}
	}
}

func TestAHoldIsSettledAtItsOwnRateWhenOverridesMove(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		l := perClient("client", 1000, "1m", 0)
		l.Sharing = sharing
		l.Overrides = []policy.Override{overrideFor("fast", 6000, "1m"), overrideFor("slow", 60, "1m")}
		e := newLone(t, l)
		id, _ := e.reserve(client("slow"))
		e.Driver().SetPolicy(e.now, compile(t, withBlock(l)))
		e.settle(id, 50)
		e.wait(5 * limit.Second)
		if left := ask(e.Engine, e.now, client("slow")).Verdict.Remaining; left != 60-50+5-1 {
			t.Errorf("%s: %d tokens are left, want 14", sharing, left)
		}
	}
}

func TestAPardonStaysWithItsClientWhenOverridesMove(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		end := start.Add(20 * limit.Second)
		raise := overrideFor("raised", 20, "10m")
		raise.Until = end.Time().Format(time.RFC3339)
		l := perClient("client", 5, "10m", 0)
		l.Ban = "1h"
		l.Sharing = sharing
		l.Overrides = []policy.Override{raise, overrideFor("next", 15, "10m"), overrideFor("same-rate", 20, "10m")}
		p := newQuotaPool(t, l)
		keys := []string{"raised", "next", "same-rate"}
		for _, key := range keys {
			p.passes(client(key), 9)
		}
		p.Run(end.Sub(p.Now()))
		for _, e := range p.nodes {
			e.Driver().SetPolicy(end, compile(t, withBlock(l)).At(end))
		}
		for _, key := range keys {
			p.passes(client(key), 30)
			if banned := p.isBanned(key); banned != (key != "raised") {
				t.Errorf("%s: %s is banned: %t", sharing, key, banned)
			}
		}
	}
}

func TestAnIdleClientShowsItsPlanWhenOverridesMove(t *testing.T) {
	l := perClient("client", 100, "24h", 0)
	l.Overrides = []policy.Override{overrideFor("other", 600, "24h"), {When: []string{isPro}, Rate: &policy.Rate{Requests: 60_000, Per: "24h"}}}
	e := newEngine(t, compile(t, l))
	ask(e, start, sending("a", "x-plan", "pro"))
	e.Driver().SetPolicy(start, compile(t, withBlock(l)))
	if c, _, _ := e.Inspector().Look(start, named("client"), []string{"a"}); c.Quota.Requests != 60_000 {
		t.Errorf("the client has a quota of %d, want 60000", c.Quota.Requests)
	}
}

func TestARevertOfAnOverridesPeriodRestoresTheUsageWhenOverridesMove(t *testing.T) {
	// usedAfterRevert has five steps: use, a quiet time, a mistaken period, more of it, and the revert. From one of them on, the
	// limit has a block.
	usedAfterRevert := func(algorithm, quota string, calls bool, blockFrom int) limit.Amount {
		l := window(algorithm, "Exact", policy.Rate{Requests: 10, Per: "24h"})
		s := &subscriber{t: t, engine: newEngine(t, compile(t, l)), now: noon(time.January, 8)}
		for step, per := range []string{quota, quota, "1h", "1h", quota} {
			l.Overrides = []policy.Override{overrideFor("a", 1000, per)}
			next := l
			if step >= blockFrom {
				next = withBlock(l)
			}
			s.engine.Driver().SetPolicy(s.now, compile(t, next))
			if step == 0 {
				s.call(900)
			} else if calls && per != quota {
				s.call(1)
			}
			s.now = s.now.Add(2 * limit.Hour)
			s.engine.Driver().Tick(s.now, nil)
		}
		return s.balance().Used
	}
	for algorithm, quota := range map[string]string{policy.FixedWindow: "Month", policy.TokenBucket: "720h"} {
		for _, calls := range []bool{false, true} {
			want := usedAfterRevert(algorithm, quota, calls, 0)
			for blockFrom := 1; blockFrom < 5; blockFrom++ {
				if got := usedAfterRevert(algorithm, quota, calls, blockFrom); got != want || got < 850 {
					t.Errorf("%s, calls %t, block from step %d: %d tokens are used, and %d without a move", algorithm, calls, blockFrom, got, want)
				}
			}
		}
	}
}
