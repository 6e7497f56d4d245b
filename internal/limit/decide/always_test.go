package decide_test

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// A cost that is known only after the work counts in full. The overdraft denies what follows.
func TestChargeAlways(t *testing.T) {
	for name, tc := range map[string]struct {
		params  decide.Params
		retries limit.Span // until one token is left again after 25 of 10
	}{
		"bucket":         {bucket(10, limit.Second, 10), 1600 * limit.Millisecond},
		"fixed window":   {fixed(10, limit.Second), 2 * limit.Second},
		"sliding window": {sliding(10, limit.Second), limit.Second + 162761},
		"month":          {calendar(10, decide.Month), date(2025, 12, 1, 0, 0, 0).Sub(start)},
	} {
		t.Run(name, func(t *testing.T) {
			p := tc.params.ChargeAlways()
			state, admitted := p.Take(decide.State{}, start, 9)
			if !admitted {
				t.Fatal("the first cost is denied")
			}
			state, admitted = p.Take(state, start, 16)
			if !admitted {
				t.Fatal("a cost is denied although a token is left")
			}
			for _, cost := range []limit.Amount{0, 1, 100} {
				_, admitted = p.Take(state, start, cost)
				if admitted {
					t.Errorf("cost %d is admitted with an overdraft", cost)
				}
				if got := p.RetryAfter(state, start, cost); got != tc.retries {
					t.Errorf("cost %d: retry after %v, want %v", cost, got.Duration(), tc.retries.Duration())
				}
			}
			if next, _ := p.Take(state, start, 100); p.Used(next, start) != 125 {
				t.Errorf("used %d after a denied cost, want 125", p.Used(next, start))
			}
		})
	}
}

func TestChargeAlwaysCountsEachCost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := params(t).ChargeAlways()
		state := decide.State{}
		used := limit.Amount(0)
		for range rapid.IntRange(1, 10).Draw(t, "calls") {
			cost := limit.Amount(rapid.Int64Range(0, 2*int64(p.Burst())).Draw(t, "cost"))
			if countsLess(&p, used+cost) {
				return
			}
			next, admitted := p.Take(state, start, cost)
			if admitted != (used < p.Burst()) {
				t.Fatalf("cost %d with %d of %d used: admitted %v", cost, used, p.Burst(), admitted)
			}
			state = next
			used += cost
			if got := p.Used(state, start); got != used {
				t.Fatalf("used %d, want %d", got, used)
			}
		}
	})
}

// countsLess reports whether a counter may forget a part of so many tokens: a bucket counts a century
// of refill, and a sliding window 32 bits.
func countsLess(p *decide.Params, used limit.Amount) bool {
	if p.Slides() {
		return used > math.MaxUint32
	}
	return float64(used)*float64(p.Per())/float64(p.Requests()) > float64(decide.MaxFill)
}

// A change of the rate keeps the debt of a client, but causes none.
func TestRescaleKeepsDebts(t *testing.T) {
	old, next := bucket(100, limit.Hour, 100).ChargeAlways(), bucket(50, limit.Hour, 50).ChargeAlways()
	for used, want := range map[limit.Amount]limit.Amount{40: 40, 80: 50, 130: 80} {
		state := decide.Rescale(old.Debit(decide.State{}, start, used), start, &old, &next)
		if got := next.Used(state, start); got != want {
			t.Errorf("%d of 100 used: %d of 50 after the change, want %d", used, got, want)
		}
	}
}
