package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const (
	// openStreams is above the 1,024 requests at which Envoy's circuit breaker opens by default.
	openStreams = 2000

	// openers is the number of requests that begin at the same time.
	openers = 100

	// probers send requests that a limit must deny, each at most one in probePause.
	probers, probePause = 8, 20 * time.Millisecond
)

// checkStreams opens many streams whose limits wait for their usage, and then restarts each enforcer. No request may pass
// unchecked meanwhile, and all streams must reach their end, whatever onFailure is.
func (g *gateway) checkStreams() error {
	probes := g.startProbes()
	defer probes.stop()
	streams, err := g.openAll()
	if err != nil {
		return err
	}
	if held, err := envoytest.Statistic(g.admin, `^cluster\.sluice\.upstream_rq_active$`); err != nil || held < openStreams {
		return errors.Join(err, fmt.Errorf("%d responses are open, but only %d streams to the enforcers", openStreams, held))
	}
	if err := errors.Join(g.probe(g.admit), g.probe(g.deny)); err != nil {
		return fmt.Errorf("with %d open streams: %w", openStreams, err)
	}
	m, err := g.pool.Metrics()
	if err != nil {
		return err
	}
	g.Say("hook: ✓ %d open streams disable no limit; the enforcers use %.0f MB of heap and stacks", openStreams,
		(m.Sum("go_memstats_heap_inuse_bytes")+m.Sum("go_memstats_stack_inuse_bytes"))/1e6)
	if err := g.rollOut(); err != nil {
		return err
	}
	probes.stop()
	close(g.app.event("rollout"))
	for _, r := range streams {
		if rest, err := r.finish(); err != nil || !strings.HasSuffix(rest, lastEvent) {
			return errors.Join(err, fmt.Errorf("after the rollout, a stream ends with %q", rest))
		}
	}
	unchecked, err := envoytest.Statistic(g.admin, `\.ext_proc\.failure_mode_allowed$`)
	if err != nil || unchecked > 0 || probes.wrong.Load() > 0 {
		return errors.Join(err, fmt.Errorf("%d of %d requests were not denied (last: %v), and Envoy has failed open %d times",
			probes.wrong.Load(), probes.sent.Load(), probes.last.Load(), unchecked))
	}
	g.Say("hook: ✓ a rollout lets none of %d requests pass unchecked, and cuts no stream", probes.sent.Load())
	return nil
}

// openAll opens the streams, half of them at each listener.
func (g *gateway) openAll() ([]*reply, error) {
	streams := make([]*reply, openStreams)
	var opening errgroup.Group
	opening.SetLimit(openers)
	for i := range streams {
		opening.Go(func() (err error) {
			streams[i], err = g.open([]string{g.admit, g.deny}[i%2], streamsPath, user(holdHeader, "rollout"))
			if err == nil && streams[i].status != http.StatusOK {
				err = fmt.Errorf("stream %d gets %d", i+1, streams[i].status)
			}
			return err
		})
	}
	return streams, opening.Wait()
}

// rollOut restarts one enforcer after the other.
func (g *gateway) rollOut() error {
	for _, e := range g.pool {
		program.Stop(e.Program)
		if !e.Exit().Success() {
			return fmt.Errorf("%s does not stop in good order: %w", e.Name, e.Failed())
		}
		if err := e.Restart(); err != nil {
			return err
		}
		if err := e.AwaitReady(); err != nil {
			return err
		}
		g.Say("%s has restarted", e.Name)
	}
	return nil
}

// probes counts requests that a limit must deny.
type probes struct {
	sent, wrong atomic.Int64
	last        atomic.Value // describes the last wrong result
	stop        func()       // returns when the last request has ended
}

func (g *gateway) startProbes() *probes {
	ctx, cancel := context.WithCancel(g.Context)
	var sending sync.WaitGroup
	p := &probes{stop: func() { cancel(); sending.Wait() }}
	for i := range probers {
		sending.Go(func() {
			for every := time.Tick(probePause); ctx.Err() == nil; <-every {
				p.sent.Add(1)
				if err := g.probe([]string{g.admit, g.deny}[i%2]); err != nil {
					p.wrong.Add(1)
					p.last.Store(err.Error())
				}
			}
		})
	}
	return p
}

// probe sends a request that a limit must deny.
func (g *gateway) probe(address string) error {
	r, err := g.open(address, "/closed", user())
	if err != nil {
		return err
	}
	if _, err = r.finish(); r.status != http.StatusTooManyRequests {
		return fmt.Errorf("a request gets %d, want 429", r.status)
	}
	return err
}
