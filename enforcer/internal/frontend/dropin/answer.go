package dropin

import (
	"math"
	"strconv"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// answer decides a call by its totals.
func (s *Service) answer(c *decision, ans *request.Answer) {
	ans.Reset(len(c.rules))
	ans.KnownDomain = c.known
	for i, h := range c.counted {
		r := c.rules[i]
		used := c.used(i, h)
		allowed := uint64(r.RequestsPerUnit)
		v := request.Verdict{
			Quota: &r.quota, Denied: used > allowed && c.cost(i) >= 0,
			Remaining: limit.Amount(allowed - min(allowed, used)), ResetAfter: r.resetAfter(c.now),
		}
		if v.Denied {
			v.RetryAfter = v.ResetAfter
		}
		ans.Applied = append(ans.Applied, v)
		ans.Descriptors[i] = v
		if !r.Shadow && !s.options.Shadow && !v.Denied && (ans.Verdict.Quota == nil || v.Remaining < ans.Verdict.Remaining) {
			ans.Outcome = request.Admitted
			ans.Verdict = v
		}
	}
	switch denying := s.denying(c, ans); {
	case denying < 0:
	case s.options.Shadow:
		c.shadowed = true
	default:
		ans.Outcome = request.Denied
		ans.Verdict = ans.Descriptors[denying]
	}
}

// denying returns the index of a descriptor that denies the call, or -1. An ordinary limit denies on its
// own. Quotas deny only if all of them are used up.
func (s *Service) denying(c *decision, ans *request.Answer) int {
	usedUp := -1
	quotaLeft := false
	for i, r := range c.rules {
		over := r != nil && !r.Shadow && ans.Descriptors[i].Denied
		switch {
		case r != nil && r.Unlimited:
		case !s.isQuota(r):
			if over {
				return i
			}
		case over:
			usedUp = i
		default:
			quotaLeft = true
		}
	}
	if quotaLeft {
		return -1
	}
	return usedUp
}

// isQuota reports whether a descriptor with this rule is a quota. With Options.Quota, a descriptor without
// a rule is a quota that never runs out.
func (s *Service) isQuota(r *rule) bool { return s.options.Quota || r != nil && r.Quota }

func (s *Service) response(c *decision, in *rlsv3.RateLimitRequest, ans *request.Answer) *rlsv3.RateLimitResponse {
	out := &rlsv3.RateLimitResponse{OverallCode: codeOf(ans.Outcome == request.Denied)}
	for i, r := range c.rules {
		v := &ans.Descriptors[i]
		status := &rlsv3.RateLimitResponse_DescriptorStatus{Code: codeOf(v.Denied && !r.Shadow), LimitRemaining: uint32(v.Remaining)}
		switch {
		case r == nil:
		case r.Unlimited:
			status.LimitRemaining = math.MaxUint32
		default:
			status.CurrentLimit = r.current
			status.DurationUntilReset = &durationpb.Duration{Seconds: int64((v.ResetAfter + limit.Second - 1) / limit.Second)}
		}
		out.Statuses = append(out.Statuses, status)
	}
	if len(s.options.Headers) > 0 {
		out.ResponseHeadersToAdd = s.headers(c, out.Statuses)
	}
	if s.options.Metadata {
		out.DynamicMetadata = c.metadata(in, out.Statuses)
	}
	if s.options.NamesLimit && ans.Outcome == request.Denied {
		out.DynamicMetadata = &structpb.Struct{Fields: merged(rls.Metadata(ans.Verdict.Quota).GetFields(), out.GetDynamicMetadata().GetFields())}
	}
	return out
}

// headers describes the last ordinary limit that denies, or else the first with the lowest rest.
func (s *Service) headers(c *decision, statuses []*rlsv3.RateLimitResponse_DescriptorStatus) (all []*corev3.HeaderValue) {
	var closest *rlsv3.RateLimitResponse_DescriptorStatus
	for i := range c.counted {
		status := statuses[i]
		denies := status.GetCode() == rlsv3.RateLimitResponse_OVER_LIMIT && !s.isQuota(c.rules[i])
		if denies || closest == nil || status.GetLimitRemaining() < closest.GetLimitRemaining() {
			closest = status
		}
	}
	if closest == nil {
		return nil
	}
	for i, n := range []int64{
		int64(closest.GetCurrentLimit().GetRequestsPerUnit()), int64(closest.GetLimitRemaining()), closest.GetDurationUntilReset().GetSeconds(),
	} {
		all = append(all, &corev3.HeaderValue{Key: s.options.Headers[i], Value: strconv.FormatInt(n, 10)})
	}
	return all
}

func codeOf(denied bool) rlsv3.RateLimitResponse_Code {
	if denied {
		return rlsv3.RateLimitResponse_OVER_LIMIT
	}
	return rlsv3.RateLimitResponse_OK
}
