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

	warmUp, lasts time.Duration

	// If listed is above 0, the turn has that many calls, and the fields above are unused. listedCall returns each call, and the
	// position of its connection.
	listed     int64
	listedCall func(i int) (*rlsv3.RateLimitRequest, int)

	// observe replaces the wait while the turn lasts. It is optional.
	observe func() error
}

// oneOf returns the usual plan, in which each call is one of some requests.
func oneOf(requests []*rlsv3.RateLimitRequest) plan {
	call := func(random *rand.Rand) *rlsv3.RateLimitRequest { return requests[random.IntN(len(requests))] }
	return plan{call: call, warmUp: loopWarmUp, lasts: loopFor}
}

// runRounds gives each server one turn in each round, and keeps the results.
func (s *stage) runRounds(servers []*server, p plan, rounds int) error {
	for round := range rounds {
		for _, one := range servers {
			if err := s.takeTurn(round, one, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// takeTurn gives a server its turn in a round, and keeps the result. The first round discards earlier results.
func (s *stage) takeTurn(round int, one *server, p plan) error {
	r, err := s.turn(one, p)
	if err != nil {
		return err
	}
	one.results = append(one.results[:round], r)
	s.Say("round %d, %s: %.1f µs, %.0f/s, %.1f %% denied, p50 %s p99 %s ms, load %s", round+1, one.name,
		micros(r.perDecision), r.perSecond, 100*r.denied, millis(r.median), millis(r.p99), loadAverage())
	return nil
}

// loop is one run of the closed loop. Its callers stop when ctx ends.
type loop struct {
	ctx    context.Context // a loop is one call of turn
	server *server
	plan

	begun            atomic.Int64   // listed calls
	running          sync.WaitGroup // the callers
	measuring        atomic.Bool
	answered, denied atomic.Int64

	mu        sync.Mutex // guards latencies
	latencies []time.Duration
}

// run makes one call after the other, until a call fails or the loop ends.
func (l *loop) run() error {
	random := rand.New(rand.NewPCG(rand.Uint64(), 0)) // with a fixed seed, each turn would have the same clients
	var took []time.Duration
	defer l.running.Done()
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.latencies = append(l.latencies, took...)
	}()
	for {
		request, conn := l.next(random)
		if request == nil {
			return nil
		}
		var got rlsv3.RateLimitResponse
		began := time.Now()
		admitted, err := load.Ask(l.ctx, l.server.conns[conn], request, &got)
		switch {
		case l.ctx.Err() != nil:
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

// next returns the next call and the position of its connection, or nil after the last one.
func (l *loop) next(random *rand.Rand) (*rlsv3.RateLimitRequest, int) {
	if l.listed == 0 {
		return l.call(random), random.IntN(len(l.server.conns))
	}
	if i := l.begun.Add(1) - 1; i < l.listed {
		return l.listedCall(int(i))
	}
	return nil, 0
}

// turn runs the closed loop on a server.
func (s *stage) turn(one *server, p plan) (r result, err error) {
	ctx, end := context.WithCancel(s.Context)
	defer end()
	running, ctx := errgroup.WithContext(ctx)
	l := &loop{ctx: ctx, server: one, plan: p}
	l.running.Add(callers)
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

// measureLoop waits for the warm-up, and then measures.
func (s *stage) measureLoop(l *loop, r *result) error {
	if err := s.wait(l.warmUp); err != nil {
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
	switch {
	case l.listed > 0:
		l.running.Wait()
	case l.observe != nil:
		err = l.observe()
	default:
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
	for i := range sent {
		r.rows += (sent[i].rows - sentBefore[i].rows) / float64(n)
		r.waits += (sent[i].waits - sentBefore[i].waits) / float64(n)
	}
	r.denied = float64(denied) / float64(n)
	return nil
}
