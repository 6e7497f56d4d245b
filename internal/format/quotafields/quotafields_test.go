package quotafields_test

import (
	"testing"

	"github.com/dunglas/httpsfv"
	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestFields(t *testing.T) {
	plain := request.Quota{Policy: "shop", Limit: "per-client", Requests: 10, Burst: 10, Per: limit.Second}
	burst := plain
	short := plain
	odd := plain
	burst.Burst = 50
	burst.Per = 90 * limit.Minute
	short.Per = 250 * limit.Millisecond
	odd.Limit = "é"
	banned := request.Quota{Policy: "shop", Limit: "per-client"}
	unlimited := request.Quota{Requests: limit.MaxAmount}
	huge := plain
	huge.Requests = 1e15
	huge.Burst = 1e15
	large := short
	large.Requests = 1e12
	large.Burst = 1e12
	var writer quotafields.Writer // its cache must not change later answers
	for name, tc := range map[string]struct {
		verdict request.Verdict
		want    []quotafields.Field
	}{
		"no limit applied": {},
		"unlimited":        {verdict: request.Verdict{Quota: &unlimited, Remaining: limit.MaxAmount}},
		"admitted": {
			request.Verdict{Quota: &plain, Remaining: 3, ResetAfter: 700 * limit.Millisecond},
			[]quotafields.Field{
				{"RateLimit-Policy", `"shop/per-client";q=10;w=1`},
				{"RateLimit", `"shop/per-client";a=3;w=1;r=3;t=1`},
				{"X-RateLimit-Limit", "10"},
				{"X-RateLimit-Remaining", "3"},
				{"X-RateLimit-Reset", "1"},
			},
		},
		"a burst other than the rate, and a longer window": {
			request.Verdict{Quota: &burst, Remaining: 49, ResetAfter: 540 * limit.Second},
			[]quotafields.Field{
				{"RateLimit-Policy", `"shop/per-client";q=10;w=5400;sluice-burst=50`},
				{"RateLimit", `"shop/per-client";a=49;w=540;r=49;t=540`},
				{"X-RateLimit-Limit", "10"},
				{"X-RateLimit-Remaining", "49"},
				{"X-RateLimit-Reset", "540"},
			},
		},
		"a window below a second is converted to a second": {
			request.Verdict{Quota: &short, Remaining: 9, ResetAfter: 25 * limit.Millisecond},
			[]quotafields.Field{
				{"RateLimit-Policy", `"shop/per-client";q=40;w=1;sluice-burst=10`},
				{"RateLimit", `"shop/per-client";a=9;w=1;r=9;t=1`},
				{"X-RateLimit-Limit", "10"},
				{"X-RateLimit-Remaining", "9"},
				{"X-RateLimit-Reset", "1"},
			},
		},
		"denied: the time until a retry, not until the quota is complete": {
			request.Verdict{Quota: &plain, Denied: true, ResetAfter: 60 * limit.Second, RetryAfter: 2500 * limit.Millisecond},
			[]quotafields.Field{
				{"RateLimit-Policy", `"shop/per-client";q=10;w=1`},
				{"RateLimit", `"shop/per-client";a=0;w=3;r=0;t=3`},
				{"Retry-After", "3"},
				{"X-RateLimit-Limit", "10"},
				{"X-RateLimit-Remaining", "0"},
				{"X-RateLimit-Reset", "3"},
			},
		},
		"no token left: the time until the next one": {
			request.Verdict{Quota: &plain, ResetAfter: 60 * limit.Second, NextAfter: 1200 * limit.Millisecond},
			[]quotafields.Field{
				{"RateLimit-Policy", `"shop/per-client";q=10;w=1`},
				{"RateLimit", `"shop/per-client";a=0;w=2;r=0;t=2`},
				{"X-RateLimit-Limit", "10"},
				{"X-RateLimit-Remaining", "0"},
				{"X-RateLimit-Reset", "2"},
			},
		},
		"the quota is complete, and the window is at least a second": {
			request.Verdict{Quota: &plain, Remaining: 10},
			[]quotafields.Field{
				{"RateLimit-Policy", `"shop/per-client";q=10;w=1`},
				{"RateLimit", `"shop/per-client";a=10;w=1;r=10;t=0`},
				{"X-RateLimit-Limit", "10"},
				{"X-RateLimit-Remaining", "10"},
				{"X-RateLimit-Reset", "0"},
			},
		},
		"a banned client waits for a day": {
			request.Verdict{Quota: &banned, Denied: true, RetryAfter: limit.Forever},
			[]quotafields.Field{
				{"RateLimit-Policy", `"shop/per-client";q=0`},
				{"RateLimit", `"shop/per-client";a=0;w=86400;r=0;t=86400`},
				{"Retry-After", "86400"},
				{"X-RateLimit-Limit", "0"},
				{"X-RateLimit-Remaining", "0"},
				{"X-RateLimit-Reset", "86400"},
			},
		},
		"a number too large for a structured field": {
			request.Verdict{Quota: &huge, Remaining: 1e15, ResetAfter: limit.Second},
			[]quotafields.Field{
				{"RateLimit-Policy", `"shop/per-client";q=999999999999999;w=1`},
				{"RateLimit", `"shop/per-client";a=999999999999999;w=1;r=999999999999999;t=1`},
				{"X-RateLimit-Limit", "1000000000000000"},
				{"X-RateLimit-Remaining", "1000000000000000"},
				{"X-RateLimit-Reset", "1"},
			},
		},
		"a large amount in a part of a second": {
			request.Verdict{Quota: &large, Remaining: 1, ResetAfter: limit.Millisecond},
			[]quotafields.Field{
				{"RateLimit-Policy", `"shop/per-client";q=4000000000000;w=1;sluice-burst=1000000000000`},
				{"RateLimit", `"shop/per-client";a=1;w=1;r=1;t=1`},
				{"X-RateLimit-Limit", "1000000000000"},
				{"X-RateLimit-Remaining", "1"},
				{"X-RateLimit-Reset", "1"},
			},
		},
		"a name with characters that a structured field cannot contain": {
			request.Verdict{Quota: &odd, Remaining: 1, ResetAfter: limit.Second},
			[]quotafields.Field{{"X-RateLimit-Limit", "10"}, {"X-RateLimit-Remaining", "1"}, {"X-RateLimit-Reset", "1"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, writer.Borrow(&request.Answer{Verdict: tc.verdict})); diff != "" {
				t.Errorf("borrowed fields (-want +got):\n%s", diff)
			}
			got := writer.Of(&request.Answer{Verdict: tc.verdict})
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("fields (-want +got):\n%s", diff)
			}
			for _, f := range got {
				if f.Name == "RateLimit" || f.Name == "RateLimit-Policy" {
					if _, err := httpsfv.UnmarshalList([]string{f.Value}); err != nil {
						t.Errorf("%s is not a structured field: %v", f.Name, err)
					}
				}
			}
		})
	}
}

