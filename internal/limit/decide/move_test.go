package decide_test

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

func TestLevels(t *testing.T) {
	ms := limit.Millisecond
	s := limit.Second
	for _, c := range []struct {
		name   string
		params decide.Params
		gone   limit.Amount // used at start
		at     limit.Span
		want   float64
	}{
		{"an unused counter is full", bucket(10, s, 3), 0, 0, 3},
		{"a bucket has fractions of tokens", bucket(10, s, 3), 3, 250 * ms, 2.5},
		{"a bucket fills to its burst", bucket(10, s, 3), 3, s, 3},
		{"an overdraft is below zero", bucket(10, s, 3), 13, 100 * ms, -9},
		{"a third of a second", bucket(3, s, 1), 1, 333333333, .999999999},
		{"a time before the epoch", bucket(10, s, 3), 0, -limit.Span(start), 3},
		{"a window does not refill before its end", fixed(10, 10*s), 4, 9 * s, 6},
		{"a window is full again", fixed(10, 10*s), 4, 10 * s, 10},
		{"the overdraft of a window is carried over", fixed(10, 10*s), 25, 10 * s, -5},
		{"a sliding window has three sub-windows", sliding(600, 3*s), 600, 3*s + 500*ms, 300},
		{"a calendar day", calendar(1000, decide.Day), 1, 0, 999},
	} {
		t.Run(c.name, func(t *testing.T) {
			state := c.params.Debit(decide.State{}, start, c.gone)
			if got := c.params.Level(state, start.Add(c.at)); math.Abs(got-c.want) > 1e-6 {
				t.Errorf("Level() = %v, want %v", got, c.want)
			}
		})
	}
}

// Level returns burst - Used with fractions, which Used rounds up.
func TestLevelAgreesWithUsed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := params(t)
		state, now := history(t, &p)
		level := p.Level(state, now)
		whole := float64(p.Burst()) - float64(p.Used(state, now))
		if off := level - whole; off < -1e-6*math.Abs(level) || off >= 1+1e-6*math.Abs(level) {
			t.Fatalf("Level() = %v, with %v whole tokens left", level, whole)
		}
	})
}

func TestMove(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := params(t)
		state, now := history(t, &p)
		n := limit.Amount(rapid.Int64Range(1, 2*int64(p.Burst())).Draw(t, "tokens"))
		if got, want := p.Move(state, now, n), p.Debit(state, now, n); got != want {
			t.Fatalf("Move(%d) = %v, Debit() = %v", n, got, want)
		}
		back, _ := p.Take(state, now, -n)
		if got := p.Move(state, now, -n); got != back {
			t.Fatalf("Move(%d) = %v, Take() = %v", -n, got, back)
		}
		if p.Move(state, now, 0) != state {
			t.Fatal("Move(0) changed the state")
		}
		before := p.Used(state, now)
		there := p.Move(p.Move(state, now, n), now, -n)
		if got := p.Used(there, now); got != before {
			t.Fatalf("%d tokens are used after a charge of %d and its refund, want %d", got, n, before)
		}
	})
}

func TestPartsOfAToken(t *testing.T) {
	slow := bucket(5, limit.Minute, 5)
	s := slow.Debit(decide.State{}, start, 3)
	s = slow.MovePart(s, start, .75)
	if got := slow.Level(s, start); math.Abs(got-1.25) > 1e-6 {
		t.Errorf("%v of five tokens are left, want 1.25", got)
	}
	if s, ok := slow.Take(s, start.Add(8*limit.Second), 1); !ok {
		t.Error("a cost of 1 was denied with 1.92 tokens left")
	} else if _, ok := slow.Take(s, start.Add(8*limit.Second), 1); ok {
		t.Error("a cost of 2 was admitted with 1.92 tokens left")
	}
	if got := slow.MovePart(s, start, 0); got != s {
		t.Error("MovePart(0) changed the state")
	}
	if got, want := slow.Level(slow.MovePart(s, start, 7), start), slow.Level(s, start)-1; math.Abs(got-want) > 1e-6 {
		t.Errorf("MovePart took more than one token: %v are left, want %v", got, want)
	}
	window := fixed(10, limit.Minute)
	s = window.Debit(decide.State{}, start, 3)
	for part, want := range map[float64]limit.Amount{0: 3, .25: 3, .75: 4, 1: 4} {
		if got := window.Used(window.MovePart(s, start, part), start); got != want {
			t.Errorf("after %v of a token, the window contains %d, want %d", part, got, want)
		}
	}
}

// DebitAll gives the state of one counter that has got the tokens of both.
func TestDebitAll(t *testing.T) {
	s := limit.Second
	for _, p := range []decide.Params{sliding(100, 3*s), fixed(100, 10*s)} {
		var both decide.State
		var parts [2]decide.State
		now := start
		for i := range 30 {
			now = now.Add(700 * limit.Millisecond)
			both, parts[i%3/2] = p.Debit(both, now, limit.Amount(i%5)), p.Debit(parts[i%3/2], now, limit.Amount(i%5))
			sum := p.DebitAll(parts[0], now, parts[1])
			for at := now; at < now.Add(4*s); at = at.Add(s / 2) {
				if got, want := p.Used(sum, at), p.Used(both, at); got != want {
					t.Fatalf("%v after step %d: %d tokens are used %v later, want %d", p.Algorithm(), i, got, at.Sub(now).Duration(), want)
				}
			}
		}
	}
}

func TestNewestKeepsTheLastTokensAndTheirTimes(t *testing.T) {
	s := limit.Second
	for _, p := range []decide.Params{sliding(100, 3*s), fixed(100, 100*s)} {
		var all, last decide.State
		now := start
		for i := range 5 {
			now = now.Add(500 * limit.Millisecond)
			all = p.Debit(all, now, 4)
			if i >= 2 {
				last = p.Debit(last, now, 4)
			}
		}
		for at := now; at < now.Add(4*s); at = at.Add(s / 2) {
			if got, want := p.Used(p.Newest(all, now, 12), at), p.Used(last, at); got != want {
				t.Errorf("%v: %d tokens are used %v later, want %d", p.Algorithm(), got, at.Sub(now).Duration(), want)
			}
		}
	}
}
