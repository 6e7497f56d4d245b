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

	// drainTime is above the 6 s that all calls get, and below the time after which program.Stop kills.
	drainTime = 10 * time.Second

	// slotStreams is the number of streams with a slot at each listener. It is enough for each enforcer to have some.
	slotStreams = 30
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

// slotStream is a response that has the only slot of its user.
type slotStream struct {
	*reply
	address string
	user    http.Header
}

// checkDrain stops an enforcer whose streams have slots, and outlast its drain. Their slots must stay in use until then.
// Afterwards onFailure decides whether they are cut.
func (g *gateway) checkDrain() error {
	var streams []slotStream
	for i := range 2 * slotStreams {
		s := slotStream{address: []string{g.admit, g.deny}[i/slotStreams], user: user()} // Envoy takes the enforcers in turn
		var err error
		s.reply, err = g.open(s.address, "/export", with(s.user, holdHeader, "drain"))
		if err != nil {
			return err
		}
		streams = append(streams, s)
	}
	deadline := time.Now().Add(drainTime)
	var probing errgroup.Group
	probing.Go(func() error { return g.probeSlots(streams, deadline) })
	program.Stop(g.pool[0].Program)
	if err := probing.Wait(); err != nil {
		return err
	}
	close(g.app.event("drain"))
	cut := map[string]int{}
	for _, s := range streams {
		if _, err := s.finish(); err != nil {
			cut[s.address]++
		}
	}
	if cut[g.admit] > 0 || cut[g.deny] == 0 || cut[g.deny] == slotStreams {
		return fmt.Errorf("after a drain, Admit has cut %d of %d streams and Deny %d: want none, and those of one enforcer", cut[g.admit], slotStreams, cut[g.deny])
	}
	g.Say("hook: ✓ a stopping enforcer keeps its slots for %v; then Deny cuts its %d streams, and Admit none", drainTime, cut[g.deny])
	return nil
}

// probeSlots asks for the slots of the streams until a deadline. No request may get one.
func (g *gateway) probeSlots(streams []slotStream, deadline time.Time) error {
	every := time.Tick(probePause)
	for i := 0; time.Now().Before(deadline); i++ {
		s := streams[i%len(streams)]
		r, err := g.open(s.address, "/export", s.user)
		if err != nil {
			return err
		}
		_, _ = r.finish() // only the status matters
		if left := time.Until(deadline); r.status == http.StatusOK && left > 0 {
			return fmt.Errorf("a request gets the slot of an open stream, %v before the end of the drain", left)
		}
		<-every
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
