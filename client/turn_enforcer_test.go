package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

const queuePolicy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: queue, namespace: shop}
spec:
  domain: queue
  limits:
  - {name: one, inFlight: {requests: 1, timeout: 1h}, wait: {upTo: 60s}}
`

// waiters are the ways to wait for the slot of the domain queue. Each returns the HTTP status of its request.
var waiters = map[string]func(context.Context, *client.Client, *enforcertest.Enforcer) int{
	"Handler": func(ctx context.Context, c *client.Client, _ *enforcertest.Enforcer) int {
		w := httptest.NewRecorder()
		next := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
		c.Handler("queue", next).ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
		return w.Code
	},
	"Reserve": func(ctx context.Context, c *client.Client, _ *enforcertest.Enforcer) int {
		hold, err := c.Reserve(ctx, client.Request{Domain: "queue"}, 1)
		if err == nil {
			hold.Release()
			return http.StatusOK
		}
		if denied, ok := errors.AsType[*client.DeniedError](err); ok && !denied.Unavailable {
			return http.StatusTooManyRequests
		}
		return http.StatusServiceUnavailable
	},
	"HTTP": func(ctx context.Context, _ *client.Client, e *enforcertest.Enforcer) int {
		req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+e.Addresses().HTTP+"/v1/reserve/queue", strings.NewReader(`{"wait": "60s"}`))
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return 0
		}
		defer resp.Body.Close()
		return resp.StatusCode
	},
}

func TestRequestsWaitAtARealEnforcer(t *testing.T) {
	for name, wait := range waiters {
		for _, inProcess := range []bool{false, true} {
			if inProcess && name == "HTTP" {
				continue
			}
			t.Run(fmt.Sprintf("%s, in process: %t", name, inProcess), func(t *testing.T) {
				enforcertest.InMemory(t, func(t *testing.T) {
					e := startWith(t, enforcer.Options{}, queuePolicy)
					o := client.Options{Target: e.Addresses().RLS, MaxWait: time.Minute}
					if inProcess {
						o.Target = ""
						o.Enforcer = e
					}
					c := connect(t, o)
					enter := func(ctx context.Context) <-chan int {
						status := make(chan int, 1)
						go func() { status <- wait(ctx, c, e) }()
						awaitWaiting(t, e, 1)
						return status
					}
					slot, err := c.Reserve(t.Context(), client.Request{Domain: "queue"}, 1)
					if err != nil {
						t.Fatal(err)
					}

					ctx, leave := context.WithCancel(t.Context())
					status := enter(ctx)
					leave()
					awaitWaiting(t, e, 0)
					if <-status == http.StatusOK {
						t.Error("a request that has left is admitted")
					}

					status = enter(t.Context())
					slot.Release()
					if got := <-status; got != http.StatusOK {
						t.Fatalf("after the release: status %d", got)
					}

					if name != "HTTP" { // its hold is still open
						if slot, err = c.Reserve(t.Context(), client.Request{Domain: "queue"}, 1); err != nil {
							t.Fatal(err)
						}
					}
					status = enter(t.Context())
					e.Stop()
					runtime.KeepAlive(slot) // or it would no longer be renewed
					if got := <-status; got != http.StatusServiceUnavailable {
						t.Errorf("at a stopping enforcer: status %d", got)
					}
				})
			})
		}
	}
}

func TestTheHandlerReportsAClientThatLeavesBeforeItsResponse(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := startWith(t, enforcer.Options{}, queuePolicy)
		c := connect(t, client.Options{Target: e.Addresses().RLS, MaxWait: time.Minute})
		take := func() *client.Hold {
			slot, err := c.Reserve(t.Context(), client.Request{Domain: "queue"}, 1)
			if err != nil {
				t.Fatal(err)
			}
			return slot
		}
		for _, responds := range []bool{true, false} {
			time.AfterFunc(time.Second, take().Release)
			ctx, leave := context.WithCancel(t.Context())
			next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if responds {
					w.WriteHeader(http.StatusOK)
				}
				leave()
			})
			c.Handler("queue", next).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
		}
		take().Release() // so both slots have returned
		awaitQueueMetric(t, e, `sluice_queue_dropped_total{limit="one",namespace="shop",policy="queue",reason="caller_gone"} 1`)
	})
}

func awaitWaiting(t *testing.T, e *enforcertest.Enforcer, n int) {
	t.Helper()
	awaitQueueMetric(t, e, fmt.Sprintf(`sluice_queue_requests{limit="one",namespace="shop",policy="queue"} %d`, n))
}

func awaitQueueMetric(t *testing.T, e *enforcertest.Enforcer, want string) {
	t.Helper()
	enforcertest.Soon(t, "the metric "+want, func() error {
		resp, err := http.Get("http://" + e.Addresses().Admin + "/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		metrics, err := io.ReadAll(resp.Body)
		if err == nil && !strings.Contains(string(metrics), want+"\n") {
			return errors.New("it has another value")
		}
		return err
	})
}
