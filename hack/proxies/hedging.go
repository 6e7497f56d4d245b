package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// hedgingName selects this check in --only.
const hedgingName = "hedging"

// checkHedging checks that one hanging enforcer costs little, although Envoy's files have long timeouts.
func (s *stage) checkHedging() error {
	path, err := s.programOf(hedgingName, "envoy")
	if path == "" {
		return err
	}
	for _, name := range []string{"Envoy", "Envoy-ext_authz", "Istio", "Envoy-Gateway"} {
		if err := s.checkHedgingAt(proxyNamed(name), path); err != nil {
			return fmt.Errorf("hedging at %s: %w; files and logs are in %s", name, err, s.Dir)
		}
	}
	return nil
}

func (s *stage) checkHedgingAt(p proxy, path string) error {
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
	took := make([]time.Duration, 4*poolSize)
	var miss error
	for n := range took {
		began := time.Now()
		_, err := i.expect(s.Context, http.StatusOK, ask{target: "/"})
		took[n] = time.Since(began)
		miss = errors.Join(miss, err)
	}
	s.Say("hedging: %s: a frozen enforcer holds a request for up to %.2f s", p.name, slices.Max(took).Seconds())
	if n := countHanging(took); n > 0 {
		miss = errors.Join(miss, fmt.Errorf("%d requests wait for the frozen enforcer", n))
	}
	return meter.Judge(os.Stdout, miss)
}
