package quotafields_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// verdictOf returns that of a limit of 100 a minute. It denies if nothing is left.
func verdictOf(name string, left limit.Amount, on *request.OnDeny) request.Verdict {
	v := request.Verdict{
		Quota:     &request.Quota{Policy: "chat", Limit: name, Requests: 100, Burst: 100, Per: limit.Minute, ReadsUsage: name == "tokens", OnDeny: on},
		Remaining: left, ResetAfter: 50 * limit.Second,
	}
	if left == 0 {
		v.Denied = true
		v.RetryAfter = 30 * limit.Second
	}
	return v
}

// decidedBy returns an answer that the first verdict decides.
func decidedBy(verdicts ...request.Verdict) *request.Answer {
	ans := &request.Answer{Outcome: request.Admitted, Verdict: verdicts[0], Applied: verdicts}
	if ans.Verdict.Denied {
		ans.Outcome = request.Denied
	}
	return ans
}

func TestTheBodyOfADenial(t *testing.T) {
	const (
		exceeded = `{"type":"https://iana.org/assignments/http-problem-types#quota-exceeded","title":"Quota exceeded",`
		noRoom   = "has no room for this request: retry after 30 seconds"
	)
	openAI := request.OnDeny{Status: 402, Message: "Pay.", Format: request.FormatOpenAI}
	anthropic := request.OnDeny{Format: request.FormatAnthropic}
	unavailable := func(a *request.Answer) { a.Verdict.Unavailable = true }
	tooLarge := func(a *request.Answer) { a.Refusal = &request.Refusal{Status: 413, Detail: "Send less."} }
	for name, tc := range map[string]struct {
		on     request.OnDeny
		change func(*request.Answer)
		status int
		body   string
	}{
		"a message": {request.OnDeny{Status: 402, Message: `"Pay"`}, nil, 402, exceeded + `"status":402,"detail":"\"Pay\"","violated-policies":["chat/tokens"],` +
			`"outcome":"denied","limit":"chat/tokens","denied":true,"remaining":0,"resetAfter":"50s","retryAfter":"30s"}`},
		"hidden":    {request.OnDeny{HideQuota: true}, nil, 429, exceeded + `"status":429,"detail":"the rate limit ` + noRoom + `","outcome":"denied"}`},
		"OpenAI":    {openAI, nil, 402, `{"error":{"message":"Pay.","type":"insufficient_quota","param":null,"code":"insufficient_quota"}}`},
		"Anthropic": {anthropic, nil, 429, `{"type":"error","error":{"type":"rate_limit_error","message":"limit chat/tokens ` + noRoom + `"}}`},
		"unchecked": {openAI, unavailable, 503, `{"error":{"message":"limit chat/tokens cannot be checked now: retry after 1 second",` +
			`"type":"server_error","param":null,"code":"service_unavailable"}}`},
		"only running requests fill it": {openAI, func(a *request.Answer) { a.Verdict.OnlyHeld = true }, 429, `{"error":{"message":"limit chat/tokens is fully ` +
			`reserved by running requests: retry after 30 seconds","type":"rate_limit_error","param":null,"code":"rate_limit_exceeded"}}`},
		"blocked with 403": {
			request.OnDeny{Status: 403, Message: "Unknown.", HideQuota: true},
			func(a *request.Answer) { a.Verdict.Quota.Requests = 0 }, 403,
			`{"title":"Forbidden","status":403,"detail":"Unknown.","outcome":"denied"}`,
		},
		"a refusal": {
			request.OnDeny{Status: 402},
			tooLarge, 413,
			`{"title":"Unreadable body","status":413,"detail":"limit chat/tokens reads the body: Send less.","outcome":"denied","limit":"chat/tokens"}`,
		},
		"a hidden refusal": {
			request.OnDeny{HideQuota: true},
			tooLarge, 413,
			`{"title":"Unreadable body","status":413,"detail":"the rate limit reads the body: Send less.","outcome":"denied"}`,
		},
		"a refusal for Anthropic": {anthropic, tooLarge, 413, `{"type":"error","error":{"type":"request_too_large","message":"limit chat/tokens reads the body: Send less."}}`},
	} {
		ans := decidedBy(verdictOf("tokens", 0, &tc.on))
		if tc.change != nil {
			tc.change(ans)
		}
		status := quotafields.ClientStatus(ans, quotafields.Status(ans))
		body := quotafields.AppendDenial(nil, ans, status)
		if status != tc.status || string(body) != tc.body || !json.Valid(body) {
			t.Errorf("%s: %d with\n%s, want %d with\n%s", name, status, body, tc.status, tc.body)
		}
		if text := quotafields.Explanation(ans); text == "" || !strings.Contains(tc.body, fmt.Sprintf("%q", text)) {
			t.Errorf("%s: the explanation is %q", name, text)
		}
		if fields := new(quotafields.Writer).Of(ans); tc.change != nil && !ans.Verdict.OnlyHeld && len(fields) > 1 {
			t.Errorf("%s: the headers %v claim something about the quota", name, fields)
		}
	}
}

