package limitsgrpc

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// Reserve implements limitsv1.LimitsServer.
func (s *Service) Reserve(ctx context.Context, in *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	from := s.callers.GRPC(ctx)
	namespace, err := from.Domain(in.GetRequest().GetDomain())
	if err != nil {
		return nil, err
	}
	timeout, err := timeoutOf(in.GetTimeout())
	if err != nil {
		return nil, err
	}
	c := s.checks.Get().(*check)
	defer s.checks.Put(c)
	if err = c.read(ctx, deadlineOf(ctx, in.GetAnswerWithinUs()), in.GetRequest()); err == nil {
		err = httpcheck.CheckEstimate(&c.req)
	}
	if err == nil {
		c.req.Usage, err = usageOf(in.GetUsage()).Expected()
	}
	if err != nil {
		s.observe("invalid", time.Since(c.began))
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	c.lookUp(s)
	if c.lacksHeaders() {
		return &limitsv1.ReserveResponse{Decision: c.withDescription(&limitsv1.Decision{SendAgain: true})}, nil
	}
	c.req.UnknownCost = in.GetRequest().Cost == nil
	c.req.KeepEstimate = in.GetKeepEstimate()
	c.req.MaxDuration = limit.Span(in.GetTimeout().AsDuration()) // 0 without a timeout
	hold, err := s.frontend.Reserve(&c.req, &c.ans, timeout)
	if err != nil {
		s.observe("invalid", time.Since(c.began))
		return nil, status.Error(codes.ResourceExhausted, err.Error())
	}
	s.observeDecision(c)
	if c.ans.Outcome == request.Abandoned {
		return nil, whyAbandoned(ctx)
	}
	if c.ans.RefundRefused {
		return nil, status.Error(codes.PermissionDenied, quotafields.RefusedRefund(&c.ans))
	}
	if c.ans.Conflict != "" || c.ans.Refusal != nil {
		return nil, status.Error(codes.InvalidArgument, quotafields.Explanation(&c.ans))
	}
	out := &limitsv1.ReserveResponse{Decision: c.decision(), Hold: s.callers.Bind(hold, namespace)}
	if hold != "" {
		if timeout, ok := c.ans.SlotTimeout(&c.req); ok {
			out.SlotTimeout = durationpb.New(timeout.Duration())
		}
	}
	return out, nil
}

// Settle implements limitsv1.LimitsServer.
func (s *Service) Settle(ctx context.Context, in *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	if in.GetItemized() != nil {
		return &limitsv1.SettleResponse{}, s.settleItemized(ctx, in)
	}
	from := s.callers.GRPC(ctx)
	if err := from.Hold(in.GetHold()); err != nil {
		return nil, err
	}
	if in.GetKeepEstimate() {
		return &limitsv1.SettleResponse{}, statusOf(ctx, s.frontend.Release(ctx, in.GetHold()))
	}
	if in.GetCost() < 0 {
		return nil, status.Error(codes.InvalidArgument, "cost is negative: send the real cost; 0 returns the slots, or cancels a hold that has none")
	}
	return &limitsv1.SettleResponse{}, statusOf(ctx, s.frontend.Settle(ctx, in.GetHold(), in.GetCost()))
}

// Renew implements limitsv1.LimitsServer.
func (s *Service) Renew(ctx context.Context, in *limitsv1.RenewRequest) (*limitsv1.RenewResponse, error) {
	from := s.callers.GRPC(ctx)
	if err := from.Hold(in.GetHold()); err != nil {
		return nil, err
	}
	timeout, err := timeoutOf(in.GetTimeout())
	if err != nil {
		return nil, err
	}
	return &limitsv1.RenewResponse{}, statusOf(ctx, s.frontend.Renew(ctx, in.GetHold(), timeout))
}

// timeoutOf returns the timeout of a hold.
func timeoutOf(d *durationpb.Duration) (time.Duration, error) {
	timeout := httpcheck.DefaultHoldTimeout
	if d != nil {
		timeout = d.AsDuration()
	}
	if err := httpcheck.CheckHoldTimeout(timeout); err != nil {
		return 0, status.Error(codes.InvalidArgument, err.Error())
	}
	return timeout, nil
}

// statusOf returns the gRPC status for an error of Settle, Renew or Balance.
func statusOf(ctx context.Context, err error) error {
	code := codes.Unavailable
	switch {
	case err == nil:
		return nil
	case errors.Is(err, call.ErrCallerLeft):
		return status.FromContextError(ctx.Err()).Err()
	case errors.Is(err, call.ErrInvalidSettlement):
		code = codes.InvalidArgument
	case errors.Is(err, call.ErrHoldUnknown), errors.Is(err, call.ErrUnknownDomain):
		code = codes.NotFound
	case errors.Is(err, call.ErrHoldSettled), errors.Is(err, call.ErrHoldExpired):
		code = codes.FailedPrecondition
	}
	return status.Error(code, err.Error())
}
