package shipped

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/source/files"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// This file has the pool of bursts_test.go.

// setting is a limit in a pool.
type setting struct {
	sharing  string // empty for the default
	rate     string // as in a policy, with the algorithm
	nodes    int
	delay    limit.Span // from one node to another
	patience limit.Span // the proxy's timeout, or 0
}

func (s setting) String() string {
	return fmt.Sprintf("%s, %s, %d nodes %v apart, timeout %v", cmp.Or(s.sharing, "default"), s.rate, s.nodes, s.delay.Duration(), s.patience.Duration())
}

// arena is a healthy pool with one limit.
type arena struct {
	setting
	seed    uint64
	world   *sim.World
	nodes   []*node
	meter   *policy.Meter
	clients uint64 // so far
	open    int    // requests and timers
}

func newArena(t *testing.T, seed uint64, s setting) *arena {
	fields := s.rate
	if s.sharing != "" {
		fields += ", sharing: " + s.sharing
	}
	snapshot, err := files.Parse(t.Context(), "bursts.yaml", fmt.Appendf(nil, `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: site, namespace: shop}
spec:
  domain: site
  limits:
  - {name: each, key: ["descriptor['client']"], %s}
`, fields))
	if err != nil {
		t.Fatal(err)
	}
	world := sim.New(seed, epoch)
	world.Link = func(string, string) sim.Link { return sim.Link{Min: s.delay * 9 / 10, Max: s.delay * 11 / 10} }
	a := &arena{setting: s, seed: seed, world: world, nodes: startPool(t, world, s.nodes, snapshot), meter: &snapshot.Meters[0]}
	world.Run(15 * limit.Second) // a new owner of a small limit is careful for one period
	return a
}

func (a *arena) burst() int    { return int(a.meter.Quota.Burst) }
func (a *arena) isQuota() bool { return a.meter.Quota.Per > limit.Minute }

// interval returns the time in which the limit refills one token.
func (a *arena) interval() limit.Span { return a.meter.Quota.Per / limit.Span(a.meter.Quota.Requests) }

func (a *arena) after(d limit.Span, f func()) { a.at(a.world.Now().Add(d), f) }

func (a *arena) at(t limit.Instant, f func()) {
	a.open++
	a.world.At(t, func() {
		a.open--
		f()
	})
}

// start lets new clients begin some traffic within 3 s, so many for each balancing.
func (a *arena) start(clients int, traffic func(*visitor)) (all []*visitor) {
	for b := range balancings {
		for range clients {
			a.clients++
			v := &visitor{arena: a, balancing: b, random: rand.New(rand.NewPCG(a.seed, a.clients))}
			v.request = request.Request{
				Domain: "site", Cost: 1, Patience: a.patience,
				Descriptors: []request.Descriptor{{Entries: []request.Entry{{Key: "client", Value: fmt.Sprint(a.clients)}}}},
			}
			a.after(v.between(0, 3*limit.Second), func() { traffic(v) })
			all = append(all, v)
		}
	}
	return all
}

// finish lets time pass until all clients have their answers.
func (a *arena) finish() {
	for a.open > 0 {
		a.world.Run(100 * ms)
	}
}
