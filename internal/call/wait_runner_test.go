package call

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// fullCapacity returns a front end whose only slot is in use, and a function that makes a request wait for it. Run it in a
// synctest bubble.
func fullCapacity(t *testing.T) (*Frontend, func(context.Context) *request.Answer) {
	l := capacity(1)
	l.Wait.Requests = policy.MaxWaiting
	f, req := alone(t, l)
	if handle, err := f.Reserve(req, new(request.Answer), time.Hour); handle == "" {
		t.Fatalf("the slot is not free: %v", err)
	}
	return f, func(ctx context.Context) *request.Answer {
		waits := *req
		ans := new(request.Answer)
		waits.MaxWait = limit.Minute
		waits.Caller = ctx
		_, _ = f.Reserve(&waits, ans, time.Hour)
		return ans
	}
}

func TestAWaitEndsAtOnceWithItsCallerOrItsEnforcer(t *testing.T) {
	for _, drains := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f, wait := fullCapacity(t)
			ctx, end := context.WithCancel(t.Context())
			defer end()
			if drains {
				end = f.Runner.Drain
			}
			time.AfterFunc(time.Second, end)
			if ans := wait(ctx); ans.Outcome != request.Abandoned || ans.Waited != limit.Second {
				t.Errorf("drains: %v: %v after %v", drains, ans.Outcome, ans.Waited)
			}
			if ans := wait(ctx); ans.Outcome != request.Abandoned || ans.Waited != 0 {
				t.Errorf("drains: %v: a later request got %v after %v", drains, ans.Outcome, ans.Waited)
			}
		})
	}
}

func TestQueuesHaveABoundOfTheirOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tooMany = 10
		f, wait := fullCapacity(t)
		var all sync.WaitGroup
		for range queueing.MaxRequests + tooMany {
			all.Go(func() { wait(t.Context()) })
		}
		synctest.Wait()
		for _, s := range f.Engine.Inspector().Report().Queues {
			if s.Waiting != queueing.MaxRequests || s.Ended[queueing.Full] != tooMany {
				t.Errorf("%d requests wait, and %d found no room", s.Waiting, s.Ended[queueing.Full])
			}
		}
		if n := f.Runner.waiting.Load(); n != 0 {
			t.Errorf("%d of them take the places of calls that wait for other enforcers", n)
		}
		f.Runner.Drain()
		all.Wait()
	})
}

// A crashed enforcer renews nothing, so its slots return long before the timeout of their limit.
func TestTheSlotsOfAnExchangeNeedRenewals(t *testing.T) {
	for _, renews := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			f, req := alone(t, capacity(1))
			x := f.Open(req, new(request.Answer))
			defer x.End(nil)
			if !renews {
				x.stopRenewing()
			}
			for range 35 {
				time.Sleep(time.Second)
				f.Engine.Driver().Tick(f.Runner.now(), new(outbox))
			}
			var next request.Answer
			f.Decide(req, &next)
			if (next.Outcome == request.Denied) != renews {
				t.Errorf("renews: %v: the next request is %v", renews, next.Outcome)
			}
		})
	}
}
