package e2e

import (
	"math"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/load"
)

// exact is a second load: clients of a small limit with exact sharing. There are enough clients
// for each enforcer to own some of their counters.
var exact = traffic{domain: "exact", clients: 12, limit: load.Limit{PerSecond: 10, Burst: 10}, factor: 5}

// exactPolicy is the policy of the exact load. By default, onUnreachable is LocalShare: an
// enforcer that cannot reach the owner admits its share of the limit.
const exactPolicy = `
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: exact, namespace: shop}
spec:
  domain: exact
  limits:
  - name: per-client
    key: ["descriptor['client']"]
    rate: {requests: 10, per: 1s}
    burst: 10
    sharing: Exact
`

// exactGoal has the bounds for the exact load. atLeast and atMost are relative to the calls
// that one exact limiter admits. beyond is the highest number of calls of one client that no
// exact limiter can have admitted.
type exactGoal struct{ atLeast, atMost, beyond float64 }

var (
	exactly = exactGoal{atLeast: .98, atMost: 1}

	// ownerLost is for the loss of an owner. Calls that need it fail for half a second, and the
	// remaining enforcers need another 1.5 s to take over. Calls admitted in the last 50 ms may
	// be missing in the backup.
	ownerLost = exactGoal{atLeast: .95, atMost: 1, beyond: math.Ceil(.05 * exact.limit.PerSecond)}

	// standaloneShare is for an enforcer without a connection to the others. It admits its
	// share of the rate and of the burst, until a few seconds after the outage. For the first
	// second it also continues to serve the counters that it owned.
	standaloneShare = exactGoal{
		atLeast: .95, atMost: 1 + 1./poolSize,
		beyond: math.Floor((outage+5*time.Second).Seconds()*exact.limit.PerSecond/poolSize) + float64(exact.limit.Burst),
	}
)

// addExact adds the figures of the exact load between two times.
func (f *figures) addExact(o *load.Offered, from, to time.Duration) {
	admitted := o.Admissions(exact.clients)
	best := o.Exact(exact.limit, exact.clients)
	f.exact = total(admitted, from, to) / total(best, from, to)
	f.beyond = float64(slices.Max(o.Beyond(exact.limit, exact.clients)))
}
