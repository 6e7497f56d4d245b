package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// The names of the contenders.
const (
	ideal       = "ideal queue"
	withWait    = "Sluice with wait"
	withoutWait = "Sluice without wait"
	maxconn     = "HAProxy with maxconn"
)

const (
	// retryAfter is how long a greedy client pauses after a denial, on average.
	retryAfter = 100 * time.Millisecond

	// These stand for all modest clients in the results, and for their probes.
	modestName, probeName = "modest", "probes"
)

// contender is a way to protect a backend.
type contender struct {
	name   string
	gateOf func(*scenario) gate
}

// gate decides when requests reach the backend of one scenario. It is safe for concurrent use.
type gate interface {
	// pass runs the work of a request once it is admitted, and reports whether it was.
	pass(ctx context.Context, client string, enforcer int, work func()) (bool, error)
}

// run sends the requests of a scenario through a gate, to workers that sleep. The workers have no limit of their own, so
// a gate that admits too many requests shows in the result.
type run struct {
	gate    gate
	timeout time.Duration // of modest requests
	began   time.Time
	stop    context.CancelCauseFunc
	keys    atomic.Int64 // the number of new keys so far

	mu     sync.Mutex
	busy   int     // guarded by mu
	result *result // guarded by mu
}

// runScenario returns after runTime, when the last modest request has ended.
func runScenario(ctx context.Context, s *scenario, c contender) (*result, error) {
	ctx, stop := context.WithCancelCause(ctx)
	r := &run{gate: c.gateOf(s), timeout: s.modest.timeout, began: time.Now(), stop: stop}
	r.result = &result{scenario: s, contender: c.name, from: cmp.Or(s.from, warmUp), to: cmp.Or(s.to, runTime)}
	var loops sync.WaitGroup
	for i := range s.greedy {
		for loop := range s.greedy[i].loops {
			loops.Go(func() { r.greedy(ctx, &s.greedy[i], rand.New(rand.NewPCG(uint64(1+i), uint64(loop)))) })
		}
	}
	r.modest(ctx, &s.modest)
	r.sleepUntil(ctx, runTime)
	err := context.Cause(ctx)
	stop(nil)
	loops.Wait()
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", s.name, c.name, err)
	}
	return r.finish(), nil
}

// finish returns a copy of the result. The backend of a proxy may still be ending abandoned requests.
func (r *run) finish() *result {
	r.mu.Lock()
	defer r.mu.Unlock()
	done := *r.result
	done.work = slices.Clone(done.work)
	return &done
}

func (r *run) greedy(ctx context.Context, g *greedy, random *rand.Rand) {
	sleep(ctx, time.Duration(random.Int64N(int64(min(g.length, time.Second)))))
	for turn := random.IntN(poolSize); ctx.Err() == nil; turn++ {
		enforcer := turn % poolSize
		if g.enforcers != nil {
			enforcer = g.enforcers[turn%len(g.enforcers)]
		}
		client := g.name
		if g.visitors {
			client = r.newKey()
		}
		if _, admitted := r.request(ctx, g.name, client, enforcer, lengthAround(g.length, random)); !admitted {
			sleep(ctx, retryAfter/2+time.Duration(random.Int64N(int64(retryAfter))))
		}
	}
}

// newKey returns the key of a client that has never been seen.
func (r *run) newKey() string { return fmt.Sprint("new", r.keys.Add(1)) }

// modest sends the requests of the modest clients, and waits until they have ended.
func (r *run) modest(ctx context.Context, m *modest) {
	var requests sync.WaitGroup
	defer requests.Wait()
	random := rand.New(rand.NewPCG(0, 0))
	for at := m.start; m.clients > 0 && at < runTime && r.sleepUntil(ctx, at); {
		for i := range max(1, m.burst) {
			sent := at
			client := fmt.Sprint(modestName, random.IntN(m.clients))
			enforcer := random.IntN(poolSize)
			length := lengthAround(cmp.Or(m.length, short), random)
			requests.Go(func() {
				sleep(ctx, time.Duration(i)) // nanoseconds, so that a burst has the same order in each simulated run
				waited, admitted := r.request(ctx, modestName, client, enforcer, length)
				r.record(func(res *result) { res.addModest(sent, waited, admitted) })
			})
			if m.probed {
				requests.Go(func() {
					_, admitted := r.request(ctx, probeName, r.newKey(), enforcer, length)
					r.record(func(res *result) { res.addProbe(sent, admitted) })
				})
			}
		}
		at += m.every
		if m.perSecond > 0 {
			at += time.Duration(random.ExpFloat64() / m.perSecond * float64(time.Second))
		}
	}
}

// request sends one request. Waited is the time until a worker began it. A request whose client has timed out counts
// as denied, although its worker finishes it.
func (r *run) request(ctx context.Context, group, client string, enforcer int, length time.Duration) (waited time.Duration, admitted bool) {
	sent := time.Since(r.began)
	started := make(chan time.Duration, 1)
	call := ctx
	if r.timeout > 0 && group == modestName {
		var cancel context.CancelFunc
		call, cancel = context.WithTimeout(ctx, r.timeout)
		defer cancel()
	}
	admitted, err := r.gate.pass(call, client, enforcer, func() {
		from := time.Since(r.began)
		at := 0
		started <- from
		r.record(func(res *result) {
			r.busy++
			if ctx.Err() == nil { // afterwards, clients abandon their requests
				res.peak = max(res.peak, r.busy)
			}
			at = len(res.work)
			res.work = append(res.work, work{client: group, from: from, to: from + length})
		})
		sleep(ctx, length)
		r.record(func(res *result) {
			r.busy--
			res.work[at].late = timedOut(call)
			res.work[at].to = time.Since(r.began)
		}) // a timer can be late
	})
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		r.stop(err)
	}
	if err != nil || !admitted || timedOut(call) {
		return 0, false
	}
	return <-started - sent, true
}

func timedOut(ctx context.Context) bool { return errors.Is(ctx.Err(), context.DeadlineExceeded) }

func (r *run) record(change func(*result)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r.result)
}

func (r *run) sleepUntil(ctx context.Context, at time.Duration) bool {
	return sleep(ctx, time.Until(r.began.Add(at)))
}

// sleep reports whether the whole time has passed.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// lengthAround draws the length of a request from a log-normal distribution.
func lengthAround(mean time.Duration, random *rand.Rand) time.Duration {
	const sigma = 0.5
	return time.Duration(float64(mean) * math.Exp(sigma*random.NormFloat64()-sigma*sigma/2))
}
