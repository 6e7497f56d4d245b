package rls_test

import (
	"strings"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// Envoy would turn a CurrentLimit into quota headers of its own.
func TestAHiddenLimitHasNoCurrentLimit(t *testing.T) {
	on := &request.OnDeny{Status: 402, Message: "Pay.", Format: request.FormatAnthropic, HideQuota: true}
	v := request.Verdict{Quota: &request.Quota{Policy: "web", Limit: "all", Requests: 10, Per: limit.Hour, OnDeny: on}, Denied: true, RetryAfter: limit.Hour}
	d := &decider{answer: request.Answer{Outcome: request.Denied, KnownDomain: true, Verdict: v, Descriptors: []request.Verdict{v}, Applied: []request.Verdict{v}}}
	out, err := rlsv3.NewRateLimitServiceClient(dial(t, rls.New(rls.Options{Decider: d}))).ShouldRateLimit(t.Context(), &rlsv3.RateLimitRequest{
		Domain: "web", Descriptors: []*ratelimitv3.RateLimitDescriptor{descriptor("user", "ann")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if out.GetOverallCode() != rlsv3.RateLimitResponse_OVER_LIMIT || out.GetStatuses()[0].GetCurrentLimit() != nil ||
		len(out.GetResponseHeadersToAdd()) != 2 || !strings.Contains(string(out.GetRawBody()), `"message":"Pay."`) {
		t.Errorf("the answer is %v", out)
	}
}
