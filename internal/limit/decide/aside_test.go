package decide_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// maySpareTokens reports whether a change may count fewer tokens of a steady client.
func maySpareTokens(from, to *decide.Params) bool {
	return from.Algorithm() != to.Algorithm() && !to.Slides() && from.Per() == to.Per() && to.Per() < limit.Day
}

// checkSpared checks that such a change frees only tokens that the old limit would have allowed too.
func checkSpared(t *rapid.T, state decide.State, now limit.Instant, from, to *decide.Params) {
	next := decide.Rescale(state, now, from, to)
	counted := to.Used(next, now)
	if to.IsFixed() {
		if want := min(from.Used(state, to.WindowEnd(now)), to.Burst()); counted < want {
			t.Fatalf("%d tokens count in the fixed window, but %d would have outlasted it", counted, want)
		}
		return
	}
	if got, want := counted+to.Aside(next, now), from.Used(state, now); got != want {
		t.Fatalf("%d tokens count or are set aside, want %d", got, want)
	}
	most := from.Describe(state, now).Remaining
	if got := to.Burst() - counted; got > most {
		t.Fatalf("%d tokens are left after the change, and %d before", got, most)
	}
}

// leftInPreviousWindow returns how many tokens a change to a fixed window omits, because they were used before its start.
func leftInPreviousWindow(t *rapid.T, state decide.State, now limit.Instant, from, to *decide.Params) limit.Amount {
	if !maySpareTokens(from, to) || !to.IsFixed() {
		return 0
	}
	checkSpared(t, state, now, from, to)
	next := decide.Rescale(state, now, from, to)
	return max(0, from.Used(state, now)-to.Used(next, now)-to.Aside(next, now))
}

func TestRescaleKeepsUsedTokens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		from, to := params(t), params(t)
		state, now := history(t, &from)
		used := from.Used(state, now)
		next := decide.Rescale(state, now, &from, &to)
		if from == to && next != state {
			t.Fatal("no change changed the state")
		}
		counted := to.Used(next, now)
		if maySpareTokens(&from, &to) && counted < min(used, to.Burst()) {
			checkSpared(t, state, now, &from, &to)
			return
		}
		if counted+to.Aside(next, now) != used && used < 1<<30 {
			t.Fatalf("%d tokens count after the change and %d are set aside, want %d in all", counted, to.Aside(next, now), used)
		}
		if from != to && !to.Slides() && counted != min(used, to.Burst()) {
			t.Fatalf("%d tokens count after the change, want at most the burst of %d", counted, to.Burst())
		}
	})
}

func TestALimitLoweredForAMoment(t *testing.T) {
	month := calendar(10000, decide.Month)
	minute := limit.Minute
	for _, c := range []struct {
		name        string
		params, low decide.Params
		used        limit.Amount
		passed      limit.Span
		left        limit.Amount
	}{
		{"a bucket", bucket(10000, limit.Hour, 10000), bucket(100, limit.Hour, 100), 9000, 0, 1000},
		{"a bucket refills at the lower rate", bucket(10000, limit.Hour, 10000), bucket(100, limit.Hour, 100), 9000, 6 * minute, 1010},
		{"a bucket that would be full again", bucket(10000, limit.Hour, 10000), bucket(1, limit.Hour, 1), 5000, 31 * minute, 9999},
		{"a fixed window", fixed(10000, limit.Hour), fixed(100, limit.Hour), 9000, minute, 1000},
		{"a fixed window that ends meanwhile", fixed(10000, limit.Hour), fixed(100, limit.Hour), 9000, limit.Hour, 10000},
		{"a sliding window", sliding(10000, limit.Hour), sliding(100, limit.Hour), 9000, minute, 1000},
		{"a calendar window", month, calendar(100, decide.Month), 9000, limit.Hour, 1000},
		{"a month that becomes a minute", month, fixed(100, minute), 9000, 10 * minute, 1100},
		{"another algorithm", month, bucket(100, limit.Second, 100), 9000, minute, 1100},
	} {
		t.Run(c.name, func(t *testing.T) {
			state := c.params.Debit(decide.State{}, start, c.used)
			state = decide.Rescale(state, start, &c.params, &c.low)
			if r := c.low.Describe(state, start); r.Remaining != 0 || r.ResetAfter > c.low.Per()*4/3 {
				t.Errorf("the lower limit returns %+v, want no tokens left for at most one period", r)
			}
			now := start.Add(c.passed)
			state = decide.Rescale(state, now, &c.low, &c.params)
			if c.params.Describe(state, now).Remaining != c.left {
				t.Errorf("%d tokens are left after the limit was raised again, want %d", c.params.Describe(state, now).Remaining, c.left)
			}
			if idle := c.params.IdleAt(state); c.left < c.params.Burst() && idle <= now {
				t.Error("the state is idle while tokens are in use")
			}
		})
	}
}