func TestTheLimitThatDecidesChoosesTheAnswer(t *testing.T) {
	plain := verdictOf("requests", 0, nil)
	ans := decidedBy(plain, verdictOf("tokens", 0, &request.OnDeny{Status: 402, Format: request.FormatOpenAI, HideQuota: true}))
	got := fmt.Sprint(quotafields.ClientStatus(ans, 429), new(quotafields.Writer).Of(ans), string(quotafields.AppendDenial(nil, ans, 429)))
	alone := decidedBy(plain)
	if want := fmt.Sprint(429, new(quotafields.Writer).Of(alone), string(quotafields.AppendProblem(nil, alone, 429))); got != want {
		t.Errorf("the answer is\n%s, want\n%s", got, want)
	}
}

func TestTheHeadersOfAProvider(t *testing.T) {
	openAI := &request.OnDeny{Format: request.FormatOpenAI}
	anthropic := &request.OnDeny{Format: request.FormatAnthropic}
	hidden := &request.OnDeny{Format: request.FormatOpenAI, HideQuota: true}
	shadow := verdictOf("trial", 1, openAI)
	shadow.Quota.Shadow = true
	synctest.Test(t, func(t *testing.T) { // its clock begins in the year 2000
		for name, tc := range map[string]struct {
			ans      *request.Answer
			replaces bool
			want     string
		}{
			"the tightest of each kind": {
				decidedBy(verdictOf("a", 7, nil), verdictOf("b", 9, nil), verdictOf("tokens", 8, openAI), shadow), true,
				`RateLimit=chat/a x-ratelimit-limit-requests=100 x-ratelimit-remaining-requests=7 x-ratelimit-reset-requests=50s ` +
					`x-ratelimit-limit-tokens=100 x-ratelimit-remaining-tokens=8 x-ratelimit-reset-tokens=50s`,
			},
			"a denial": {decidedBy(verdictOf("tokens", 0, anthropic)), false, `RateLimit=chat/tokens Retry-After=30 x-should-retry=false ` +
				`anthropic-ratelimit-tokens-limit=100 anthropic-ratelimit-tokens-remaining=0 anthropic-ratelimit-tokens-reset=2000-01-01T00:00:50Z`},
			"only a hidden limit": {decidedBy(verdictOf("tokens", 5, hidden)), true, ""},
			"a hidden and a visible limit": {
				decidedBy(verdictOf("tokens", 5, hidden), verdictOf("a", 7, nil)), true,
				`RateLimit=chat/a x-ratelimit-limit-requests=100 x-ratelimit-remaining-requests=7 x-ratelimit-reset-requests=50s`,
			},
			"a hidden denial":     {decidedBy(verdictOf("tokens", 0, hidden), verdictOf("a", 7, nil)), false, "Retry-After=30 x-should-retry=false"},
			"only a shadow limit": {decidedBy(verdictOf("a", 7, nil), shadow), false, "RateLimit=chat/a"},
		} {
			var got []string
			for _, f := range (&quotafields.Writer{OmitXRateLimit: true}).Of(tc.ans) {
				if value, _, _ := strings.Cut(f.Value, ";"); f.Name != "RateLimit-Policy" {
					got = append(got, f.Name+"="+strings.Trim(value, `"`))
				}
			}
			text := strings.Join(got, " ")
			replaces := quotafields.Replaces(tc.ans)
			if text != tc.want || replaces != tc.replaces {
				t.Errorf("%s: replaces is %t, with\n%s, want\n%s", name, replaces, text, tc.want)
			}
		}
	})
	held := verdictOf("tokens", 0, &request.OnDeny{Status: 402, Format: request.FormatOpenAI})
	held.RetryAfter = limit.Second
	longest := new(quotafields.Writer).Of(decidedBy(held, verdictOf("a", 7, nil)))
	if len(longest) != quotafields.MaxFields || !slices.Contains(longest, quotafields.Field{Name: "x-should-retry", Value: "true"}) {
		t.Errorf("a 402 for open holds has the fields %v, want MaxFields of them, and that the SDK retries", longest)
	}
}

