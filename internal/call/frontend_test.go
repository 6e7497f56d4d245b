package call

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

func compile(t *testing.T, limits ...policy.Limit) *policy.Snapshot {
	t.Helper()
	for i := range limits {
		limits[i].Name = fmt.Sprint("limit-", i)
	}
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web", Limits: limits, Usage: policy.OpenAI,
	}}})
	if err != nil {
		t.Fatal(err)
	}
	return snapshot
}

// alone returns a front end of an engine without peers, and a request for its limits.
func alone(t *testing.T, limits ...policy.Limit) (*Frontend, *request.Request) {
	t.Helper()
	now := clock.New().Now
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000, Born: now()})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetView(now(), gossip.View{Expected: 1})
	e.Driver().SetPolicy(now(), compile(t, limits...))
	return &Frontend{Engine: e, Runner: NewRunner(now), Record: func(*request.Request, *request.Answer) {}},
		&request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{}}
}

func perHour(requests int64) policy.Limit {
	return policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: requests, Per: "1h"}}
}

func TestARequestThatNeverWaitsAllocatesNothing(t *testing.T) {
	f, req := alone(t, perHour(1_000_000))
	var ans request.Answer
	f.Decide(req, &ans)
	inline := new(Inline)
	if n := testing.AllocsPerRun(100, func() {
		f.Decide(req, &ans)
		_, _ = f.BeginWithSlots(req, &ans)
		_, _ = f.Step(inline, req, &ans, 0, nil)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// The owner may have granted a reservation just when its caller leaves.
func TestACanceledReservationReturnsItsTokens(t *testing.T) {
	f, req := alone(t, perHour(100))
	var ans request.Answer
	req.Cost = 60
	op := &Reserve{Check: Check{Engine: f.Engine, Request: req, Answer: &ans}, Reservation: newReservation(time.Hour)}
	if _, err := op.Step(f.Runner.now(), nil); err != nil || op.Holds().IsZero() {
		t.Fatalf("reserved %v, %v", op.Holds(), err)
	}
	op.Cancel(f.Runner.now())
	if ans.Outcome != request.Abandoned || !op.Holds().IsZero() {
		t.Errorf("the outcome is %v, with the holds %v", ans.Outcome, op.Holds())
	}
	f.Decide(req, &ans)
	if ans.Outcome != request.Admitted {
		t.Errorf("the next request is %v with %d tokens left", ans.Outcome, ans.Verdict.Remaining)
	}
}

func TestASettlementCountsAlthoughItsCallerHasLeft(t *testing.T) {
	f, req := alone(t, perHour(100))
	var ans request.Answer
	handle, err := f.Reserve(req, &ans, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	left, cancel := context.WithCancel(t.Context())
	cancel()
	if err := f.Settle(left, handle, 50); !errors.Is(err, ErrCallerLeft) {
		t.Errorf("Settle returns %v", err)
	}
	f.Decide(req, &ans)
	if ans.Verdict.Remaining != 49 {
		t.Errorf("%d tokens are left, want 100 - 50 - 1", ans.Verdict.Remaining)
	}
}

// The answer with a slot may never reach its caller, who then neither renews nor returns the slot.
func TestTheSlotOfACheckExpiresUnlessRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, req := alone(t, policy.Limit{InFlight: &policy.InFlight{Requests: 1, Timeout: "1h"}})
		takeAfter := func(d time.Duration) string {
			time.Sleep(d)
			f.Engine.Driver().Tick(f.Runner.now(), nil)
			p, handle := f.BeginWithSlots(req, new(request.Answer))
			if p != nil {
				return f.Finish(p)
			}
			return handle
		}
		if takeAfter(time.Second) == "" || takeAfter(4*time.Second) != "" {
			t.Fatal("want one slot that lasts at least 4 seconds")
		}
		handle := takeAfter(2 * time.Second)
		if handle == "" {
			t.Fatal("the slot is still in use after 6 seconds")
		}
		if err := f.Renew(t.Context(), handle, time.Minute); err != nil || takeAfter(30*time.Second) != "" {
			t.Errorf("a renewed slot has expired (%v)", err)
		}
		if err := f.Settle(t.Context(), handle, 0); err != nil || takeAfter(0) == "" {
			t.Errorf("a settled slot is still in use (%v)", err)
		}
	})
}

func TestEveryKindOfCallSharesTheBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, req := silentOwner(t, "Admit")
		f.Runner.waiting.Store(maxWaiting - 1)
		var first, second Inline
		var ans request.Answer
		w := &waiter{woken: make(chan struct{}, 1)}
		if pending, _ := f.Step(&first, req, new(request.Answer), 0, w); !pending {
			t.Fatal("the last free place is not used")
		}
		began := time.Now()
		if pending, _ := f.Step(&second, req, &ans, 0, w); pending {
			t.Error("an inline call waits")
		}
		_, _ = f.Reserve(req, &ans, time.Hour)
		_ = f.Settle(t.Context(), hold.Handle{ID: hold.ID{Hi: 1, Lo: 1}}.String(), 1)
		if waited := time.Since(began); waited != 0 {
			t.Errorf("a reservation and a settlement waited for %v", waited)
		}
		f.Cancel(&first)
		if f.Runner.waiting.Load() != maxWaiting-1 {
			t.Errorf("%d calls wait, want %d", f.Runner.waiting.Load(), maxWaiting-1)
		}
	})
}

func TestAnUpdateWaitsOnceForAllItsHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := silentOwner(t, "Admit")
		handle := hold.Handle{ID: hold.ID{Hi: 1, Lo: 1}}
		for i := range uint64(hold.MaxSlots) {
			handle.Slots = append(handle.Slots, i*0x9e3779b97f4a7c15)
		}
		began := time.Now()
		if err := f.Renew(t.Context(), handle.String(), time.Hour); err == nil || limit.Span(time.Since(began)) != updateTimeout {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}
