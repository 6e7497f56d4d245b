package httpcheck_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestConflictingHeadersNeverLookLikeAFailure(t *testing.T) {
	d := &decider{answer: request.Answer{
		Outcome: request.Denied, KnownDomain: true, Conflict: "x-api-key",
		Verdict: request.Verdict{Quota: &request.Quota{Policy: "web", Limit: "hourly", Requests: 5}, Denied: true, RetryAfter: limit.Forever},
	}}
	for query, want := range map[string]struct {
		code      int
		forClient string
	}{"": {http.StatusBadRequest, ""}, "?deny=403": {http.StatusForbidden, "400"}} {
		w := call(d, http.MethodGet, "/v1/auth/shop"+query, proxy, "", nil)
		if w.Code != want.code || w.Header().Get("X-RateLimit-Status") != want.forClient || w.Header().Get("Retry-After") != "" {
			t.Errorf("with %q, the answer is %d with %v", query, w.Code, w.Header())
		}
		var problem struct{ Detail, Limit string }
		if err := json.Unmarshal(w.Body.Bytes(), &problem); err != nil || !strings.Contains(problem.Detail, "x-api-key") || problem.Limit != "web/hourly" {
			t.Errorf("with %q, the body is %s: %v", query, w.Body, err)
		}
	}
}
