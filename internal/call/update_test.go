package call

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func oneSlot(timeout string) policy.Limit {
	return policy.Limit{InFlight: &policy.InFlight{Requests: 1, Timeout: timeout}}
}

// perYear returns a limit that refills nothing during a test.
func perYear(requests int64) policy.Limit {
	return policy.Limit{Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: requests, Per: "8760h"}}
}

// left returns what each limit has left.
func left(f *Frontend) (all [2]limit.Amount) {
	var ans request.Answer
	f.Engine.Driver().Tick(f.Runner.now(), nil)
	f.Decide(&request.Request{Domain: "web", HTTP: &request.HTTP{}}, &ans)
	for i, v := range ans.Applied {
		all[i] = v.Remaining
	}
	return all
}

func reserve(t *testing.T, f *Frontend, req *request.Request, timeout time.Duration) (handle string) {
	t.Helper()
	handle, err := f.Reserve(req, new(request.Answer), timeout)
	if handle == "" {
		t.Fatalf("the reservation is not granted (%v)", err)
	}
	return handle
}

func TestWhatTheEndOfAHoldRefunds(t *testing.T) {
	type ending func(*Frontend, *Reserve)
	settle := func(cost int64) ending {
		return func(f *Frontend, r *Reserve) { _ = f.Settle(t.Context(), r.Handle(), cost) }
	}
	end := func(cost int64) ending {
		return func(f *Frontend, r *Reserve) { f.exchangeOf(r).EndWithCost(cost, nil, nil) }
	}
	rate := []policy.Limit{perYear(100)}
	both := []policy.Limit{perYear(100), oneSlot("1h")}
	for name, c := range map[string]struct {
		limits []policy.Limit
		end    ending
		want   [2]limit.Amount
	}{
		"0 without a slot":       {rate, settle(0), [2]limit.Amount{100}},
		"0 with a slot":          {both, settle(0), [2]limit.Amount{100, 1}},
		"a cost with a slot":     {both, settle(5), [2]limit.Amount{95, 1}},
		"the caller has left":    {both, func(f *Frontend, r *Reserve) { r.Cancel(f.Runner.now()) }, [2]limit.Amount{100, 1}},
		"a proxy finds 0":        {both, end(0), [2]limit.Amount{100, 1}},
		"a proxy finds no cost":  {both, end(-1), [2]limit.Amount{40, 1}},
		"the same without slots": {rate, end(-1), [2]limit.Amount{40}},
	} {
		f, req := alone(t, c.limits...)
		req.Cost = 60
		op := &Reserve{Check: Check{Engine: f.Engine, Request: req, Answer: new(request.Answer)}, Reservation: newReservation(time.Hour)}
		if err := f.Runner.Run(nil, op); err != nil || !op.granted {
			t.Fatalf("%s: the reservation is not granted (%v)", name, err)
		}
		c.end(f, op)
		if left(f) != c.want {
			t.Errorf("%s: %v are left, want %v", name, left(f), c.want)
		}
	}
}

// After ErrHoldExpired, a caller sends its cost again.
func TestAnExpiredSlotDoesNotFailItsHold(t *testing.T) {
	for _, wait := range []time.Duration{2 * time.Second, 5 * time.Minute} { // the second is after the slot is forgotten
		synctest.Test(t, func(t *testing.T) {
			f, req := alone(t, perYear(100), oneSlot("1s"))
			handle := reserve(t, f, req, time.Hour)
			for range 2 {
				time.Sleep(wait)
				left(f)
			}
			if err := errors.Join(f.Renew(t.Context(), handle, time.Hour), f.Settle(t.Context(), handle, 30)); err != nil || left(f)[0] != 70 {
				t.Errorf("after %v: %v are left, want 70 tokens (%v)", wait, left(f), err)
			}
		})
	}
}

func TestACanceledReservationReturnsItsFinalCosts(t *testing.T) {
	input, requests := perYear(100), perYear(100)
	input.Key = []string{"descriptor['input']"}
	requests.Cost = "7"
	f, req := alone(t, input, requests)
	req.Descriptors = []request.Descriptor{{Entries: []request.Entry{{Key: "input"}}, Cost: 60, HasCost: true}, {}}
	op := &Reserve{Check: Check{Engine: f.Engine, Request: req, Answer: new(request.Answer)}, Reservation: newReservation(time.Hour)}
	if err := f.Runner.Run(nil, op); err != nil || !op.granted {
		t.Fatalf("the reservation is not granted (%v)", err)
	}
	op.Cancel(f.Runner.now())
	var ans request.Answer
	f.Decide(req, &ans)
	if ans.Applied[0].Remaining != 100-7 || ans.Applied[1].Remaining != 100-60 {
		t.Errorf("the next request leaves %+v", ans.Applied)
	}
}

func TestASlotEndsWithTheTimeoutOfItsCaller(t *testing.T) {
	for _, c := range []struct {
		caller limit.Span
		lasts  time.Duration
	}{{5 * limit.Second, 5 * time.Second}, {0, time.Minute}, {limit.Hour, time.Minute}} {
		synctest.Test(t, func(t *testing.T) {
			f, req := alone(t, oneSlot("1m"))
			req.MaxDuration = c.caller
			reserve(t, f, req, 5*time.Second)
			time.Sleep(c.lasts - time.Second)
			before := left(f)[0]
			time.Sleep(2 * time.Second)
			if after := left(f)[0]; before != 0 || after != 1 {
				t.Errorf("timeout %v: %d slots are free before %v, and %d after it", c.caller.Duration(), before, c.lasts, after)
			}
		})
	}
}

// An enforcer with an empty volume may start first, and gets the pool's hash seed later. Callers don't repeat a 404.
func TestAHandleOfAnotherSeedIsRepeatedInAMinority(t *testing.T) {
	f, req := alone(t, perYear(100))
	handle := reserve(t, f, req, time.Hour)
	for expected, want := range map[int]error{1: ErrHoldUnknown, 3: ErrNoAnswer} {
		other, err := engine.New(engine.Options{Node: "b", Seed: match.Seed{1}})
		if err != nil {
			t.Fatal(err)
		}
		now := f.Runner.now()
		other.Driver().SetView(now, gossip.View{Expected: expected})
		if _, err := ParseHandle(now.Add(limit.Minute), other, handle); !errors.Is(err, want) {
			t.Errorf("in a pool of %d: %v, want %v", expected, err, want)
		}
	}
}
