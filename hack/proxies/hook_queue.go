package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/test/frontends"
)

// queueName selects the checks of requests that wait behind the hook.
const queueName = "queue"

// queueLimits has capacity slots for the route work, and one for the route export. The waits are long, so that a busy
// machine does not change the result.
const queueLimits = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: work, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: work}]
  limits:
  - {name: capacity, algorithm: FairShare, key: ["request.headers['x-user']"], inFlight: {requests: 20, timeout: 10m}, wait: {upTo: 60s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: export, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: export}]
  limits:
  - {name: one, inFlight: {requests: 1, timeout: 10m}, wait: {upTo: 60s}}
`

const (
	capacity = 20
	turnTime = 200 * time.Millisecond

	// The greedy client keeps greedyRequests open, and each modest client one. A greedy request then waits for longer
	// than a stopping enforcer still answers, so each restart finds waiting requests.
	greedyRequests, modestClients = 15 * capacity, 4

	// progress is the number of served requests that show that the queue moves.
	progress = 10 * modestClients
)

// backend counts the requests that it serves at the same time.
type backend struct {
	mu           sync.Mutex
	now, highest int
}

func (b *backend) add(n int) (highest int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.now += n
	b.highest = max(b.highest, b.now)
	return b.highest
}

// ServeHTTP implements http.Handler.
func (b *backend) ServeHTTP(http.ResponseWriter, *http.Request) {
	b.add(1)
	defer b.add(-1)
	time.Sleep(turnTime)
}

// checkQueue checks requests that wait in a real Envoy, whose hook fails open. It does nothing if they are not checked.
func (s *stage) checkQueue() error {
	path, err := s.programOf(queueName, "envoy")
	if path == "" {
		return err
	}
	g := &gateway{stage: s, app: newHookApplication(), client: newHookClient()}
	work := &backend{}
	routes := http.NewServeMux()
	defer g.client.CloseIdleConnections()
	routes.Handle("/work", work)
	routes.Handle("/", g.app)
	app, stop, err := frontends.Serve(routes)
	if err != nil {
		return err
	}
	defer stop()
	if err := g.startQueue(path, app); err != nil {
		return err
	}
	if err = g.checkLeaving(); err == nil {
		err = g.checkTurns(work)
	}
	if err != nil {
		return fmt.Errorf("the queue: %w; files and logs are in %s", err, s.Dir)
	}
	g.envoy.Kill()
	for _, e := range g.pool {
		e.Kill()
	}
	return nil
}

// startQueue starts the enforcers, and an Envoy with the unchanged hook.
func (g *gateway) startQueue(envoy, app string) (err error) {
	policies := filepath.Join(g.Dir, "queue-limits.yaml")
	if err := os.WriteFile(policies, []byte(queueLimits), 0o644); err != nil {
		return err
	}
	o := program.PoolOptions{Name: "queued", Size: poolSize, Binary: filepath.Join(g.opts.bin, "enforcer"), Flags: []string{"--policies", policies}}
	if g.pool, err = g.StartPool(o); err != nil {
		return err
	}
	for _, address := range []*string{&g.admin, &g.admit} {
		if *address, err = g.Ports.Free(g.Context); err != nil {
			return err
		}
	}
	routes := []object{envoytest.Route("/work", "app", "HTTPRoute/shop/work"), envoytest.Route("/export", "app", "HTTPRoute/shop/export")}
	settings := hook.Options{MaxWait: time.Minute}
	listener := envoytest.Listener(g.admit, routes, hook.Filter("edge/public", settings))
	return g.startEnvoy(queueName, envoy, []object{listener}, envoytest.Enforcers(g.addresses()...), envoytest.Cluster("app", app))
}

// get sends a request of a user, and returns its status.
func (g *gateway) get(ctx context.Context, path, user string) (status int, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+g.admit+path, http.NoBody)
	if err != nil {
		return 0, err
	}
	req.Header.Set("X-User", user)
	resp, err := g.client.Do(req)
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, errors.Join(err, resp.Body.Close())
}

// checkLeaving checks that a client that leaves frees its place, long before its wait would end.
func (g *gateway) checkLeaving() error {
	first, err := g.open(g.admit, "/export", user(holdHeader, "left"))
	if err != nil {
		return err
	}
	defer func() { _ = first.Close() }()
	ctx, leave := context.WithCancel(g.Context)
	defer leave()
	go func() { _, _ = g.get(ctx, "/export", "leaves") }() // the metrics show what happens to it
	if err := g.AwaitWaiting(g.pool, 1); err != nil {
		return err
	}
	leave()
	if err := g.AwaitWaiting(g.pool, 0); err != nil {
		return err
	}
	g.Say("queue: ✓ a client that leaves frees its place")
	return nil
}

// crowd is a greedy client and some modest ones.
type crowd struct {
	greedy, modest atomic.Int64 // served requests
	failed         atomic.Int64
	last           atomic.Value // describes the last failure
	stop           func()
}

func (g *gateway) startCrowd() *crowd {
	ctx, cancel := context.WithCancel(g.Context)
	var sending sync.WaitGroup
	c := &crowd{stop: func() { cancel(); sending.Wait() }}
	for i := range greedyRequests + modestClients {
		name := "greedy"
		served := &c.greedy
		if i < modestClients {
			name = fmt.Sprint("modest-", i)
			served = &c.modest
		}
		sending.Go(func() {
			for ctx.Err() == nil {
				switch status, err := g.get(ctx, "/work", name); {
				case err == nil && status == http.StatusOK:
					served.Add(1)
				case ctx.Err() == nil && served == &c.modest:
					c.failed.Add(1)
					c.last.Store(fmt.Sprintf("status %d, error %v", status, err))
				}
			}
		})
	}
	return c
}

// checkTurns restarts each enforcer, and then freezes and kills the owner of the slots, while the crowd keeps the queue full. A
// request that passed unchecked would exceed the capacity.
func (g *gateway) checkTurns(work *backend) error {
	c := g.startCrowd()
	defer c.stop()
	for _, phase := range []struct {
		name  string
		fault func() error
	}{
		{"in a steady pool", func() error { return nil }},
		{"in a rollout", g.rollOut},
		{"when the owner hangs", g.freezeOwner},
		{"when the owner is killed", g.killOwner},
	} {
		meter := stall.Start()
		retries, err := envoytest.Statistic(g.admin, `^cluster\.sluice\.upstream_rq_retry$`)
		if err := errors.Join(err, phase.fault(), g.awaitProgress(c)); err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
		highest := work.add(0)
		if highest > capacity {
			exhausted, err := envoytest.Statistic(g.admin, `^cluster\.sluice\.upstream_rq_retry_limit_exceeded$`)
			return errors.Join(err, fmt.Errorf("%s: the backend had %d requests at once, want %d; Envoy has run out of retries %d times",
				phase.name, highest, capacity, exhausted))
		}
		if failed := c.failed.Swap(0); highest < capacity || failed > 0 {
			miss := fmt.Errorf("%s: the backend had %d of %d requests at once, and %d modest requests have failed (last: %v)",
				phase.name, highest, capacity, failed, c.last.Load())
			if err := meter.Judge(os.Stdout, miss); err != nil {
				return err
			}
			continue
		}
		now, err := envoytest.Statistic(g.admin, `^cluster\.sluice\.upstream_rq_retry$`)
		if err != nil {
			return err
		}
		g.Say("queue: ✓ %s, at most %d requests run and no modest one fails; %d moved to another enforcer", phase.name, capacity, now-retries)
	}
	return nil
}

// awaitProgress waits until both kinds of client are served again.
func (g *gateway) awaitProgress(c *crowd) error {
	greedy, modest := c.greedy.Load(), c.modest.Load()
	return g.Eventually("the queue to move", func() error {
		a := c.greedy.Load() - greedy
		b := c.modest.Load() - modest
		if a < progress || b < progress {
			return fmt.Errorf("%d greedy and %d modest requests were served", a, b)
		}
		return nil
	})
}

// freezeOwner stops the owner without closing its connections, as the loss of a node does. When Envoy has given up on it,
// it is replaced.
func (g *gateway) freezeOwner() error {
	e, err := g.owner()
	if err != nil {
		return err
	}
	e.Signal(syscall.SIGSTOP)
	err = g.Eventually("Envoy to close its connection", func() error {
		closed, err := envoytest.Statistic(g.admin, `^cluster\.sluice\.http2\.keepalive_timeout$`)
		if err == nil && closed == 0 {
			err = errors.New("no ping has timed out")
		}
		return err
	})
	e.Kill()
	return errors.Join(err, e.Restart())
}

func (g *gateway) killOwner() error {
	e, err := g.owner()
	if err == nil {
		e.Kill()
	}
	return err
}

// owner returns the enforcer that has the slots of the route work.
func (g *gateway) owner() (e *program.Enforcer, err error) {
	if err := g.pool.AwaitConnected(); err != nil {
		return nil, err
	}
	err = g.Eventually("an owner of the slots", func() error {
		i := slices.IndexFunc(g.pool, ownsShares)
		if i < 0 {
			return errors.New("no enforcer reports shares")
		}
		e = g.pool[i]
		return nil
	})
	return e, err
}

func ownsShares(e *program.Enforcer) bool {
	state, err := e.State()
	if err != nil {
		return false
	}
	for _, p := range state.Policies {
		for _, l := range p.Limits {
			if l.Shares != nil {
				return true
			}
		}
	}
	return false
}
