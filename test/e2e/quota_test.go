package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/sluice-dev/sluice/internal/testkit/load"
)

// In addition to the load, each client has a quota that does not refill during a test. It uses
// 40 of its 50 tokens before the scenario, and requests 30 more afterwards. The number of
// admitted requests shows exactly whether a counter was reset or kept twice, even on a busy
// machine.
const (
	quota          = 50
	spentBefore    = 40
	requestedAfter = 30
)

// quotaPolicy is the policy of the quotas.
const quotaPolicy = `
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: quota, namespace: shop}
spec:
  domain: quota
  limits:
  - name: per-client
    key: ["descriptor['client']"]
    rate: {requests: 50, per: 24h}
    burst: 50
`

// The pause between two requests of a client, before and after the scenario. Afterwards the quota runs
// out, so all enforcers must know of a request before the next one, even if the machine stalls.
const (
	pauseBefore = 20 * time.Millisecond
	pauseAfter  = 100 * time.Millisecond
)

// spend sends a number of requests for each client, with a pause after each. It adds the admitted
// ones to used.
func (c *cluster) spend(ctx context.Context, domain, scenario string, requests int, pause time.Duration, used *[clients]int) error {
	r := rand.New(rand.NewPCG(3, 4))
	for range requests {
		for i := range clients {
			var got rlsv3.RateLimitResponse
			if ok, err := load.Ask(ctx, c.ready.pick(r, 0, 0), load.Call(domain, clientName(scenario, i)), &got); err == nil && ok {
				used[i]++
			}
		}
		if err := sleep(ctx, pause); err != nil {
			return err
		}
	}
	return nil
}

func clientName(scenario string, i int) string { return fmt.Sprintf("%s %d", scenario, i) }

// worstQuota returns the used part of a quota, for the client whose part differs most from 1.
func worstQuota(used [clients]int) (part float64) {
	for _, n := range used {
		part = load.Farther(part, float64(n)/quota)
	}
	return part
}
