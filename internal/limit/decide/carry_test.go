package decide_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// eachChange runs a test for each change of algorithm at one rate.
func eachChange(t *testing.T, requests limit.Amount, per limit.Span, test func(t *testing.T, from, to *decide.Params)) {
	algorithms := map[string]decide.Params{
		"bucket":         bucket(requests, per, requests),
		"shallow bucket": bucket(requests, per, 1+requests/6),
		"fixed":          fixed(requests, per),
		"sliding":        sliding(requests, per),
		"strict":         strict(requests, per),
	}
	for before, from := range algorithms {
		for after, to := range algorithms {
			if from.Algorithm() != to.Algorithm() {
				t.Run(fmt.Sprintf("%d per %v/%s to %s", requests, per.Duration(), before, after), func(t *testing.T) { test(t, &from, &to) })
			}
		}
	}
}

// deniedAcross returns how many requests a steady client loses from the start until two periods after a change.
func deniedAcross(from, to *decide.Params, percent int, changeAt limit.Instant) (denied int) {
	gap := from.Per() * 100 / limit.Span(percent) / limit.Span(from.Requests())
	var state decide.State
	p := from
	for now := start; now < changeAt.Add(2*to.Per()); now = now.Add(gap) {
		if now >= changeAt {
			state = decide.Rescale(state, changeAt, p, to)
			p = to
		}
		var admitted bool
		state, admitted = p.Take(state, now, 1)
		if !admitted {
			denied++
		}
	}
	return denied
}

func checkSteadyAcross(t *testing.T, from, to *decide.Params) {
	for _, percent := range []int{50, 80, 90} {
		for i := range limit.Span(100) {
			after := i * from.Per() / 23
			if denied := deniedAcross(from, to, percent, start.Add(after)); denied > 0 {
				t.Fatalf("a client at %d %% loses %d requests by a change after %v", percent, denied, after.Duration())
			}
		}
	}
}

func TestAChangeOfAlgorithmDeniesNoSteadyClient(t *testing.T) {
	for _, requests := range []limit.Amount{30, 64, 300} {
		eachChange(t, requests, limit.Minute, checkSteadyAcross)
	}
}

func TestALongerSlidingWindowDeniesNoSteadyClient(t *testing.T) {
	for _, from := range []decide.Params{fixed(30, limit.Minute), sliding(30, limit.Minute), strict(30, limit.Minute)} {
		for _, to := range []decide.Params{sliding(60, 2*limit.Minute), strict(60, 2*limit.Minute)} {
			checkSteadyAcross(t, &from, &to)
		}
	}
}

func TestAChangeOfAlgorithmGrantsNoNewQuota(t *testing.T) {
	for _, requests := range []limit.Amount{2, 5, 30, 1000, decide.MaxRequests} {
		eachChange(t, requests, limit.Minute, func(t *testing.T, from, to *decide.Params) {
			if from.Burst() < requests {
				return // the new limit has a higher burst
			}
			for second := range limit.Span(60) {
				usedAt := start.Add(second * limit.Second)
				state := from.Debit(decide.State{}, usedAt, requests)
				now := usedAt.Add(1500 * limit.Millisecond)
				next := decide.Rescale(state, now, from, to)
				if to.Slides() { // its tokens must not leave a moment later either
					now = now.Add(10 * limit.Second)
				}
				before := from.Describe(state, now).Remaining
				after := to.Describe(next, now).Remaining
				if from.Algorithm() == decide.Bucket && to.Algorithm() == decide.Sliding {
					before += requests / 12 // the estimate spreads the tokens over their whole sub-window
				}
				if after > before {
					t.Fatalf("second %d: %d tokens are left after the change, and %d before", second, after, before)
				}
			}
		})
	}
}

func TestALongQuotaKeepsItsUsageUnderAnotherAlgorithm(t *testing.T) {
	check := func(t *testing.T, from, to *decide.Params) {
		var state decide.State
		for hour := range limit.Span(72) {
			now := start.Add(hour * limit.Hour)
			state = from.Debit(state, now, 3)
			want := min(from.Used(state, now), to.Burst())
			if got := to.Used(decide.Rescale(state, now, from, to), now); got != want {
				t.Fatalf("hour %d: %d tokens are used after the change, want %d", hour, got, want)
			}
		}
	}
	eachChange(t, 100, limit.Day, check)
	day := calendar(100, decide.Day)
	window := sliding(100, limit.Day)
	check(t, &day, &window)
	check(t, &window, &day)
}
