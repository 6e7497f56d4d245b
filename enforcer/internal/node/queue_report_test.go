package node_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// The Envoy module is a guest, so its queue must reach the figures of the pool.
func TestThePoolShowsTheQueueOfAGuest(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: slots, inFlight: {requests: 1, timeout: 10m}, wait: {upTo: 60s}}
`)
		const labels = `limit="slots",namespace="shop",policy="web"`
		host := startPool(t, 1, enforcer.Options{Policies: path})[0]
		host.hasMetric("sluice_queue_requests{" + labels + "} 0")
		guest := start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: host.Gossip})
		var state report.State
		awaitQueue := func(what string, holds func(*report.Queue) bool) {
			t.Helper()
			enforcertest.Soon(t, what, func() error {
				state = report.State{}
				if err := host.get("/v1/state", &state); err != nil {
					return err
				}
				if q := state.Policies[0].Limits[0].Queue; !holds(q) {
					return fmt.Errorf("the queue is %+v, with the warnings %v", q, state.Unsupplied)
				}
				return nil
			})
		}

		hold := guest.reserve("alice", 1, `"timeout": "10m"`)
		awaitQueue("a warning about a caller without a wait", func(q *report.Queue) bool {
			guest.tryReserve("bob", 1, `"timeout": "10m"`)
			return q.CouldNotWait > 0 && len(state.Unsupplied) == 1 && state.Unsupplied[0].Value == report.MaxWait
		})

		served := make(chan int, 1)
		go func() {
			resp, err := http.Post("http://"+guest.HTTP+"/v1/reserve/web", "application/json", strings.NewReader(`{"wait": "60s"}`)) //nolint:noctx // ends with the guest
			if err != nil {
				served <- 0
				return
			}
			_ = resp.Body.Close()
			served <- resp.StatusCode
		}()
		awaitQueue("a waiting request", func(q *report.Queue) bool { return q.Waiting == 1 })
		host.hasMetric("sluice_queue_requests{" + labels + "} 1")

		guest.settle(hold, 1)
		if code := <-served; code != http.StatusOK {
			t.Fatalf("the waiting request gets %d", code)
		}
		awaitQueue("the request to be served", func(q *report.Queue) bool { return q.Waiting == 0 && q.Served == 1 })
		host.hasMetric("sluice_queue_wait_seconds_bucket{" + labels + `,le="60"} 1`)
		if strings.Contains(host.metrics(), "sluice_queue_wait_seconds_sum{"+labels+"} 0\n") {
			t.Error("the sum of the waits is 0")
		}
	})
}
