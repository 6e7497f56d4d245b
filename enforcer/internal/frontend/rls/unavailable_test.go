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

// Envoy fails open on a gRPC error, so the call is over the limit. Envoy would turn a CurrentLimit into
// X-RateLimit-Remaining: 0.
func TestALimitThatCannotBeChecked(t *testing.T) {
	v := request.Verdict{Quota: &request.Quota{Policy: "web", Limit: "all", Requests: 10, Per: limit.Hour}, Denied: true, Unavailable: true}
	d := &decider{answer: request.Answer{Outcome: request.Denied, KnownDomain: true, Verdict: v, Descriptors: []request.Verdict{v}, Applied: []request.Verdict{v}}}
	out, err := rlsv3.NewRateLimitServiceClient(dial(t, rls.New(rls.Options{Decider: d}))).ShouldRateLimit(t.Context(), &rlsv3.RateLimitRequest{
		Domain:      "web",
		Descriptors: []*ratelimitv3.RateLimitDescriptor{{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "user", Value: "ann"}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	status := out.GetStatuses()[0]
	headers := out.GetResponseHeadersToAdd()
	if out.GetOverallCode() != rlsv3.RateLimitResponse_OVER_LIMIT || status.GetCode() != rlsv3.RateLimitResponse_OVER_LIMIT || status.GetCurrentLimit() != nil {
		t.Errorf("the answer is %v with the status %v", out.GetOverallCode(), status)
	}
	if len(headers) != 1 || headers[0].GetKey() != "Retry-After" || !strings.Contains(string(out.GetRawBody()), "#temporary-reduced-capacity") {
		t.Errorf("the client gets %v %s", headers, out.GetRawBody())
	}
}
