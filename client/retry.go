package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/circuitbreaker"
	"github.com/failsafe-go/failsafe-go/retrypolicy"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// RetryOptions configure a Retrier. The zero value is right for most services.
type RetryOptions struct {
	// Attempts is the highest number of attempts for a call, with the first one. The default is 4.
	Attempts int

	// Backoff is the longest pause before the second attempt. It doubles with each further one, up to
	// MaxBackoff. The pause is random, from 0 to that time. If the service names a time, the random
	// pause follows it. The defaults are 100 ms and 10 s.
	Backoff, MaxBackoff time.Duration

	// Budget is the highest number of repeated calls for each first one, over all callers. So a
	// service that denies everything gets no more than 1 + Budget times its load. The default is
	// 0.2. With Attempts - 1 or more, each call may use all its attempts.
	Budget float64

	// MaxWait is the longest time that a service may name for a call without a deadline. If it names a
	// longer one, the caller gets the denial at once. The default is a minute.
	MaxWait time.Duration
}

// reserve is the number of repeated calls that a new or idle Retrier may make beyond its Budget.
const reserve = 10

// The circuit breaker opens when half of the calls of some seconds failed, and tries again with a
// single call after openTime. A denied call is not a failure: the service works.
const (
	failures    = 0.5 // a part of the calls
	minCalls    = 20
	failureTime = 10 * time.Second
	openTime    = time.Second
)

// ErrOpen means that the circuit breaker is open: most calls failed recently, so this one was not
// sent. Its gRPC code is UNAVAILABLE.
var ErrOpen error = openError{}

type openError struct{}

func (openError) Error() string {
	return "the service fails, so the call was not sent: try again in a second"
}

// GRPCStatus is for status.Code and status.FromError.
func (e openError) GRPCStatus() *status.Status { return status.New(codes.Unavailable, e.Error()) }

// Retrier repeats calls that a service denies or that fail, if they may be repeated. It waits as long
// as the service says, and never longer than the caller's deadline. Then the caller gets the last
// answer.
//
// All callers of a service share one Retrier, so that its budget and its circuit breaker see all
// calls. Use another one for each further service.
type Retrier struct {
	options  RetryOptions
	policies failsafe.Executor[*attempt]
	random   func(time.Duration) time.Duration // from 0 to its argument; a test replaces it

	mu     sync.Mutex
	budget float64 // repeated calls that are allowed now
	active int     // calls that have begun and not ended
}

// attempt is one attempt of a call.
type attempt struct {
	err error

	// The service said to repeat the call after some time, or nothing: 0.
	after time.Duration

	// coarse means that the service named a point in time in whole seconds, so many callers have the same.
	coarse bool

	failed     bool // the service does not work
	repeatable bool // the call may be repeated, and a repetition may help

	// discard frees the answer, because another attempt follows.
	discard func()

	pause time.Duration // until the next attempt; negative if this is the last one
}

// NewRetrier returns a Retrier. It panics if an option is negative.
func NewRetrier(o RetryOptions) *Retrier {
	if o.Attempts < 0 || o.Backoff < 0 || o.MaxBackoff < 0 || o.Budget < 0 || o.MaxWait < 0 {
		panic(fmt.Sprintf("client.RetryOptions has a negative value: %+v", o))
	}
	setDefault(&o.Attempts, 4)
	setDefault(&o.Backoff, 100*time.Millisecond)
	setDefault(&o.MaxBackoff, 10*time.Second)
	setDefault(&o.Budget, 0.2)
	setDefault(&o.MaxWait, time.Minute)
	retry := retrypolicy.NewBuilder[*attempt]().
		WithMaxRetries(-1). // next decides
		HandleIf(func(a *attempt, _ error) bool { return a != nil && a.pause >= 0 }).
		WithDelayFunc(func(e failsafe.ExecutionAttempt[*attempt]) time.Duration { return e.LastResult().pause }).
		Build()
	breaker := circuitbreaker.NewBuilder[*attempt]().
		WithFailureRateThreshold(failures, minCalls, failureTime).
		WithSuccessThreshold(1). // otherwise minCalls calls would try the service
		WithDelay(openTime).WithJitterFactor(0.5).
		HandleIf(func(a *attempt, _ error) bool { return a != nil && a.failed }).
		Build()
	return &Retrier{options: o, policies: failsafe.With[*attempt](retry, breaker), random: rand.N[time.Duration], budget: reserve}
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// do calls try until an attempt succeeds or is the last one. The error is ErrOpen, or that of ctx.
func (r *Retrier) do(ctx context.Context, try func() *attempt) (last *attempt, err error) {
	r.begin()
	defer r.end()
	_, err = r.policies.WithContext(ctx).GetWithExecution(func(e failsafe.Execution[*attempt]) (*attempt, error) {
		if last != nil {
			last.discard()
		}
		last = try()
		last.pause = r.next(ctx, last, e.Attempts())
		return last, nil
	})
	switch {
	case errors.Is(err, circuitbreaker.ErrOpen) && last != nil:
		return last, nil // the answer is better than the reason why no other follows
	case errors.Is(err, circuitbreaker.ErrOpen):
		return nil, ErrOpen
	case err != nil && last != nil:
		last.discard()
	}
	return last, err
}

// begin adds the share of a new call to the budget. Each active call keeps its share, so a burst can
// use all that it has earned. Ended calls leave at most the reserve.
func (r *Retrier) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active++
	r.budget = min(reserve+r.options.Budget*float64(r.active), r.budget+r.options.Budget)
}

func (r *Retrier) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active--
}

// next returns the pause before the next attempt, or a negative number if none follows. The pause is
// random from the time that the service said. Otherwise all denied callers would return together.
func (r *Retrier) next(ctx context.Context, a *attempt, attempts int) time.Duration {
	if !a.repeatable || attempts >= r.options.Attempts {
		return -1
	}
	spread := r.spread(a, attempts)
	if deadline, ok := ctx.Deadline(); ok {
		spare := time.Until(deadline) - a.after
		if spare <= 0 {
			return -1
		}
		spread = min(spread, spare/2) // the other half is for the call
	} else if a.after > r.options.MaxWait {
		return -1
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.budget < 1 {
		return -1
	}
	r.budget--
	return a.after + r.random(max(spread, 1))
}

// spread returns the longest random part of the pause after a number of attempts.
func (r *Retrier) spread(a *attempt, attempts int) time.Duration {
	longest := r.options.MaxBackoff
	if r.options.Backoff > longest>>(attempts-1) { // doubling it could overflow
		return longest
	}
	spread := max(r.options.Backoff<<(attempts-1), a.after)
	if a.coarse {
		spread = max(spread, time.Second)
	}
	return min(spread, longest)
}
