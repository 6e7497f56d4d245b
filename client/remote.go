package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/request/headers"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// maxAttempts is the number of enforcers that a call tries. An enforcer refuses calls with UNAVAILABLE while it starts,
// stops or is overloaded.
const maxAttempts = 3

// pauseAfter returns the pause after some attempts of a call: 1 ms, then 4 ms.
func pauseAfter(attempts int) time.Duration {
	return time.Duration(attempts*attempts) * time.Millisecond
}

// markRetry keeps an overloaded enforcer from refusing a repeated call. After the last refusal, the fallback could admit the
// flood that has caused the overload.
func markRetry(ctx context.Context, tried []*member) context.Context {
	if len(tried) == 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, headers.LastAttempt, "1")
}

// remote is the Enforcer for a pool.
type remote struct {
	*batcher

	// cancelGrant gets each answer to a reservation that its caller did not get.
	cancelGrant func(*limitsv1.ReserveResponse)
}

// Reserve implements Enforcer.
func (r remote) Reserve(ctx context.Context, in *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	deadline, limited := ctx.Deadline()
	if limited {
		in.AnswerWithinUs = microsecondsUntil(deadline)
	}
	end := turnEnd(in.GetRequest())
	return unary[*limitsv1.ReserveResponse]{
		pool: r.pool, work: sizeOf(in.GetRequest()).work(), waitsUntil: end,
		send: func(ctx context.Context, m *member) (*limitsv1.ReserveResponse, error) {
			attempt := in
			if !end.IsZero() { // then ctx has a deadline
				attempt = proto.CloneOf(in)
				attempt.Request.Wait = remainingWait(end)
				attempt.AnswerWithinUs = microsecondsUntil(deadline)
			}
			return m.limits.Reserve(ctx, attempt)
		},
		late: r.cancelGrant,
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

	waitsUntil time.Time // the end of the request's wait for its turn; zero if it does not wait
}

type result[T any] struct {
	answer T
	err    error
}

func (u unary[T]) call(ctx context.Context) (answer T, err error) {
	u.pool.backlog.add(timePerCall + u.work)
	defer u.pool.backlog.add(-timePerCall - u.work)
	var tried []*member
	wasWaiting := false
	defer func() {
		if err != nil && wasWaiting && !rejected(err) {
			err = fmt.Errorf("%w: %w", errWasWaiting, err)
		}
	}()
	for {
		s, err := u.pool.pick(ctx, tried, u.patient)
		if err != nil {
			return answer, err
		}
		var waited bool
		answer, waited, err = u.attempt(markRetry(ctx, tried), s)
		tried = append(tried, s.member)
		wasWaiting = wasWaiting || waited || err != nil && maxwait.IsStopping(err)
		timedOut := errors.Is(err, errNoAnswer)
		removed := waited && status.Code(err) == codes.Canceled && ctx.Err() == nil // a wait can outlast drainTime
		if !timedOut && !removed && status.Code(err) != codes.Unavailable {
			return answer, err
		}
		away := s.rank == failed || timedOut && !u.pool.anyResponds(s.member)
		if away || len(tried) == maxAttempts || sleep(ctx, pauseAfter(len(tried))) != nil {
			return answer, s.failure(err)
		}
	}
}

// start sends the call to one enforcer. Call abandon when the result no longer matters. That cancels only a call that
// may wait its turn. Others continue, because only their answer says what they have taken.
func (u unary[T]) start(ctx context.Context, s selection) (_ <-chan result[T], abandon func()) {
	results := make(chan result[T])
	abandoned := make(chan struct{})
	began := time.Now()
	detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), balanceTimeout+max(0, u.waitsUntil.Sub(began)))
	s.calls.Add(1)
	go func() {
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
	return results, func() {
		close(abandoned)
		if !u.waitsUntil.IsZero() && detached.Err() == nil {
			time.AfterFunc(cancelDelay-time.Since(began), cancel)
		}
	}
}

// attempt asks one enforcer. It reports whether the request has waited its turn there.
func (u unary[T]) attempt(ctx context.Context, s selection) (answer T, waited bool, err error) {
	results, abandon := u.start(ctx, s)
	defer abandon()
	var probe <-chan struct{} // nil until the answer is late
	if s.rank == silent {
		probe = u.pool.probe(s.member)
	}
	for {
		limited := u.pool.backlog.newDeadline(ctx, time.Now(), s.extends())
		select {
		case r := <-results:
			limited.stop()
			return r.answer, false, r.err
		case <-probe:
			limited.stop()
			if !u.waitsUntil.IsZero() {
				answer, err = u.awaitTurn(ctx, s.member, results)
				return answer, true, err
			}
			probe = nil
			continue
		case <-limited.Done():
			limited.stop()
		}
		switch {
		case ctx.Err() != nil:
			return answer, false, status.FromContextError(ctx.Err()).Err()
		case probe == nil:
			probe = u.pool.probe(s.member)
		default:
			u.pool.avoid(s.member)
			if !u.patient || u.pool.anyResponds(s.member) {
				return answer, false, errNoAnswer
			}
		}
	}
}
