package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/testkit/load"
)

const (
	// stagger is how much later each candidate gets its calls than the one before, so that they do not compete for each call.
	stagger = 37 * time.Millisecond

	// mostOpenCalls bounds the backlog after a stall of the machine. Each open call needs a connection, which costs memory.
	mostOpenCalls = 64
)

// offer calls all candidates until ctx ends or a call fails.
func (w workload) offer(ctx context.Context, all []*candidate) error {
	switch {
	case w.idle():
		return nil
	case w.saturated:
		return w.saturate(ctx, all)
	}
	return w.offerRate(ctx, all)
}

// arrivals are the calls of one candidate, as a Poisson process.
type arrivals struct {
	to     *candidate
	random *rand.Rand
	due    time.Time
}

// offerRate gives each candidate the same calls, with the same random gaps between them.
func (w workload) offerRate(ctx context.Context, all []*candidate) error {
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(mostOpenCalls)
	var streams []*arrivals
	for i, c := range all {
		first := time.Now().Add(time.Duration(i) * stagger)
		streams = append(streams, &arrivals{to: c, random: rand.New(rand.NewPCG(1, 1)), due: first})
	}
	for ctx.Err() == nil {
		next := slices.MinFunc(streams, func(a, b *arrivals) int { return a.due.Compare(b.due) })
		sleepUntil(next.due)
		client := next.random.IntN(w.clients)
		replica := next.random.IntN(poolSize)
		calls.Go(func() error { return next.to.call(ctx, client, replica) })
		seconds := next.random.ExpFloat64() / w.rate
		next.due = next.due.Add(time.Duration(seconds * float64(time.Second)))
	}
	return calls.Wait()
}

// saturate runs a closed loop for each candidate.
func (w workload) saturate(ctx context.Context, all []*candidate) error {
	loops, ctx := errgroup.WithContext(ctx)
	for range callers {
		for _, c := range all {
			loops.Go(func() (err error) {
				for err == nil && ctx.Err() == nil {
					err = c.call(ctx, rand.IntN(w.clients), rand.IntN(poolSize))
				}
				return err
			})
		}
	}
	return loops.Wait()
}

// call makes one call, and records its answer.
func (c *candidate) call(ctx context.Context, client, replica int) error {
	request := monthlyCall(client)
	var answer rlsv3.RateLimitResponse
	began := time.Now()
	admitted, err := load.Ask(ctx, c.conns[replica], request, &answer)
	took := time.Since(began)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latencies = append(c.latencies, took)
	if !admitted {
		c.denied++
	}
	return nil
}
