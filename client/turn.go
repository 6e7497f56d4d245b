package client

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// This file has what differs for a request that may wait its turn, see Options.MaxWait.

const (
	// turnProbeInterval is how often a waiting request checks that its enforcer still answers.
	turnProbeInterval = time.Second

	// cancelDelay is the age below which an abandoned attempt is not canceled yet. It may have got a slot at once, and
	// only its answer lets the client return that slot.
	cancelDelay = 50 * time.Millisecond
)

// errWasWaiting is part of the error of a call that has lost its place in a queue.
var errWasWaiting = errors.New("the request was waiting its turn")

// allowWait lets a query wait its turn, and returns the time after which its call has failed.
func (c *Client) allowWait(q query) time.Duration {
	q.Wait = durationpb.New(c.options.MaxWait)
	return c.options.MaxWait + 2*c.options.Timeout + holdCallTimeout // the call and a probe each get the timeout
}

// wasWaiting reports whether a query has failed while a limit had no room for it. Options.Fallback must not admit it,
// or a whole queue would pass at once.
func (q query) wasWaiting(err error) bool {
	timedOut := errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded
	return q.GetWait() != nil && (timedOut || errors.Is(err, errWasWaiting) || maxwait.IsStopping(err))
}

// turnEnd returns when the wait of a request ends, or zero if it does not wait.
func turnEnd(r *limitsv1.Request) time.Time {
	if r.GetWait() == nil {
		return time.Time{}
	}
	return time.Now().Add(r.GetWait().AsDuration())
}

// remainingWait returns the wait for an attempt that begins now.
func remainingWait(end time.Time) *durationpb.Duration {
	return durationpb.New(max(0, time.Until(end)))
}

// microsecondsUntil returns a value for answer_within_us.
func microsecondsUntil(t time.Time) int64 { return max(1, time.Until(t).Microseconds()) }

// Check implements Enforcer. A request that may wait has a call of its own, so that it can leave the queue.
func (r remote) Check(ctx context.Context, in *limitsv1.Request) (*limitsv1.Decision, error) {
	if in.GetWait() == nil {
		return r.batcher.Check(ctx, in)
	}
	end := turnEnd(in)
	b := r.pool.backlog
	deadline, limited := ctx.Deadline()
	return unary[*limitsv1.Decision]{
		pool: r.pool, work: sizeOf(in).work(), waitsUntil: end, late: r.discard,
		send: func(ctx context.Context, m *member) (*limitsv1.Decision, error) {
			attempt := proto.CloneOf(in)
			attempt.Wait = remainingWait(end)
			due := time.Now().Add(attempt.GetWait().AsDuration() + b.timeout + b.extension())
			if limited && deadline.Before(due) {
				due = deadline
			}
			return checkAlone(ctx, m, &limitsv1.CheckRequest{Requests: []*limitsv1.Request{attempt}, AnswerWithinUs: microsecondsUntil(due)})
		},
	}.call(ctx)
}

// checkAlone makes a call with a single request. Cancel ctx afterwards.
func checkAlone(ctx context.Context, m *member, in *limitsv1.CheckRequest) (*limitsv1.Decision, error) {
	stream, err := m.limits.Check(ctx, in)
	if err != nil {
		return nil, err
	}
	out, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	if len(out.GetDecisions()) == 0 {
		return nil, errNoDecision
	}
	return out.GetDecisions()[0], nil
}

// awaitTurn continues an attempt whose enforcer has answered a probe, but not the call. That enforcer is not slow, so it
// gets few probes and more time for them. The request gives up its place only if another enforcer can take over.
func (u unary[T]) awaitTurn(ctx context.Context, m *member, results <-chan result[T]) (answer T, err error) {
	u.pool.backlog.add(-timePerCall - u.work) // waiting is not work, and must not extend the timeouts of other calls
	defer u.pool.backlog.add(timePerCall + u.work)
	every := time.NewTicker(turnProbeInterval)
	defer every.Stop()
	var probe <-chan struct{} // nil unless a probe is unanswered
	for {
		select {
		case r := <-results:
			return r.answer, r.err
		case <-ctx.Done():
			return answer, status.FromContextError(ctx.Err()).Err()
		case <-probe:
			probe = nil
		case <-every.C:
			if probe == nil {
				probe = u.pool.probe(m)
			} else {
				u.pool.avoid(m)
				if u.pool.anyResponds(m) {
					return answer, errNoAnswer
				}
			}
		}
	}
}
