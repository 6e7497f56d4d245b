package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// fakeQueue is the part of a fakeEnforcer that keeps each request for as long as it may wait.
type fakeQueue struct {
	stopping        atomic.Bool
	waiting, probes atomic.Int64
}

func (e *fakeEnforcer) queue(ctx context.Context, r *limitsv1.Request) error {
	if r.GetWait() == nil {
		return nil
	}
	e.waiting.Add(1)
	defer e.waiting.Add(-1)
	for end := turnEnd(r); time.Now().Before(end) || e.frozen.Load(); {
		if e.stopping.Load() {
			return maxwait.Stopping()
		}
		if err := sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

const testWait = 10 * time.Second

// outcome is the result of a call that may wait.
type outcome struct {
	Decision
	err  error
	took time.Duration
}

// eachCall runs a test for Allow and for Reserve. Begin starts one request in the background.
func eachCall(t *testing.T, test func(t *testing.T, n *fakeNetwork, begin func(context.Context, *Client) <-chan outcome)) {
	for name, call := range map[string]func(context.Context, *Client) (Decision, error){
		"Allow": func(ctx context.Context, c *Client) (Decision, error) { return c.Allow(ctx, Request{}) },
		"Reserve": func(ctx context.Context, c *Client) (Decision, error) {
			_, d, err := c.reserve(ctx, &Request{}, 1)
			return d, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, newFakeNetwork(t), func(ctx context.Context, c *Client) <-chan outcome {
					result := make(chan outcome, 1)
					began := time.Now()
					go func() {
						d, err := call(ctx, c)
						result <- outcome{d, err, time.Since(began)}
					}()
					return result
				})
			})
		})
	}
}

func (o outcome) expectAnswerAfter(t *testing.T, wait time.Duration) {
	t.Helper()
	if o.err != nil || o.Alone || o.took < wait || o.took > wait+100*time.Millisecond {
		t.Errorf("got %+v, want the answer of an enforcer after %v", o, wait)
	}
}

func TestWaitingDoesNotLookLikeASlowEnforcer(t *testing.T) {
	eachCall(t, func(t *testing.T, n *fakeNetwork, begin func(context.Context, *Client) <-chan outcome) {
		const requests = 20
		e := n.start("a")
		c := n.waitingClient(testWait)
		var all sync.WaitGroup
		for range requests {
			all.Go(func() { (<-begin(t.Context(), c)).expectAnswerAfter(t, testWait) })
		}
		time.Sleep(testWait / 2)
		if got := c.pool.backlog.extension(); got != 0 || !c.pool.anyResponds(nil) || e.waiting.Load() != requests {
			t.Errorf("%d requests wait, and extend timeouts by %v", e.waiting.Load(), got)
		}
		all.Wait()
		if most := int64(requests * (1 + testWait/turnProbeInterval)); e.probes.Load() > most {
			t.Errorf("%d probes, want at most %d", e.probes.Load(), most)
		}
	})
}

func TestARequestThatLeavesFreesItsPlace(t *testing.T) {
	eachCall(t, func(t *testing.T, n *fakeNetwork, begin func(context.Context, *Client) <-chan outcome) {
		e := n.start("a")
		ctx, leave := context.WithCancel(t.Context())
		result := begin(ctx, n.waitingClient(testWait))
		time.Sleep(time.Second)
		before := e.waiting.Load()
		leave()
		o := <-result
		time.Sleep(time.Millisecond)
		if before != 1 || e.waiting.Load() != 0 || !errors.Is(o.err, context.Canceled) || o.Admitted {
			t.Errorf("%d requests waited, and %d still do; the caller got %+v", before, e.waiting.Load(), o)
		}
	})
}

// losses are the ways in which a request can lose its place.
var losses = map[string]func(*fakeNetwork, *fakeEnforcer, string){
	"stops":   func(_ *fakeNetwork, e *fakeEnforcer, _ string) { e.stopping.Store(true) },
	"crashes": func(n *fakeNetwork, e *fakeEnforcer, address string) { n.unlist(address); e.server.Stop() },
	"hangs":   func(_ *fakeNetwork, e *fakeEnforcer, _ string) { e.frozen.Store(true) },
}

func TestAnotherEnforcerGetsTheRemainingWait(t *testing.T) {
	for name, fail := range losses {
		t.Run(name, func(t *testing.T) {
			eachCall(t, func(t *testing.T, n *fakeNetwork, begin func(context.Context, *Client) <-chan outcome) {
				enforcers := map[string]*fakeEnforcer{"a": n.start("a"), "b": n.start("b")}
				result := begin(t.Context(), n.waitingClient(testWait))
				time.Sleep(testWait / 2)
				first := "a"
				if enforcers["b"].waiting.Load() == 1 {
					first = "b"
				}
				fail(n, enforcers[first], first)
				(<-result).expectAnswerAfter(t, testWait)
			})
		})
	}
}

func TestTheFallbackAdmitsNoRequestThatWasWaiting(t *testing.T) {
	for name, fail := range losses {
		t.Run(name, func(t *testing.T) {
			eachCall(t, func(t *testing.T, n *fakeNetwork, begin func(context.Context, *Client) <-chan outcome) {
				e := n.start("a")
				result := begin(t.Context(), n.waitingClient(testWait))
				time.Sleep(testWait / 2)
				fail(n, e, "a")
				if o := <-result; o.err != nil || o.Admitted || !o.Unavailable || !o.Alone {
					t.Errorf("got %+v, want a denial", o)
				}
			})
		})
	}
}

func TestANewRequestDoesNotWaitForAnEnforcerThatHangs(t *testing.T) {
	eachCall(t, func(t *testing.T, n *fakeNetwork, begin func(context.Context, *Client) <-chan outcome) {
		n.start("a").frozen.Store(true)
		if o := <-begin(t.Context(), n.waitingClient(testWait)); !o.Admitted || !o.Alone || o.took > 3*DefaultTimeout {
			t.Errorf("got %+v, want the fallback", o)
		}
	})
}
