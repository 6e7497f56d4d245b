package engine_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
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
