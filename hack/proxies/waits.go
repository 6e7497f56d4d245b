package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// waitsName selects only the checks of waiting requests, for all files that can wait.
const waitsName = "waits"

//go:embed wait-limits.yaml
var waitLimits string

// waitCallers is the number of requests that each proxy keeps waiting. At the rate of the limit "delayed", each waits for 3 s.
const waitCallers = 6

// waiter is a proxy that lets requests wait. It fails closed, so a request that would pass unchecked
// gets a 5xx status.
type waiter struct {
	instance
	kind proxy
}

// checkWaits checks the files that can wait. It does nothing if none of them is checked.
func (s *stage) checkWaits() error {
	if !slices.ContainsFunc(proxies, s.checksWaitsOf) {
		return nil
	}
	policies := filepath.Join(s.Dir, "wait-limits.yaml")
	if err := os.WriteFile(policies, []byte(waitLimits), 0o644); err != nil {
		return err
	}
	pool, err := s.StartPool(program.PoolOptions{
		Name: "waiting", Size: poolSize, Binary: filepath.Join(s.opts.bin, "enforcer"), Flags: []string{"--policies", policies},
	})
	if err != nil {
		return err
	}
	balanced, err := startService(pool)
	if err != nil {
		return err
	}
	defer func() { _ = balanced.Close() }()
	waiters, err := s.startWaiters(pool, balanced)
	if err != nil {
		return err
	}
	err = errors.Join(
		s.checkDelay(waiters), s.checkUploads(waiters),
		s.checkLeavers(pool, waiters, false), s.checkLeavers(pool, waiters, true),
		s.checkWaitingRollout(pool, waiters), s.checkFrozen(pool),
	)
	if err != nil {
		return fmt.Errorf("waiting requests: %w; files and logs are in %s", err, s.Dir)
	}
	for _, w := range waiters {
		w.Kill()
	}
	for _, e := range pool {
		e.Kill()
	}
	return nil
}

func (s *stage) checksWaitsOf(p proxy) bool {
	only := s.opts.only
	return p.waits && (len(only) == 0 || slices.Contains(only, waitsName) || slices.Contains(only, p.name))
}

// startWaiters starts each proxy that can wait. If a proxy would use a Service in Kubernetes, it also runs with a single address.
func (s *stage) startWaiters(pool program.Pool, balanced *service) ([]waiter, error) {
	programs, err := readPrograms(s.opts.programs)
	if err != nil {
		return nil, err
	}
	var waiters []waiter
	for _, p := range proxies {
		path := programs[p.program]
		if path == "" || !s.checksWaitsOf(p) {
			continue
		}
		p.waiting = true
		targets := map[string]program.Pool{"-wait": pool}
		if p.program == "envoy" {
			p.place = proxytest.PlaceEnvoy // no policy here reads descriptors
		} else {
			targets["-wait-service"] = slices.Repeat(program.Pool{{HTTP: balanced.Addr().String()}}, poolSize)
		}
		p.hasty = true // the timeouts must fit the wait
		for suffix, enforcers := range targets {
			i, err := s.startProxy(p, path, p.name+suffix, true, enforcers)
			if err != nil {
				return nil, err
			}
			waiters = append(waiters, waiter{i, p})
		}
	}
	for _, w := range waiters {
		if err := s.Eventually(w.Name+" to answer", w.answers); err != nil {
			return nil, err
		}
	}
	return waiters, nil
}

// request returns a request for a counter that only this proxy uses.
func (w waiter) request(target string) ask {
	return ask{target: target, header: map[string]string{"X-Api-Key": w.Name}}
}

// atEach takes a step at all proxies at the same time, and returns the first error.
func atEach(waiters []waiter, step func(waiter) error) error {
	var stepping errgroup.Group
	for _, w := range waiters {
		stepping.Go(func() error {
			if err := step(w); err != nil {
				return fmt.Errorf("%s: %w", w.Name, err)
			}
			return nil
		})
	}
	return stepping.Wait()
}

// checkDelay checks that each proxy delays a burst, instead of denying it.
func (s *stage) checkDelay(waiters []waiter) error {
	const burst = 3
	meter := stall.Start()
	miss := atEach(slices.Repeat(waiters, burst), func(w waiter) error {
		_, err := w.expect(s.Context, http.StatusOK, w.request("/delayed/burst"))
		return err
	})
	if miss != nil {
		return meter.Judge(os.Stdout, miss)
	}
	s.Say("waits: ✓ %d proxies delay a burst, and deny none of it", len(waiters))
	return nil
}

// checkWaitingRollout restarts each enforcer while requests wait at all proxies. An enforcer must decide each of them.
func (s *stage) checkWaitingRollout(pool program.Pool, waiters []waiter) error {
	ctx, stop := context.WithCancel(s.Context)
	defer stop()
	loads := make([]load, len(waiters))
	var calling sync.WaitGroup
	for i, w := range waiters {
		for range waitCallers {
			calling.Go(func() { w.keepWaiting(ctx, &loads[i]) })
		}
	}
	err := (&gateway{stage: s, pool: pool}).rollOut()
	stop()
	calling.Wait()
	for i, w := range waiters {
		l := &loads[i]
		if l.failed.Load() == 0 {
			s.Say("waits: ✓ %s: in a rollout, enforcers decide all %d requests", w.Name, l.sent.Load())
			continue
		}
		wrong := fmt.Errorf("%s: in a rollout, %d of %d requests were undecided or damaged (last: %v)", w.Name, l.failed.Load(), l.sent.Load(), l.last.Load())
		err = errors.Join(err, wrong)
	}
	return err
}

// keepWaiting sends one request after the other until ctx ends.
func (w waiter) keepWaiting(ctx context.Context, l *load) {
	a := w.request("/delayed/rollout")
	a.method = http.MethodPost
	a.body = "a body"
	intact := fmt.Sprintf(`"Method":"POST","URI":%q,"Host":%q,"Cookie":0,"Body":%d,`, a.target, w.V4, len(a.body))
	for ctx.Err() == nil {
		got, err := w.send(ctx, a)
		switch {
		case ctx.Err() != nil, errors.Is(err, context.DeadlineExceeded): // its wait has begun again several times
			continue
		case err != nil:
			l.failed.Add(1)
			l.last.Store(err.Error())
		case !isDecision(got), got.StatusCode == http.StatusOK && !strings.Contains(got.text, intact):
			l.failed.Add(1)
			l.last.Store(got.Status + " " + got.text)
		}
		l.sent.Add(1)
	}
}

// isDecision reports whether an enforcer has admitted or denied a request. On a busy machine, it may deny one that it cannot check.
func isDecision(a *answer) bool {
	return a.StatusCode == http.StatusOK || a.StatusCode == http.StatusTooManyRequests || strings.Contains(a.text, "temporary-reduced-capacity")
}

// checkForgedWait checks that a client cannot declare a wait through a Caddy that forwards its query. It does nothing if Caddy
// is not checked.
func (s *stage) checkForgedWait(e *program.Enforcer) error {
	i, err := s.startChanged("Caddy", "forged-wait", e, func(site) []string {
		return []string{"/v1/auth/shop?headers=x-forwarded&hops=1", "/v1/auth/shop"}
	})
	if i == nil {
		return err
	}
	for _, status := range []int{http.StatusOK, http.StatusTooManyRequests} { // a wait would outlast Caddy, which then fails open
		if _, err := i.expect(s.Context, status, ask{target: "/rare?wait=60s"}); err != nil {
			return fmt.Errorf("%s: %w", i.Name, err)
		}
	}
	s.Say("%s: a client cannot declare a wait", i.Name)
	return nil
}
