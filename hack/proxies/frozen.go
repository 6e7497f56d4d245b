package main

import (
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

// leavesWithin is the time after which a proxy that lets requests wait no longer asks a frozen enforcer.
var leavesWithin = map[string]time.Duration{
	"nginx":   7 * time.Second,
	"HAProxy": 3 * time.Second,
	"Caddy":   7 * time.Second,
	"Traefik": 7 * time.Second,
}

// checkFrozen freezes an enforcer for good. Like a vanished one, it neither answers nor closes its connections.
// The proxies are new, because nginx remembers the failures of earlier checks.
func (s *stage) checkFrozen(pool program.Pool) error {
	programs, err := readPrograms(s.opts.programs)
	if err != nil {
		return err
	}
	var waiters []waiter
	for name := range leavesWithin {
		p := proxyNamed(name)
		if programs[p.program] == "" || !s.checksWaitsOf(p) {
			continue
		}
		p.waiting = true
		p.hasty = true
		i, err := s.startProxy(p, programs[p.program], name+"-frozen", true, pool)
		if err != nil {
			return err
		}
		defer program.Stop(i.Program)
		if err := s.Eventually(i.Name+" to answer", i.answers); err != nil {
			return err
		}
		waiters = append(waiters, waiter{i, p})
	}
	meter := stall.Start()
	pool[0].Signal(syscall.SIGSTOP)
	return meter.Judge(os.Stdout, atEach(waiters, s.leavesFrozen))
}

func (s *stage) leavesFrozen(w waiter) error {
	const requests = 120
	const interval = 100 * time.Millisecond
	took := make([]time.Duration, requests)
	errs := make([]error, requests)
	every := time.NewTicker(interval)
	defer every.Stop()
	var sending sync.WaitGroup
	for n := range requests {
		<-every.C
		sending.Go(func() {
			began := time.Now()
			_, errs[n] = w.expect(s.Context, http.StatusOK, w.request("/"))
			took[n] = time.Since(began)
		})
	}
	sending.Wait()
	late := countHanging(took[leavesWithin[w.kind.name]/interval:])
	s.Say("waits: %s: a frozen enforcer holds %d of %d requests for up to %.1f s, and %d after %v",
		w.Name, countHanging(took), requests, slices.Max(took).Seconds(), late, leavesWithin[w.kind.name])
	if late > 1 { // nginx has no health checks, and tries an excluded enforcer with a client's request
		return fmt.Errorf("%d requests still hang %v after an enforcer froze", late, leavesWithin[w.kind.name])
	}
	return errors.Join(errs...)
}

func countHanging(took []time.Duration) (n int) {
	for _, d := range took {
		if d > time.Second {
			n++
		}
	}
	return n
}
