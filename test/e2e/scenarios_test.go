package e2e

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// traffic is a load: a number of clients, each sending factor times the requests that its limit
// admits.
type traffic struct {
	domain  string
	clients int
	limit   load.Limit
	factor  float64
}

// The first load has twice the requests that the limits admit. It has enough clients for each
// enforcer to own some of their counters.
const (
	clients = 6

	noticed = 750 * time.Millisecond // until the others treat a silent enforcer as down

	warmUp  = 4 * time.Second // load before the scenario begins
	settle  = 8 * time.Second // load after its end
	longest = 5 * time.Minute
)

var gossiped = traffic{domain: "e2e", clients: clients, limit: load.Limit{PerSecond: 100, Burst: 100}, factor: 2}

// limits has the policies of all loads.
const limits = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: e2e, namespace: shop}
spec:
  domain: e2e
  limits:
  - name: per-client
    key: ["descriptor['client']"]
    rate: {requests: 100, per: 1s}
    burst: 100
` + quotaPolicy + exactPolicy

// scenario is a failure or a change of the pool under load.
type scenario struct {
	name   string
	goal   goal
	happen func(ctx context.Context, c *cluster) error // returns at its end
}

// goal has the bounds of the figures with the same names, as parts of 1. failed, above and
// quota are upper bounds, and least is a lower bound. They follow the goals of make sim,
// where those apply to this load.
type goal struct {
	failed          float64
	atLeast, atMost float64
	above, least    float64
	quota           float64
	exact           exactGoal

	// leastFloor marks a known miss of least: the test fails only below it. Never lower it to let a
	// change pass.
	leastFloor float64
}

var (
	// unnoticed is for events that do not affect decisions.
	unnoticed = goal{failed: 0, atLeast: .99, atMost: 1.01, above: .01, least: .99, quota: 1, exact: exactly}

	// planned is for enforcers that stop in an orderly way. Admissions can dip for a moment. The floor
	// allows the same dip as the simulation of a rollout: one second at 85 %.
	planned = goal{failed: 0, atLeast: .98, atMost: 1.01, above: .01, least: .98, leastFloor: 1 - .15/stretch.Seconds(), quota: 1, exact: exactly}

	// crashed is for enforcers that stop without notifying the others. The others take over
	// after half a second. Calls to a lost machine fail until they time out. An owner reports
	// usage to the backup in steps of an eighth of the burst, so the backup may admit that much
	// again.
	crashed = goal{failed: .02, atLeast: .95, atMost: 1.01, above: .01, least: .9, quota: 1.125, exact: ownerLost}

	// split is for a network that splits in two. The larger part treats the smaller one as
	// down, and admits its share too. The smaller part continues to admit its own share. Both
	// repay the excess later.
	split = goal{failed: 0, atLeast: .98, atMost: 1 + 1./poolSize, above: (1 + noticed.Seconds()/stretch.Seconds()) / poolSize, least: 0, quota: 1, exact: standaloneShare}
)

// killed is the scenario that also runs at the usual length of the soak.
var killed = scenario{"kill -9 of an enforcer", crashed, killEnforcer}

// scenarios are the other ones, in the order in which they run. Each restores the pool at its end.
var scenarios = []scenario{
	{"nothing", unnoticed, func(ctx context.Context, _ *cluster) error { return sleep(ctx, outage) }},
	{"rolling restart", planned, rollingRestart},
	{"scale 3, 6, 2, 3", planned, scaleUpAndDown},
	{"network split, 1 from 2", split, splitNetwork},
	{"API server down", unnoticed, stopAPIServer},
	{"manager down", unnoticed, stopManager},
	{"node lost", crashed, loseNode},
}

// run runs a scenario under load, between two checks of the quotas, and compares the figures with its goal.
func (c *cluster) run(t *testing.T, s *scenario, r *results) {
	syscall.Sync() // a virtual machine can stall while it writes the images of earlier steps to its disk
	var used [clients]int
	if err := errors.Join(c.awaitSettled(t.Context(), poolSize), c.spread(t.Context()), c.spend(t.Context(), "quota", s.name, spentBefore, pauseBefore, &used)); err != nil {
		t.Fatal(err)
	}
	f := c.during(t, s, gossiped, exact)
	enforcers := c.ready.hosts()
	if err := c.spend(t.Context(), "quota", s.name, requestedAfter, pauseAfter, &used); err != nil {
		t.Fatal(err)
	}
	if now := c.ready.hosts(); !slices.Equal(enforcers, now) {
		t.Errorf("the scenario has returned too early: the enforcers changed from %v to %v after it", enforcers, now)
	}
	f.quota = worstQuota(used)
	t.Logf("used of quotas of %d: %v", quota, used)
	r.judge(t, s, &f)
}

// during offers a load while a scenario runs, and optionally the exact load too. It returns the
// figures.
func (c *cluster) during(t *testing.T, s *scenario, what traffic, beside ...traffic) figures {
	c.ready.takeFailures()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	loads := append([]traffic{what}, beside...)
	meter := stall.Start()
	offered := c.ready.offer(ctx, loads, s.name)
	began := time.Now()
	err := sleep(ctx, warmUp)
	from := time.Since(began)
	if err == nil {
		err = s.happen(ctx, c)
	}
	over := time.Since(began)
	if err == nil {
		err = sleep(ctx, settle)
	}
	to := time.Since(began)
	stop()
	all := <-offered
	if err != nil {
		t.Fatal(err)
	}
	f := figure(&all[0], &what, from, to)
	if len(beside) > 0 {
		f.addExact(&all[1], from, to)
	}
	f.took = over - from
	f.stalls = meter.Stalls()
	t.Logf("it began at %.1f s and was over at %.1f s; failed calls: %v", from.Seconds(), over.Seconds(), c.ready.takeFailures())
	failed := 0
	for i := range all {
		o := &all[i]
		l := &loads[i]
		t.Logf("%s: %.0f calls a second, latency p50 %v, p99 %v; admitted/exact in each second, for all clients and each client:\n%s",
			l.domain, float64(len(o.Answers))/to.Seconds(), o.Latency(.5), o.Latency(.99), perSecond(o, l, to))
		failed += o.Failed
		f.calls += o.Failed + len(o.Answers)
		f.unsent += o.Unsent
	}
	f.failed = float64(failed) / float64(max(1, f.calls))
	return f
}

// offer starts the loads of a scenario. It sends their results once ctx has ended.
func (e *endpoints) offer(ctx context.Context, loads []traffic, scenario string) <-chan []load.Offered {
	offered := make([]load.Offered, len(loads))
	var offering sync.WaitGroup
	for i, what := range loads {
		l := load.Load{Domain: what.domain, Rate: what.factor * what.limit.PerSecond * float64(what.clients), To: e.pick}
		for client := range what.clients {
			l.Clients = append(l.Clients, clientName(scenario, client))
		}
		offering.Go(func() { offered[i] = l.Offer(ctx, longest) })
	}
	all := make(chan []load.Offered, 1)
	go func() {
		offering.Wait()
		all <- offered
	}()
	return all
}

// applyLimits applies the policies of all loads, and waits until they are Ready.
func (c *cluster) applyLimits(t *testing.T) {
	c.apply(t, limits)
	if err := kubectl(t.Context(), "wait", "--for=condition=Ready", "rlp/e2e", "rlp/quota", "rlp/exact", "-n", "shop", "--timeout=90s"); err != nil {
		t.Fatal(err)
	}
}
