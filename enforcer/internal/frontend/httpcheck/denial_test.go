package httpcheck_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

func deniesWith(status int) *decider {
	on := &request.OnDeny{Status: status, Message: "Pay.", Format: request.FormatOpenAI, HideQuota: true}
	v := request.Verdict{Quota: &request.Quota{Policy: "web", Limit: "budget", Requests: 5, OnDeny: on}, Denied: true, RetryAfter: limit.Hour}
	return &decider{answer: request.Answer{Outcome: request.Denied, KnownDomain: true, Verdict: v, Applied: []request.Verdict{v}}}
}

func TestOnDenyNeverLooksLikeAFailureToAProxy(t *testing.T) {
	for _, tc := range []struct {
		status   int
		query    string
		want     int
		forNginx string
	}{{402, "", 402, ""}, {503, "", 429, ""}, {402, "?deny=403", 403, "402"}, {529, "?deny=403", 403, "429"}} {
		w := call(deniesWith(tc.status), http.MethodGet, "/v1/auth/shop"+tc.query, proxy, "", nil)
		status, body, _ := strings.Cut(w.Header().Get("X-RateLimit-Denial"), " ")
		if w.Code != tc.want || status != tc.forNginx || status != "" && (body != strings.TrimSpace(w.Body.String()) || w.Header().Get("X-RateLimit-Status") != "429") {
			t.Errorf("%+v: the answer is %d with %v", tc, w.Code, w.Header())
		}
		if !strings.HasPrefix(w.Body.String(), `{"error":{"message":"Pay."`) || w.Header().Get("RateLimit") != "" || w.Header().Get("Retry-After") != "3600" {
			t.Errorf("%+v: the answer has %v and %s", tc, w.Header(), w.Body)
		}
	}
}

func TestNoDecisionCanBeCached(t *testing.T) {
	for _, target := range []string{"/v1/check/shop", "/v1/auth/shop", "/v1/auth/shop/page", "/v1/route/grpcroute/shop/cart?gateway=shop/edge"} {
		for _, outcome := range []request.Outcome{request.Admitted, request.NotLimited, request.Denied} {
			d := deniesWith(402)
			d.answer.Outcome = outcome
			w := call(d, http.MethodPost, target, proxy, "{}", nil)
			if got := w.Header().Get("Cache-Control"); got != "no-store" {
				t.Errorf("%s, %v: Cache-Control is %q", target, outcome, got)
			}
		}
	}
}

func TestACheckKeepsItsStatusWithOnDeny(t *testing.T) {
	w := call(deniesWith(402), http.MethodPost, "/v1/check/shop", proxy, "{}", nil)
	var problem struct {
		Outcome, Limit string
		OnDeny         struct {
			Status      int
			ContentType string
			Body        struct{ Error struct{ Message string } }
		}
	}
	if err := json.Unmarshal(w.Body.Bytes(), &problem); err != nil || w.Code != http.StatusTooManyRequests || problem.Outcome != "denied" || problem.Limit != "web/budget" {
		t.Fatalf("the answer is %d with %s: %v", w.Code, w.Body, err)
	}
	if on := problem.OnDeny; on.Status != 402 || on.ContentType != "application/json" || on.Body.Error.Message != "Pay." || w.Header().Get("RateLimit") != "" {
		t.Errorf("the answer has %v and %s", w.Header(), w.Body)
	}
}
