package engine_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// hourly returns a capacity of 10,000 an hour. For the first 29 requests the water level stays at the
// capacity, so each token has a price of 1.
func hourly() policy.Limit { return capacityOf(10_000, "1h", 0) }

// drain lets ten new clients ask for the whole burst each, and returns the tokens that the limit admits.
func drain(e *engine.Engine, prefix string) (tokens limit.Amount) {
	for i := range 1000 {
		if !ask(e, start, requestOf(fmt.Sprint(prefix, i/100), 100)).Applied[0].Denied {
			tokens += 100
		}
	}
	return tokens
}

func wantTokens(t *testing.T, what string, got, lowest, highest limit.Amount) {
	t.Helper()
	if got < lowest || got > highest {
		t.Errorf("%s: %d tokens, want %d to %d", what, got, lowest, highest)
	}
}

func TestFairShareAnswersTellTheTruth(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		l := hourly()
		if rapid.Bool().Draw(rt, "always") {
			l.Charge = policy.Always
		}
		e := newEngine(t, compile(t, l))
		now := start
		admits := func(at limit.Instant, name string, cost limit.Amount) bool {
			var ans request.Answer
			e.Inspector().Try(at, requestOf(name, cost), &ans)
			return ans.Outcome == request.Admitted
		}
		for range 25 {
			now = now.Add(limit.Span(rapid.Int64Range(0, int64(limit.Minute)).Draw(rt, "pause")))
			name := fmt.Sprint(rapid.IntRange(0, 4).Draw(rt, "client"))
			cost := limit.Amount(rapid.IntRange(0, 4000).Draw(rt, "cost"))
			var tried request.Answer
			e.Inspector().Try(now, requestOf(name, cost), &tried)
			v := ask(e, now, requestOf(name, cost)).Verdict
			switch {
			case v != tried.Verdict:
				rt.Fatalf("the verdict is %+v, but that of Try %+v", v, tried.Verdict)
			case v.Remaining > 0 && !admits(now, name, v.Remaining):
				rt.Fatalf("%+v: the remaining tokens are denied", v)
			case admits(now, name, v.Remaining+1) && (l.Charge == "" || v.Remaining == 0):
				rt.Fatalf("%+v: more than the remaining tokens are admitted", v)
			case v.Denied && !admits(now.Add(v.RetryAfter), name, cost):
				rt.Fatalf("%+v: the retry is denied", v)
			case v.Denied && v.RetryAfter > 3*limit.Second && admits(now.Add(v.RetryAfter-3*limit.Second), name, cost):
				rt.Fatalf("%+v: an earlier retry is admitted", v)
			}
		}
	})
}

func TestFairShareInModeShadow(t *testing.T) {
	l := hourly()
	l.Mode = policy.Shadow
	snapshot := compile(t, l)
	e := newEngine(t, snapshot)
	tokens := drain(e, "a")
	wantTokens(t, "would be admitted", tokens, 8000, 10_000)
	if u := e.Inspector().Report().Usage[snapshot.Meters[0].Limit]; u.Admitted != int64(tokens) || u.Limited != 100_000-u.Admitted {
		t.Errorf("the usage is %+v, want %d admitted and the rest limited", u, tokens)
	}
	if ask(e, start, requestOf("b", 5000)).Outcome == request.Denied {
		t.Error("a shadow limit denies")
	}
}

func TestADenialByTheTotalChargesNoOtherLimit(t *testing.T) {
	for _, charge := range []string{"", policy.Always} {
		l := hourly()
		l.Charge = charge
		snapshot := compile(t, l, total("other", 1_000_000, "1h"))
		e := newEngine(t, snapshot)
		tokens := drain(e, "a")
		wantTokens(t, "admitted with charge "+charge, tokens, 8000, 10_000)
		other := snapshot.Limit(policy.Name{Namespace: "shop", Policy: "web", Limit: "other"})
		wantTokens(t, "the other limit counts", limit.Amount(e.Inspector().Report().Usage[other.ID].Admitted), tokens, tokens)
	}
}

