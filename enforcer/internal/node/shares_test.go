package node_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/console"
	"github.com/sluice-dev/sluice/internal/format/inspect"
)

const twoSlotsWithAQueue = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - name: capacity
    key: ["request.headers['x-api-key']"]
    keyVisibility: Plain
    inFlight: {requests: 2, timeout: 1h}
    wait: {upTo: 60s}
`

// reserveUntilTheEnd asks for a slot and keeps it, or waits for one until the test ends.
func (r *running) reserveUntilTheEnd(client string) {
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	r.t.Cleanup(func() { cancel(); done.Wait() })
	done.Go(func() {
		for status := 0; status != http.StatusOK && ctx.Err() == nil; { // a new pool may not know the owner yet
			body := fmt.Sprintf(`{"headers": {"x-api-key": %q}, "cost": 1, "wait": "60s"}`, client)
			req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+r.HTTP+"/v1/reserve/web", strings.NewReader(body))
			req.Header.Set("Content-Type", "application/json")
			if resp, err := http.DefaultClient.Do(req); err == nil {
				status = resp.StatusCode
				_ = resp.Body.Close()
			}
		}
	})
}

// In one of the runs, the enforcer that gets the requests is not the owner of their slots.
func TestOperatorsSeeTheSlotsAndTheQueueOfAClient(t *testing.T) {
	for name, fields := range map[string]string{"plain": "", "fair": "    algorithm: FairShare\n"} {
		for via := range 2 {
			t.Run(fmt.Sprint(name, via), func(t *testing.T) {
				enforcertest.InMemory(t, func(t *testing.T) {
					policies := enforcertest.PolicyFile(t, twoSlotsWithAQueue+fields)
					pool := startPool(t, 2, enforcer.Options{Policies: policies})
					if err := pool[via].get("/v1/shares", nil); err != nil { // starts the sample
						t.Fatal(err)
					}
					for range 5 {
						pool[via].reserveUntilTheEnd("alice")
					}
					enforcertest.Soon(t, "the queue in /v1/shares", func() error {
						var a, b inspect.Shares
						if err := errors.Join(pool[0].get("/v1/shares", &a), pool[1].get("/v1/shares", &b)); err != nil {
							return err
						}
						return aliceWaits(inspect.JoinQueues(append(a.Queues, b.Queues...), append(a.Clients, b.Clients...)))
					})
					enforcertest.Soon(t, "the queue in the console", func() error {
						var f console.Figures
						err := pool[0].get("/v1/figures", &f)
						return errors.Join(err, aliceWaits(f.Queues))
					})
				})
			})
		}
	}
}

func aliceWaits(queues []inspect.Queue) error {
	if len(queues) == 1 && len(queues[0].Clients) == 1 {
		if c := queues[0].Clients[0]; fmt.Sprint(c.PlainKey) == "[alice]" && c.Slots == 2 && c.Waiting == 3 && c.WaitSeconds > 0 {
			return nil
		}
	}
	return fmt.Errorf("the queues are %+v, want alice with 2 slots and 3 waiting requests", queues)
}
