package client

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// maxAttempts is the number of enforcers that a call tries. An enforcer refuses calls with UNAVAILABLE while it starts,
// stops or is overloaded.
const maxAttempts = 3

// pauseAfter returns the pause after some attempts of a call: 1 ms, then 4 ms.
func pauseAfter(attempts int) time.Duration {
	return time.Duration(attempts*attempts) * time.Millisecond
}

// remote is the Enforcer for a pool.
type remote struct {
	*batcher

	// cancelGrant gets each answer to a reservation that its caller did not get.
	cancelGrant func(*limitsv1.ReserveRequest, *limitsv1.ReserveResponse)
}

// Reserve implements Enforcer.
func (r remote) Reserve(ctx context.Context, in *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	if deadline, ok := ctx.Deadline(); ok {
		in.AnswerWithinUs = max(1, time.Until(deadline).Microseconds())
	}
	return unary[*limitsv1.ReserveResponse]{
		pool: r.pool, work: sizeOf(in.GetRequest()).work(),
		send: func(ctx context.Context, m *member) (*limitsv1.ReserveResponse, error) {
			return m.limits.Reserve(ctx, in)
		},
		late: func(out *limitsv1.ReserveResponse) { r.cancelGrant(in, out) },
	}.call(ctx)
}

// Settle implements Enforcer.
func (r remote) Settle(ctx context.Context, in *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	return unary[*limitsv1.SettleResponse]{
		pool: r.pool,
		send: func(ctx context.Context, m *member) (*limitsv1.SettleResponse, error) {
			return m.limits.Settle(ctx, in)
		},
	}.call(ctx)
}

// Renew implements Enforcer.
func (r remote) Renew(ctx context.Context, in *limitsv1.RenewRequest) (*limitsv1.RenewResponse, error) {
	return unary[*limitsv1.RenewResponse]{
		pool: r.pool, patient: true,
		send: func(ctx context.Context, m *member) (*limitsv1.RenewResponse, error) { return m.limits.Renew(ctx, in) },
	}.call(ctx)
}

// Balance implements BalanceReader.
func (r remote) Balance(ctx context.Context, in *limitsv1.BalanceRequest) (*limitsv1.BalanceResponse, error) {
	return unary[*limitsv1.BalanceResponse]{
		pool: r.pool, patient: true,
		send: func(ctx context.Context, m *member) (*limitsv1.BalanceResponse, error) {
			return limitsv1.NewBalancesClient(m.conn).Balance(ctx, in)
		},
	}.call(ctx)
}

// unary is a call with a single request. It may take longer than Options.Timeout, because its enforcer may wait for
// others. So a probe finds out whether the enforcer is silent, and the call then goes to another one.
type unary[T any] struct {
	pool    *pool
	work    time.Duration // beyond timePerCall
	patient bool          // wait until the context ends, rather than fail while the pool is away
	send    func(context.Context, *member) (T, error)
	late    func(T) // gets the answers of abandoned attempts; may be nil
}

type result[T any] struct {
	answer T
	err    error
}

func (u unary[T]) call(ctx context.Context) (answer T, err error) {
	u.pool.backlog.add(timePerCall + u.work)
	defer u.pool.backlog.add(-timePerCall - u.work)
	var tried []*member
	for {
		s, err := u.pool.pick(ctx, tried, u.patient)
		if err != nil {
			return answer, err
		}
		answer, err = u.attempt(ctx, s)
		tried = append(tried, s.member)
		timedOut := errors.Is(err, errNoAnswer)
		if !timedOut && status.Code(err) != codes.Unavailable {
			return answer, err
		}
		away := s.rank == failed || timedOut && !u.pool.anyResponds(s.member)
		if away || len(tried) == maxAttempts || sleep(ctx, pauseAfter(len(tried))) != nil {
			return answer, s.failure(err)
		}
	}
}

// attempt sends the call to one enforcer. An abandoned attempt is not cancelled: only its answer says what it has taken.
func (u unary[T]) attempt(ctx context.Context, s selection) (answer T, err error) {
	results, abandoned := make(chan result[T]), make(chan struct{})
	defer close(abandoned)
	s.calls.Add(1)
	go func() {
		detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), balanceTimeout)
		defer cancel()
		answer, err := u.send(detached, s.member)
		s.calls.Add(-1)
		select {
		case results <- result[T]{answer, err}:
		case <-abandoned:
			if err == nil && u.late != nil {
				u.late(answer)
			}
		}
	}()
	var probe <-chan struct{} // nil until the answer is late
	if s.rank == silent {
		probe = u.pool.probe(s.member)
	}
	for {
		limited := u.pool.backlog.newDeadline(ctx, time.Now(), s.extends())
		select {
		case r := <-results:
			limited.stop()
			return r.answer, r.err
		case <-probe:
			limited.stop()
			probe = nil
			continue
		case <-limited.Done():
			limited.stop()
		}
		switch {
		case ctx.Err() != nil:
			return answer, status.FromContextError(ctx.Err()).Err()
		case probe == nil:
			probe = u.pool.probe(s.member)
		default:
			if u.pool.avoid(s.member); !u.patient || u.pool.anyResponds(s.member) {
				return answer, errNoAnswer
			}
		}
	}
}