func TestADenialByAnotherLimitCostsNoShare(t *testing.T) {
	e := newEngine(t, compile(t, hourly(), perClient("other", 7000, "1h", 0)))
	ask(e, start, requestOf("first", 7000))
	for _, cost := range []limit.Amount{1, 7001} { // the total has room, and has none
		before := ask(e, start, requestOf("first", 0)).Applied[0]
		if ans := ask(e, start, requestOf("first", cost)); ans.Outcome != request.Denied {
			t.Fatalf("a cost of %d is admitted", cost)
		}
		if after := ask(e, start, requestOf("first", 0)).Applied[0]; after != before {
			t.Errorf("a cost of %d changes %+v to %+v", cost, before, after)
		}
	}
	if v := ask(e, start, requestOf("second", 7001)).Applied[0]; !v.Denied || v.ResetAfter != 0 {
		t.Errorf("a client that both limits deny has %+v, want a full bucket", v)
	}
}

func TestSettlementsCorrectTheTotal(t *testing.T) {
	for cost, want := range map[limit.Amount][2]limit.Amount{0: {8000, 10_000}, 9000: {500, 1000}} {
		e := newEngine(t, compile(t, hourly()))
		r := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 4}, Timeout: limit.Minute}
		if _, err := e.Reserve(start, requestOf("holder", 5000), &request.Answer{}, r, nil); err != nil {
			t.Fatal(err)
		}
		e.AskHold(start, hold.Ask{Op: hold.Settle, Hold: r.Hold, Number: 9, Cost: cost}, nil)
		wantTokens(t, fmt.Sprint("left after a real cost of ", cost), drain(e, "a"), want[0], want[1])
	}
}

func TestTheTotalSurvivesAChangeOfThePolicy(t *testing.T) {
	e := newEngine(t, compile(t, hourly()))
	used := drain(e, "a")
	e.Driver().SetPolicy(start, compile(t, capacityOf(20_000, "1h", 0)))
	wantTokens(t, "admitted in all", used+drain(e, "b"), 16_000, 20_000)
}

func TestTheTotalSurvivesARestartWithStorage(t *testing.T) {
	boot := func() *engine.Engine {
		e, err := engine.New(engine.Options{Node: "a", KeepOwn: true})
		if err != nil {
			t.Fatal(err)
		}
		e.Driver().SetPolicy(start, compile(t, hourly()))
		return e
	}
	before, after := boot(), boot()
	used := drain(before, "a")
	before.Storage().TakeOwn(func(o *account.Own) {
		id := estimate.ID{Key: o.Key, Limit: o.Limit, Variant: o.Variant}
		after.Storage().ChargeAgain(start, id, func(*decide.Params) limit.Amount { return o.Tokens }, false)
	})
	wantTokens(t, "admitted in all", used+drain(after, "b"), 8000, 10_000)
}

func TestConcurrentRequestsDoNotShareTokensOfTheTotal(t *testing.T) {
	snapshot := compile(t, hourly())
	var e *engine.Engine
	for round := range 3500 {
		if round%7 == 0 { // before the water level falls
			e = newEngine(t, snapshot)
		}
		now := start.Add(limit.Span(round) * 2 * limit.Hour)
		var admitted atomic.Int32
		var clients sync.WaitGroup
		for i := range 4 {
			clients.Go(func() {
				if ask(e, now, requestOf(fmt.Sprint(i), 6000)).Outcome == request.Admitted {
					admitted.Add(1)
				}
			})
		}
		clients.Wait()
		if admitted.Load() != 1 {
			t.Fatalf("round %d: %d requests for 6000 of 10000 tokens are admitted", round, admitted.Load())
		}
	}
}

// The two clients of one request together cost more than the total has.
func TestDescriptorsDoNotShareTokensOfTheTotal(t *testing.T) {
	l := hourly()
	l.Key = []string{"descriptor['user']"}
	req := requestOf("", 6000)
	for _, user := range []string{"a", "b"} {
		req.Descriptors = append(req.Descriptors, request.Descriptor{Entries: []request.Entry{{Key: "user", Value: user}}})
	}
	if ans := ask(newEngine(t, compile(t, l)), start, req); ans.Outcome != request.Denied || len(ans.Applied) != 2 {
		t.Errorf("the outcome is %v, with %d verdicts", ans.Outcome, len(ans.Applied))
	}
}
