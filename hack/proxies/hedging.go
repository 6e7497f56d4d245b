package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// hedgingName selects this check in --only.
const hedgingName = "hedging"

// againstHedging would turn hedging off, if a client's headers reached the call.
var againstHedging = map[string]string{"X-Envoy-Upstream-Rq-Per-Try-Timeout-Ms": "0", "X-Envoy-Hedge-On-Per-Try-Timeout": "false"}

// checkHedging checks that one hanging enforcer costs little, although Envoy's files have long timeouts. A filter that takes
// slots must wait for that enforcer instead.
func (s *stage) checkHedging() error {
	path, err := s.programOf(hedgingName, "envoy")
	if path == "" {
		return err
	}
	for _, c := range []struct {
		proxy proxy
		check func(instance) error
	}{
		{proxyNamed("Envoy"), s.hedges},
		{proxyNamed("Envoy-ext_authz"), s.hedges},
		{proxyNamed("Istio"), s.hedges},
		{proxyNamed("Envoy-Gateway"), s.hedges},
		{envoyInFlight(), s.doesNotHedge},
	} {
		if err := s.withFrozenEnforcer(c.proxy, path, c.check); err != nil {
			return fmt.Errorf("hedging at %s: %w; files and logs are in %s", c.proxy.name, err, s.Dir)
		}
	}
	return nil
}

// withFrozenEnforcer runs a check before the proxy's health checks notice that an enforcer hangs.
func (s *stage) withFrozenEnforcer(p proxy, path string, check func(instance) error) error {
	pool, err := s.startPool("hedging-"+p.name+"-enforcer", poolSize)
	if err != nil {
		return err
	}
	defer signalAll(pool, syscall.SIGKILL)
	p.hasty = true
	i, err := s.startProxy(p, path, "hedging-"+p.name, true, pool)
	if err != nil {
		return err
	}
	defer program.Stop(i.Program)
	if err := s.Eventually(i.Name+" to answer", i.answers); err != nil {
		return err
	}
	meter := stall.Start()
	pool[0].Signal(syscall.SIGSTOP)
	if err := s.Eventually(pool[0].Name+" to hang", func() error { return hangs(pool[0]) }); err != nil {
		return err
	}
	return meter.Judge(os.Stdout, check(i))
}

func (s *stage) hedges(i instance) (miss error) {
	took := make([]time.Duration, 4*poolSize)
	for n := range took {
		began := time.Now()
		_, err := i.expect(s.Context, http.StatusOK, ask{target: "/", header: againstHedging})
		took[n] = time.Since(began)
		miss = errors.Join(miss, err)
	}
	s.Say("%s: a frozen enforcer holds a request for up to %.2f s", i.Name, slices.Max(took).Seconds())
	if n := countHanging(took); n > 0 {
		miss = errors.Join(miss, fmt.Errorf("%d requests wait for the frozen enforcer", n))
	}
	return miss
}

// doesNotHedge sends several requests for each enforcer at once. One of them must stay unanswered.
func (s *stage) doesNotHedge(i instance) error {
	const patience = 3 * time.Second // far more than a second try takes
	ctx, cancel := context.WithTimeout(s.Context, patience)
	defer cancel()
	errs := make([]error, 4*poolSize) // the filter of the site takes turns at the enforcers too
	var sending sync.WaitGroup
	for n := range errs {
		sending.Go(func() {
			_, errs[n] = i.send(ctx, ask{target: "/", header: map[string]string{"X-Customer": "acme"}})
		})
	}
	sending.Wait()
	if err := errors.Join(errs...); !errors.Is(err, context.DeadlineExceeded) {
		return errors.Join(err, errors.New("no request waits for the frozen enforcer, so Envoy hedges calls that take slots"))
	}
	s.Say("%s: a call that takes a slot goes to one enforcer only", i.Name)
	return nil
}
