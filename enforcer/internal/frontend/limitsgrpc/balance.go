package limitsgrpc

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/request"
)

// Balance implements limitsv1.BalancesServer.
func (s *Service) Balance(ctx context.Context, in *limitsv1.BalanceRequest) (*limitsv1.BalanceResponse, error) {
	if err := s.callers.AuthorizeGRPC(ctx, in.GetRequest().GetDomain()); err != nil {
		return nil, err
	}
	c := s.checks.Get().(*check)
	defer s.checks.Put(c)
	if err := c.read(ctx, deadlineOf(ctx, 0), in.GetRequest()); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	balances, err := s.frontend.Balances(&c.req)
	if err != nil {
		return nil, statusOf(ctx, err)
	}
	out := &limitsv1.BalanceResponse{}
	for i := range balances {
		out.Balances = append(out.Balances, balanceOf(&balances[i]))
	}
	return out, nil
}

func balanceOf(b *request.Balance) *limitsv1.Balance {
	out := &limitsv1.Balance{
		Limit: quotafields.Name(b.Quota), Used: int64(b.Used), Held: int64(b.Held), Left: int64(b.Left),
		Approximate: b.Approximate, Deny: b.Deny, Unlimited: b.Unlimited, Shadow: b.Quota.Shadow,
	}
	if b.Descriptor >= 0 {
		out.DescriptorIndex = new(uint32(b.Descriptor))
	}
	if !b.Deny && !b.Unlimited {
		out.Rate = rateOf(b.Quota)
	}
	if b.ResetAt != 0 {
		out.ResetAt = timestamppb.New(b.ResetTime())
	}
	return out
}
