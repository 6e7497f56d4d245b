package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// ownPerMinute returns 100 requests a minute, unless the request has another number.
func ownPerMinute(sharing string) policy.Limit {
	l := ownNumbers(sharing)
	l.Rate.Per = "1m"
	l.Rate.From.StartDay = ""
	return l
}

// runToNextMinute stops just after a window has begun.
func (p *pool) runToNextMinute() {
	p.Run(limit.Minute - limit.Span(p.Now())%limit.Minute + 100*limit.Millisecond)
}

func TestAPoolFollowsTheNumberOfAClientInEachMinute(t *testing.T) {
	for sharing, excess := range map[string]int{"": 10, "Exact": 0} {
		for _, holds := range []bool{false, true} {
			for seed := range seeds(4) {
				p := newPool(t, seed, 3, lan, compile(t, ownPerMinute(sharing)))
				p.Run(4 * limit.Second)
				total := 0
				step := func(what string, quota, want int) {
					total += p.useUpWith(holds, func(int) int { return quota })
					if total < want || total > want+excess {
						t.Errorf("sharing %q, holds %v, seed %d, %s: admitted %d in the minute, want %d", sharing, holds, seed, what, total, want)
					}
				}
				nextMinute := func() {
					p.runToNextMinute()
					total = 0
				}
				nextMinute()
				step("at first", 500, 500)
				step("raised", 800, 800)
				step("lowered", 40, 800)
				nextMinute()
				step("the next minute", 300, 300)
				for i := range p.nodes {
					p.stopNode(i, i == int(seed%3))
					p.startNode(i)
					p.Run(3 * limit.Second)
				}
				step("after a rollout with a crash", 700, 700)
				nextMinute()
				step("a number of 0", 0, 0)
				if billed := p.billed(); billed != 0 {
					t.Errorf("sharing %q, holds %v, seed %d: billed %d tokens", sharing, holds, seed, billed)
				}
			}
		}
	}
}

func TestEachClientHasItsOwnNumberPerMinute(t *testing.T) {
	for sharing, tolerance := range map[string]int{"": 2, "Exact": 0} { // a minute repays the overdraft of the one before
		p := newCurrentPool(t, 3, ownPerMinute(sharing))
		for range 3 {
			p.runToNextMinute()
			for _, quota := range []int{7, 40, 250} {
				req := withTerms(fmt.Sprint("client-", quota), quota, 1)
				if got := p.admits(req, 300, 20*limit.Millisecond); got < quota-tolerance || got > quota+tolerance {
					t.Errorf("sharing %q: admitted %d of %d", sharing, got, quota)
				}
			}
		}
	}
}

// The client is busy, so the nodes hold leases under the higher number when it falls.
func TestALowerNumberPerMinuteEndsTheLeases(t *testing.T) {
	p := newCurrentPool(t, 3, ownPerMinute("Exact"))
	p.runToNextMinute()
	if got := p.admits(withTerms("a", 100_000, 1), 3000, 200_000); got < 2900 {
		t.Fatalf("admitted %d of 3000", got)
	}
	p.Run(20 * limit.Millisecond)
	if got := p.admits(withTerms("a", 1000, 1), 300, limit.Millisecond); got > 0 {
		t.Errorf("admitted %d requests above the new number", got)
	}
}

func TestAMinuteKeepsItsUsageWhenItGainsOrLosesFrom(t *testing.T) {
	for _, sharing := range []string{"", "Exact"} {
		computed := ownPerMinute(sharing)
		fixed := computed
		fixed.Rate.From = policy.RateFrom{}
		p := newCurrentPool(t, 3, fixed)
		p.runToNextMinute()
		req := withTerms("a", 100, 1)
		total := 0
		for _, l := range []policy.Limit{computed, fixed} {
			total += p.admits(req, 30, 50*limit.Millisecond)
			p.Run(3 * limit.Second)
			for _, e := range p.nodes {
				e.Driver().SetPolicy(p.Now(), compile(t, l))
			}
			p.Run(3 * limit.Second)
		}
		total += p.admits(req, 100, 50*limit.Millisecond)
		if total != 100 {
			t.Errorf("sharing %q: admitted %d of 100", sharing, total)
		}
	}
}

func TestAnOverrideWithANumberPerMinuteIsBilledByTheMonth(t *testing.T) {
	l := ownNumbers("Exact")
	l.Overrides = []policy.Override{{Key: []string{"a"}, Rate: new(ownPerMinute("").Rate)}}
	p := newCurrentPool(t, 3, l)
	for range 2 {
		p.runToNextMinute()
		p.admits(withTerms("a", 150, 20), 200, 20*limit.Millisecond)
	}
	p.Run(limit.Second)
	if billed := p.billed(); billed != 300 {
		t.Errorf("billed %d tokens, want 300", billed)
	}

	document := *p.snapshot.Document
	document.Paused = true
	paused, err := policy.Compile(&document)
	if err != nil {
		t.Fatal(err)
	}
	charges, _ := new(match.Matcher).Match(paused.Domain("web"), match.Seed{}, withTerms("a", 0, 20), nil)
	if day := charges[0].BillDay; day != 20 {
		t.Errorf("in a pause, a client with the number 0 is billed from day %d, want 20", day)
	}
}
