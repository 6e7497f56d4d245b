package rls_test

import (
	"math"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// withLimit returns a descriptor that contains a limit. A multiplier of 0 is left out.
func withLimit(requests uint32, unit typev3.RateLimitUnit, multiplier uint32) *ratelimitv3.RateLimitDescriptor {
	d := descriptor("tenant", "acme")
	d.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: requests, Unit: unit}
	if multiplier > 0 {
		d.Limit.UnitMultiplier = wrapperspb.UInt32(multiplier)
	}
	return d
}

func TestUnitMultiplier(t *testing.T) {
	for _, tc := range []struct {
		requests   uint32
		unit       typev3.RateLimitUnit
		multiplier uint32
		want       request.Quota
	}{
		{100, typev3.RateLimitUnit_MINUTE, 10, request.Quota{Requests: 100, Per: 10 * limit.Minute}},
		{5, typev3.RateLimitUnit_DAY, 1, request.Quota{Requests: 5, Per: limit.Day, Calendar: "Day"}},
		{5, typev3.RateLimitUnit_DAY, 7, request.Quota{Requests: 5, Per: 7 * limit.Day}},
		{5, typev3.RateLimitUnit_MONTH, 3, request.Quota{Requests: 5, Per: 90 * limit.Day}},
		// A window above the maximum of 366 days is converted to that length.
		{20, typev3.RateLimitUnit_YEAR, 2, request.Quota{Requests: 10, Per: 365 * limit.Day, Calendar: "Year"}},
		{1000, typev3.RateLimitUnit_MONTH, 24, request.Quota{Requests: 500, Per: 360 * limit.Day}},
		{1, typev3.RateLimitUnit_SECOND, math.MaxUint32, request.Quota{Requests: 1, Per: 366 * limit.Day}},
		{0, typev3.RateLimitUnit_YEAR, 2, request.Quota{Per: 365 * limit.Day, Calendar: "Year"}},
	} {
		d := &decider{}
		_, err := rls.New(rls.Options{Decider: d}).ShouldRateLimit(t.Context(), &rlsv3.RateLimitRequest{
			Domain: "edge", Descriptors: []*ratelimitv3.RateLimitDescriptor{withLimit(tc.requests, tc.unit, tc.multiplier)},
		})
		if err != nil {
			t.Fatal(err)
		}
		tc.want.Limit = "override"
		tc.want.Burst = tc.want.Requests
		if diff := cmp.Diff(tc.want, d.asked.Descriptors[0].Own.Quota); diff != "" {
			t.Errorf("%d per %d %v (-want +got):\n%s", tc.requests, tc.multiplier, tc.unit, diff)
		}
	}
}

// Envoy up to 1.39 ignores unit_multiplier, and would report 3 per minute. If the descriptors of
// a call have the field, its sender also reads it.
func TestCurrentLimitOfSeveralUnits(t *testing.T) {
	perNinety := request.Quota{Policy: "shop", Limit: "slow", Requests: 3, Burst: 3, Per: 90 * limit.Minute}
	d := &decider{answer: request.Answer{Outcome: request.Admitted, Descriptors: []request.Verdict{{Quota: &perNinety, Remaining: 2}}}}
	s := rls.New(rls.Options{Decider: d})
	plain := &rlsv3.RateLimitResponse_RateLimit{Name: "shop/slow", RequestsPerUnit: 3}
	multiplied := &rlsv3.RateLimitResponse_RateLimit{
		Name: "shop/slow", RequestsPerUnit: 3, Unit: rlsv3.RateLimitResponse_RateLimit_MINUTE, UnitMultiplier: wrapperspb.UInt32(90),
	}
	for _, tc := range []struct {
		asked *ratelimitv3.RateLimitDescriptor
		want  *rlsv3.RateLimitResponse_RateLimit
	}{
		{descriptor("a", "1"), plain},
		{withLimit(1, typev3.RateLimitUnit_HOUR, 1), multiplied},
		{withLimit(1, typev3.RateLimitUnit_HOUR, 0), plain},
	} {
		got, err := s.ShouldRateLimit(t.Context(), &rlsv3.RateLimitRequest{Domain: "edge", Descriptors: []*ratelimitv3.RateLimitDescriptor{tc.asked}})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(tc.want, got.GetStatuses()[0].GetCurrentLimit(), protocmp.Transform()); diff != "" {
			t.Errorf("current_limit after %v (-want +got):\n%s", tc.asked, diff)
		}
	}
}