func TestAnSDKRetriesOnlyAShortWait(t *testing.T) {
	for _, tc := range []struct {
		wait     limit.Span
		inFlight bool
		want     quotafields.Field
	}{
		{1, false, quotafields.Field{Name: "retry-after-ms", Value: "1"}},
		{500 * limit.Millisecond, false, quotafields.Field{Name: "retry-after-ms", Value: "500"}},
		{limit.Second, false, quotafields.Field{Name: "retry-after-ms", Value: "500"}},
		{limit.Second + 1, false, quotafields.Field{Name: "x-should-retry", Value: "false"}},
		{limit.Second, true, quotafields.Field{Name: "retry-after-ms", Value: "500"}},
		{limit.Forever, true, quotafields.Field{Name: "x-should-retry", Value: "false"}},
	} {
		v := verdictOf("a", 0, &request.OnDeny{Format: request.FormatOpenAI, HideQuota: true})
		v.RetryAfter = tc.wait
		v.Quota.InFlight = tc.inFlight
		if got := new(quotafields.Writer).Of(decidedBy(v)); len(got) != 2 || got[1] != tc.want {
			t.Errorf("%+v: the headers are %v", tc, got)
		}
	}
}

func TestOnlyAClientThatIsForbiddenForGoodGetsNoRetryAfter(t *testing.T) {
	for name, tc := range map[string]struct {
		status int
		wait   limit.Span
		want   string
	}{
		"403 for good":    {403, limit.Forever, ""},
		"403 for an hour": {403, limit.Hour, "3600"},
		"429 for good":    {0, limit.Forever, "86400"},
	} {
		v := verdictOf("unknown", 0, &request.OnDeny{Status: tc.status, HideQuota: true})
		v.Quota.Requests = 0
		v.RetryAfter = tc.wait
		got := ""
		for _, f := range new(quotafields.Writer).Of(decidedBy(v)) {
			got += f.Value
		}
		if got != tc.want {
			t.Errorf("%s: the fields have the values %q, want %q", name, got, tc.want)
		}
	}
}

func TestTheListsShowTheLongestQuotaSecond(t *testing.T) {
	long := func(name string, per limit.Span, on *request.OnDeny) request.Verdict {
		v := verdictOf(name, 90, on)
		v.Quota.Per = per
		return v
	}
	rate := verdictOf("rate", 5, nil)
	day := long("day", limit.Day, nil)
	month := long("month", 30*limit.Day, nil)
	const ofRate, ofMonth = `"chat/rate";a=5;w=50;r=5;t=50`, `"chat/month";a=90;w=50;r=90;t=50`
	var writer quotafields.Writer
	for name, tc := range map[string]struct {
		applied       []request.Verdict
		policy, state string
	}{
		"a rate has the least left": {[]request.Verdict{rate, month, day}, `"chat/rate";q=100;w=60, "chat/month";q=100;w=2592000`, ofRate + ", " + ofMonth},
		"the month has":             {[]request.Verdict{month, rate, day}, `"chat/month";q=100;w=2592000`, ofMonth},
		"no quota":                  {[]request.Verdict{rate, long("hour", limit.Hour, nil)}, `"chat/rate";q=100;w=60`, ofRate},
		"a hidden quota":            {[]request.Verdict{rate, long("day", limit.Day, &request.OnDeny{HideQuota: true})}, `"chat/rate";q=100;w=60`, ofRate},
	} {
		for _, write := range []func(*request.Answer) []quotafields.Field{writer.Of, writer.Borrow} {
			got := write(decidedBy(tc.applied...))
			if got[0].Value != tc.policy || got[1].Value != tc.state || got[3].Value != fmt.Sprint(tc.applied[0].Remaining) {
				t.Errorf("%s: the fields are %v", name, got)
			}
		}
	}
}
