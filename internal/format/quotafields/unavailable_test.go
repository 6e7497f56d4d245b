package quotafields_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestAnUncheckedLimitClaimsNothingAboutTheQuota(t *testing.T) {
	const head = `{"type":"https://iana.org/assignments/http-problem-types#temporary-reduced-capacity","title":"Temporary reduced capacity","status":503,`
	quota := &request.Quota{Policy: "web", Limit: "all", Requests: 10, Burst: 10, Per: limit.Hour}
	for _, tc := range []struct {
		quota *request.Quota
		want  string
	}{
		{quota, head + `"detail":"limit web/all cannot be checked now: retry after 1 second","outcome":"denied","limit":"web/all","denied":true,"unavailable":true}`},
		{nil, head + `"detail":"the rate limit cannot be checked now: retry after 1 second","outcome":"denied"}`},
	} {
		ans := &request.Answer{Outcome: request.Denied, Verdict: request.Verdict{Quota: tc.quota, Denied: true, Unavailable: true, RetryAfter: limit.Forever}}
		if tc.quota != nil {
			ans.Applied = []request.Verdict{ans.Verdict}
		}
		if got := string(quotafields.AppendProblem(nil, ans, quotafields.Status(ans))); got != tc.want {
			t.Errorf("the body is\n%s, want\n%s", got, tc.want)
		}
		if got, want := new(quotafields.Writer).Of(ans), []quotafields.Field{{Name: "Retry-After", Value: "1"}}; !slices.Equal(got, want) {
			t.Errorf("the headers are %v, want %v", got, want)
		}
	}
}

func TestAnUncheckedLimitIsNotViolated(t *testing.T) {
	usedUp := request.Verdict{Quota: &request.Quota{Policy: "web", Limit: "used-up"}, Denied: true}
	unchecked := request.Verdict{Quota: &request.Quota{Policy: "web", Limit: "unchecked"}, Denied: true, Unavailable: true}
	ans := &request.Answer{Outcome: request.Denied, Verdict: usedUp, Applied: []request.Verdict{unchecked, usedUp}}
	body := string(quotafields.AppendProblem(nil, ans, quotafields.Status(ans)))
	if !strings.Contains(body, `"status":429`) || !strings.Contains(body, `"violated-policies":["web/used-up"]`) {
		t.Errorf("the body is %s", body)
	}
}
