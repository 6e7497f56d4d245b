package quotafields_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestProblem(t *testing.T) {
	quota := request.Quota{Policy: "shop", Limit: "per-client", Requests: 10, Burst: 10, Per: limit.Second}
	other := quota
	trial := quota
	other.Limit = "per-route"
	trial.Limit = "trial"
	trial.Shadow = true
	denied := request.Verdict{Quota: &quota, Denied: true, ResetAfter: 2 * limit.Second, RetryAfter: 100 * limit.Millisecond}
	ans := request.Answer{
		Outcome: request.Denied, Verdict: denied,
		Applied: []request.Verdict{denied, {Quota: &other, Denied: true}, {Quota: &trial, Denied: true}, {Quota: &other, Remaining: 1}, denied},
	}
	want := `{"type":"https://iana.org/assignments/http-problem-types#quota-exceeded","title":"Quota exceeded","status":429,` +
		`"detail":"limit shop/per-client has no room for this request: retry after 1 second","violated-policies":["shop/per-client","shop/per-route"],` +
		`"outcome":"denied","limit":"shop/per-client","denied":true,"remaining":0,"resetAfter":"2s","retryAfter":"100ms"}`
	if diff := cmp.Diff(want, string(quotafields.AppendProblem(nil, &ans, 429))); diff != "" {
		t.Errorf("problem (-want +got):\n%s", diff)
	}
}

func TestAnswerWithItsLimits(t *testing.T) {
	quota := request.Quota{Policy: "shop", Limit: "per-client", Requests: 10, Burst: 10, Per: limit.Second}
	free := request.Quota{Policy: "shop", Limit: "free", Requests: limit.MaxAmount}
	admitted := request.Verdict{Quota: &quota, Remaining: 3, ResetAfter: 1300 * limit.Millisecond}
	for name, tc := range map[string]struct {
		answer request.Answer
		want   string
	}{
		"no limit applied": {request.Answer{}, `{"outcome":"not_limited"}`},
		"two limits": {
			request.Answer{Outcome: request.Admitted, Verdict: admitted, Applied: []request.Verdict{admitted, {Quota: &free, Remaining: limit.MaxAmount}}},
			`{"outcome":"admitted","limit":"shop/per-client","remaining":3,"resetAfter":"1.3s","limits":[` +
				`{"limit":"shop/per-client","remaining":3,"resetAfter":"1.3s"},{"limit":"shop/free","unlimited":true}]}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := quotafields.AppendLimits(quotafields.AppendAnswer(nil, &tc.answer), &tc.answer)
			if diff := cmp.Diff(tc.want, string(got)); diff != "" {
				t.Errorf("answer (-want +got):\n%s", diff)
			}
		})
	}
}

func TestRetryTimeInTheDetail(t *testing.T) {
	quota := request.Quota{Policy: "shop", Limit: "per-client", Requests: 10, Burst: 10, Per: limit.Second}
	for after, want := range map[limit.Span]string{
		0:                           "retry after 1 second",
		1500 * limit.Millisecond:    "retry after 2 seconds",
		limit.Minute:                "retry after 1 minute",
		90 * limit.Second:           "retry after 90 seconds",
		limit.Hour:                  "retry after 1 hour",
		limit.Hour + 1:              "retry after 61 minutes",
		6*limit.Hour + limit.Minute: "retry after 7 hours",
		limit.Day:                   "retry after 1 day",
		3*limit.Day - limit.Second:  "retry after 3 days",
		limit.Forever:               "and never will have",
	} {
		ans := request.Answer{Outcome: request.Denied, Verdict: request.Verdict{Quota: &quota, Denied: true, RetryAfter: after}}
		if got := string(quotafields.AppendProblem(nil, &ans, 429)); !strings.Contains(got, want+`"`) {
			t.Errorf("after %v: %s, want %q", after.Duration(), got, want)
		}
	}
}

// The body is valid JSON with the names of the limits, whatever characters these contain.
func TestNamesAreEscaped(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		quota := request.Quota{Policy: rapid.String().Draw(t, "policy"), Limit: rapid.String().Draw(t, "limit"), Requests: 1}
		ans := request.Answer{Outcome: request.Denied, Verdict: request.Verdict{Quota: &quota, Denied: true}}
		ans.Applied = []request.Verdict{ans.Verdict}
		var got struct {
			Limit, Detail string
			Violated      []string `json:"violated-policies"`
			Limits        []struct{ Limit string }
		}
		body := quotafields.AppendLimits(quotafields.AppendProblem(nil, &ans, 429), &ans)
		if err := json.Unmarshal(body, &got); err != nil {
			t.Fatalf("%v in %s", err, body)
		}
		name := quotafields.Name(&quota)
		if got.Limit != name || got.Violated[0] != name || got.Limits[0].Limit != name || !strings.HasPrefix(got.Detail, fmt.Sprintf("limit %s has no room", name)) {
			t.Fatalf("%q is written as %s", name, body)
		}
	})
}