// A limit that is lowered and raised again never has more tokens left than one that did not change,
// apart from the refill by the rates in between.
func TestNoSequenceOfChangesRefundsTokens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := params(t)
		state, now := history(t, &p)
		same := state
		refilled := limit.Amount(0)
		in := p
		for range rapid.IntRange(1, 6).Draw(t, "changes") {
			next := params(t)
			if next.Slides() { // it drops what is older than its window
				next = p
			}
			if next == in {
				continue
			}
			full := in.IdleAt(state)
			if next.Calendar() != 0 && next.Calendar() == in.Calendar() { // a new start day ends the period
				full = next.WindowEnd(now)
			}
			refilled += leftInPreviousWindow(t, state, now, &in, &next)
			state = decide.Rescale(state, now, &in, &next)
			in = next
			for range rapid.IntRange(0, 4).Draw(t, "charges") {
				later := now.Add(limit.Span(rapid.Int64Range(0, int64(in.Per())/3).Draw(t, "gap")))
				if in.Aside(state, later) < in.Aside(state, now) && later < full {
					t.Fatal("tokens expired before the old limit had refilled them")
				}
				refilled += in.Used(state, now) + in.Aside(state, now) - in.Used(state, later) - in.Aside(state, later)
				now = later
				n := limit.Amount(rapid.Int64Range(0, int64(in.Burst())).Draw(t, "cost"))
				if taken, ok := in.Take(state, now, n); ok {
					state = taken
					same = p.Debit(same, now, n)
				} else if taken != state {
					t.Fatal("a denied call changed the state")
				}
			}
		}
		refilled += leftInPreviousWindow(t, state, now, &in, &p)
		state = decide.Rescale(state, now, &in, &p)
		const rounding = 7 // a change may round up, and refill is rounded down
		if got, want := p.Used(state, now)+p.Aside(state, now), p.Used(same, now); got < want-refilled-rounding && want < 1<<30 {
			t.Fatalf("%d tokens are used after the changes, want at least %d, after a refill of %d", got, want, refilled)
		}
	})
}

// Requests with different limits change the rate at each call.
func TestFrequentChangesKeepTheRefill(t *testing.T) {
	a, b := bucket(10, limit.Second, 100), bucket(10, limit.Second, 90)
	state := a.Debit(decide.State{}, start, 80)
	now := start
	for range 500 {
		now = now.Add(limit.Millisecond)
		state = decide.Rescale(state, now, &a, &b)
		a, b = b, a
	}
	if left := a.Level(state, now); left < 24.99 || left > 25.01 {
		t.Errorf("%v tokens are left after half a second, want 25", left)
	}
}

func TestARefundIncludesTokensSetAside(t *testing.T) {
	for _, p := range []decide.Params{bucket(1000, limit.Hour, 1000), fixed(1000, limit.Hour)} {
		low := fixed(10, limit.Hour)
		state := decide.Rescale(p.Debit(decide.State{}, start, 900), start, &p, &low)
		state, _ = low.Take(state, start, -110)
		state = decide.Rescale(state, start, &low, &p)
		if p.Used(state, start) != 790 {
			t.Errorf("%d tokens are used after a refund of 110, want 790", p.Used(state, start))
		}
	}
}

// Another node sets the same tokens aside, for the same time or a little longer.
func TestAsideCode(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := params(t)
		low := fixed(1, limit.Minute)
		state, now := history(t, &p)
		state = decide.Rescale(state, now, &p, &low)
		code := low.AsideCode(state, now)
		if code >= 1<<decide.AsideCodeBits {
			t.Fatalf("the code %x has more than %d bits", code, decide.AsideCodeBits)
		}
		there := low.SetAside(low.Debit(decide.State{}, now, low.Used(state, now)), now, code)
		const mostInCode = 1<<30 - 1
		if got, want := low.Aside(there, now), min(low.Aside(state, now), mostInCode); got != want {
			t.Fatalf("%d tokens are set aside there, %d here", got, want)
		}
		here, late := low.IdleAt(state), low.IdleAt(there)
		if code == 0 {
			return
		}
		if late < here || late.Sub(here) > limit.Second+here.Sub(now)/1000 {
			t.Fatalf("they expire in %v there, and in %v here", late.Sub(now).Duration(), here.Sub(now).Duration())
		}
	})
}

func TestUsageAboveALoweredQuotaEndsWithItsWindow(t *testing.T) {
	high, err := decide.FixedWindow(800, limit.Minute)
	if err != nil {
		t.Fatal(err)
	}
	low := high.With(40, 1)
	now := limit.Instant(1000*limit.Minute + limit.Second)
	s := high.Debit(decide.State{}, now, 801) // the overdraft lasts into the next window
	s = decide.Rescale(s, now, &high, &low)
	for at, want := range map[limit.Instant]limit.Amount{now.Add(limit.Second): 800, now.Add(limit.Minute): 0} {
		if used := high.Used(decide.Rescale(s, at, &low, &high), at); used != want {
			t.Errorf("after a raise %v later, %d tokens are used, want %d", at.Sub(now).Duration(), used, want)
		}
	}
}
