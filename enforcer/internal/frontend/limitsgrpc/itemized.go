package limitsgrpc

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// settleItemized is Settle for a request with an ItemizedSettlement.
func (s *Service) settleItemized(ctx context.Context, outer *limitsv1.SettleRequest) error {
	if outer.GetHold() != "" {
		return status.Error(codes.InvalidArgument, "hold and itemized are both set: send only itemized.hold")
	}
	in := outer.GetItemized()
	from := s.callers.GRPC(ctx)
	if err := from.Hold(in.GetHold()); err != nil {
		return err
	}
	settlement, err := settlementOf(in).Parse()
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return statusOf(ctx, s.frontend.SettleItemized(ctx, in.GetHold(), settlement))
}

// settlementOf returns a settlement in the form that all front ends share.
func settlementOf(in *limitsv1.ItemizedSettlement) *httpcheck.Settlement {
	out := &httpcheck.Settlement{Cost: in.Cost, Costs: in.GetCosts(), Usage: usageOf(in.GetUsage())}
	if r := in.GetResponse(); r != nil {
		out.Response = &httpcheck.Response{
			Status: int64(r.GetStatus()), Headers: r.GetHeaders(), Trailers: r.GetTrailers(), Aborted: r.GetAborted(), NeverSent: r.GetNeverSent(),
		}
	}
	if in.GetRequest() != nil {
		out.Request = described(in.GetRequest())
	}
	return out
}

// usageOf returns nil for nil.
func usageOf(u *limitsv1.Usage) *httpcheck.Usage {
	if u == nil {
		return nil
	}
	return &httpcheck.Usage{Input: u.GetInput(), CachedInput: u.GetCachedInput(), CacheWrite: u.GetCacheWrite(), Output: u.GetOutput(), Model: u.GetModel()}
}

// responseReadsOf returns what the response costs of some limits read, or nil without limits.
func responseReadsOf(limits []*policy.CompiledLimit) *limitsv1.ResponseReads {
	if len(limits) == 0 {
		return nil
	}
	out := &limitsv1.ResponseReads{}
	all := []expression.Lookup(nil)
	for _, l := range limits {
		reads := l.ResponseCost.Reads()
		out.Request = out.Request || reads.HTTP || reads.Descriptor
		all = append(all, l.ResponseCost.Lookups()...)
	}
	lookups := expression.NewLookups(all)
	out.Headers, out.Trailers = namesOf(lookups, expression.ResponseHeader), namesOf(lookups, expression.ResponseTrailer)
	return out
}
