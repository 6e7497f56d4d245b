package load

import (
	"context"
	"slices"
	"sync"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Crowd is a closed loop: each of its callers asks again as soon as it has an answer.
type Crowd struct {
	Callers int
	Calls   []*rlsv3.RateLimitRequest // callers take them in turn
	To      func(caller int) grpc.ClientConnInterface
}

// Answered is what the callers of a Crowd got.
type Answered struct {
	Refused, Failed int             // Unavailable, and every other error
	Latencies       []time.Duration // of decided calls, in order of size
}

// Ask has all callers ask until ctx ends, and returns when the last one has its answer.
func (c Crowd) Ask(ctx context.Context) Answered {
	var mu sync.Mutex // guards all
	var all Answered
	var callers sync.WaitGroup
	for i := range c.Callers {
		callers.Go(func() {
			mine := c.ask(ctx, i)
			mu.Lock()
			defer mu.Unlock()
			all.Refused += mine.Refused
			all.Failed += mine.Failed
			all.Latencies = append(all.Latencies, mine.Latencies...)
		})
	}
	callers.Wait()
	slices.Sort(all.Latencies)
	return all
}

// ask is one caller. Its last call is not cut off, so each one has an outcome.
func (c Crowd) ask(ctx context.Context, caller int) (got Answered) {
	conn := c.To(caller)
	whole := context.WithoutCancel(ctx)
	for n := caller; ctx.Err() == nil; n++ {
		began := time.Now()
		_, err := Ask(whole, conn, c.Calls[n%len(c.Calls)], new(rlsv3.RateLimitResponse))
		switch {
		case err == nil:
			got.Latencies = append(got.Latencies, time.Since(began))
		case status.Code(err) == codes.Unavailable:
			got.Refused++
		default:
			got.Failed++
		}
	}
	return got
}

// Quantile returns a quantile of the latencies.
func (a *Answered) Quantile(q float64) time.Duration {
	if len(a.Latencies) == 0 {
		return 0
	}
	return a.Latencies[int(q*float64(len(a.Latencies)-1))]
}
