package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/testkit/load"
)

// randomCall returns the next call of a caller.
type randomCall func(*rand.Rand) *rlsv3.RateLimitRequest

// plan describes a turn of the closed loop.
type plan struct {
	call randomCall

	// The measurement begins after this time and this number of calls.
	warmUp      time.Duration
	warmUpCalls int64
	poolWarmUp  time.Duration // replaces warmUp for enforcers, if it is longer

	lasts time.Duration

	// observe replaces the wait while the turn lasts. It is optional.
	observe func() error
}

// oneOf returns the usual plan, in which each call is one of some requests.
func oneOf(requests []*rlsv3.RateLimitRequest) plan {
	call := func(random *rand.Rand) *rlsv3.RateLimitRequest { return requests[random.IntN(len(requests))] }
	return plan{call: call, warmUp: loopWarmUp, lasts: loopFor}
}

// runRounds gives each server one turn in each round, and keeps the results.
func (s *stage) runRounds(servers []*server, p plan) error {
	for round := range s.opts.rounds {
		for _, one := range servers {
			r, err := s.turn(one, p)
			if err != nil {
				return err
			}
			one.results = append(one.results, r)
			s.Say("round %d, %s: %.1f µs, %.0f/s, %.1f %% denied, p50 %s p99 %s ms, load %s", round+1, one.name,
				micros(r.perDecision), r.perSecond, 100*r.denied, millis(r.median), millis(r.p99), loadAverage())
		}
	}
	return nil
}

// loop is one run of the closed loop. Its callers stop when ctx ends.
type loop struct {
	ctx    context.Context // a loop is one call of turn
	server *server
	plan

	calls            atomic.Int64 // also those of the warm-up
	measuring        atomic.Bool
	answered, denied atomic.Int64

	mu        sync.Mutex // guards latencies
	latencies []time.Duration
}

// run makes one call after the other, until a call fails or the loop ends.
func (l *loop) run() error {
	random := rand.New(rand.NewPCG(rand.Uint64(), 0)) // with a fixed seed, each turn would have the same clients
	var took []time.Duration
	for {
		var got rlsv3.RateLimitResponse
		conn := l.server.conns[random.IntN(len(l.server.conns))]
		request := l.call(random)
		began := time.Now()
		admitted, err := load.Ask(l.ctx, conn, request, &got)
		l.calls.Add(1)
		switch {
		case l.ctx.Err() != nil:
			l.mu.Lock()
			defer l.mu.Unlock()
			l.latencies = append(l.latencies, took...)
			return nil
		case err != nil:
			return fmt.Errorf("%s: %w", l.server.name, err)
		case l.measuring.Load():
			took = append(took, time.Since(began))
			l.answered.Add(1)
			if !admitted {
				l.denied.Add(1)
			}
		}
	}
}

// turn runs the closed loop on a server.
func (s *stage) turn(one *server, p plan) (r result, err error) {
	ctx, end := context.WithCancel(s.Context)
	defer end()
	running, ctx := errgroup.WithContext(ctx)
	l := &loop{ctx: ctx, server: one, plan: p}
	for range callers {
		running.Go(l.run)
	}
	measured := s.measureLoop(l, &r)
	end()
	if err := errors.Join(running.Wait(), measured); err != nil {
		return r, err
	}
	slices.Sort(l.latencies)
	r.median, r.p99 = l.latencies[len(l.latencies)/2], l.latencies[len(l.latencies)*99/100]
	return r, nil
}

// awaitWarmUp returns when the measurement can begin.
func (s *stage) awaitWarmUp(l *loop) error {
	warmUp := l.warmUp
	if l.server.pods != nil {
		warmUp = max(warmUp, l.poolWarmUp)
	}
	if err := s.wait(warmUp); err != nil {
		return err
	}
	if len(l.server.pods) == 0 { // it keeps nothing about clients
		return nil
	}
	for seconds := 0; l.calls.Load() < l.warmUpCalls && l.ctx.Err() == nil; seconds++ {
		if seconds%20 == 0 {
			s.Say("warming up %s: %d of %d calls", l.server.name, l.calls.Load(), l.warmUpCalls)
		}
		if err := s.wait(time.Second); err != nil {
			return err
		}
	}
	return nil
}

// measureLoop waits for the warm-up, and then measures.
func (s *stage) measureLoop(l *loop, r *result) error {
	if err := s.awaitWarmUp(l); err != nil {
		return err
	}
	sentBefore, err := gossipOf(l.server.pods)
	if err != nil {
		return err
	}
	before, err := cpuOf(l.server.processes)
	if err != nil {
		return err
	}
	began := time.Now()
	l.measuring.Store(true)
	if l.observe != nil {
		err = l.observe()
	} else {
		err = s.wait(l.lasts)
	}
	if err != nil {
		return err
	}
	n := l.answered.Load()
	denied := l.denied.Load()
	lasted := time.Since(began)
	after, err := cpuOf(l.server.processes)
	if err != nil {
		return err
	}
	sent, err := gossipOf(l.server.pods)
	if err != nil {
		return err
	}
	r.sent, _ = rates(sentBefore, sent, lasted)
	if n == 0 {
		return fmt.Errorf("%s answered no call in %v", l.server.name, lasted)
	}
	r.perDecision = (after - before) / time.Duration(n)
	r.perSecond = float64(n) / lasted.Seconds()
	r.denied = float64(denied) / float64(n)
	return nil
}