// Front ends send the values after the Writer has gone on to another request.
func TestValuesSurviveTheNextCall(t *testing.T) {
	quota := request.Quota{Policy: "shop", Limit: "per-client", Requests: 10, Burst: 10, Per: limit.Second}
	var writer quotafields.Writer
	first := writer.Of(&request.Answer{Verdict: request.Verdict{Quota: &quota, Remaining: 3}})[1]
	writer.Borrow(&request.Answer{Verdict: request.Verdict{Quota: &quota, Remaining: 2}})
	if want := `"shop/per-client";a=3;w=1;r=3;t=0`; first.Value != want {
		t.Errorf("the first value is now %s, want %s", first.Value, want)
	}
}

func TestBorrowAllocatesNothing(t *testing.T) {
	quota := request.Quota{Policy: "shop", Limit: "per-client", Requests: 5000, Burst: 5000, Per: limit.Hour}
	ans := request.Answer{Verdict: request.Verdict{Quota: &quota, Remaining: 4000, ResetAfter: limit.Hour}}
	var writer quotafields.Writer
	if n := testing.AllocsPerRun(100, func() { writer.Borrow(&ans) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// With enable_x_ratelimit_headers, Envoy writes its own X-RateLimit-*.
func TestXRateLimitFieldsCanBeLeftOut(t *testing.T) {
	quota := request.Quota{Policy: "shop", Limit: "per-client", Requests: 10, Burst: 10, Per: limit.Second}
	writer := quotafields.Writer{OmitXRateLimit: true}
	var names []string
	for _, f := range writer.Of(&request.Answer{Verdict: request.Verdict{Quota: &quota, Denied: true}}) {
		names = append(names, f.Name)
	}
	if diff := cmp.Diff([]string{"RateLimit-Policy", "RateLimit", "Retry-After"}, names); diff != "" {
		t.Errorf("fields (-want +got):\n%s", diff)
	}
}

// RateLimit-Policy has the rate of the limit, rounded down to whole requests.
func TestARateIsScaledToWholeSeconds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		quota := request.Quota{
			Policy: "p", Limit: "l", Burst: 1, Requests: limit.Amount(rapid.Int64Range(1, 1_000_000_000).Draw(t, "requests")),
			Per: limit.Span(rapid.Int64Range(1, 10_000_000).Draw(t, "milliseconds")) * limit.Millisecond,
		}
		var writer quotafields.Writer
		field := writer.Of(&request.Answer{Verdict: request.Verdict{Quota: &quota}})[0]
		list, err := httpsfv.UnmarshalList([]string{field.Value})
		if err != nil {
			t.Fatal(err)
		}
		params := list[0].(httpsfv.Item).Params
		q, _ := params.Get("q")
		w, _ := params.Get("w")
		exact := float64(quota.Requests) * float64(w.(int64)) / (float64(quota.Per) / float64(limit.Second))
		if got := float64(q.(int64)); got > exact*(1+1e-9) || got < exact*(1-1e-9)-1 {
			t.Fatalf("%d per %v is written as %s: want q=%.1f", quota.Requests, quota.Per.Duration(), field.Value, exact)
		}
	})
}

func TestRetryAfterIsAtLeastASecond(t *testing.T) {
	for after, want := range map[limit.Span]string{0: "1", 1: "1", limit.Second: "1", limit.Second + 1: "2", limit.Forever: "86400"} {
		if got, ok := quotafields.RetryAfter(&request.Verdict{Denied: true, RetryAfter: after}); got != want || !ok {
			t.Errorf("after %v: %q %v, want %q", after.Duration(), got, ok, want)
		}
	}
	if got, ok := quotafields.RetryAfter(&request.Verdict{}); ok {
		t.Errorf("an admitted request has a Retry-After of %s", got)
	}
}
