package httpcheck_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// Proxies fail open on 5xx, so forward auth keeps the status of a denial.
func TestALimitThatCannotBeChecked(t *testing.T) {
	v := request.Verdict{Quota: &request.Quota{Policy: "web", Limit: "all", Requests: 10, Per: limit.Hour}, Denied: true, Unavailable: true}
	d := &decider{answer: request.Answer{Outcome: request.Denied, KnownDomain: true, Verdict: v, Applied: []request.Verdict{v}}}
	for target, status := range map[string]int{
		"/v1/check/web":         http.StatusServiceUnavailable,
		"/v1/auth/web":          http.StatusTooManyRequests,
		"/v1/auth/web?deny=403": http.StatusForbidden,
	} {
		w := call(d, http.MethodPost, target, proxy, "{}", nil)
		body := w.Body.String()
		if w.Code != status || !strings.Contains(body, "#temporary-reduced-capacity") || !strings.Contains(body, fmt.Sprintf(`"status":%d`, status)) {
			t.Errorf("%s: %d %s, want %d", target, w.Code, body, status)
		}
		if h := w.Header(); h.Get("Retry-After") != "1" || h.Get("RateLimit")+h.Get("X-RateLimit-Remaining") != "" || strings.Contains(body, "remaining") {
			t.Errorf("%s claims a used-up quota: %v %s", target, h, body)
		}
	}
}

// The shortest timeout in config/proxies is 150 ms. After it, the proxy admits the request unchecked.
func TestForwardAuthIsDecidedBeforeAProxyGivesUp(t *testing.T) {
	d := &decider{}
	call(d, http.MethodGet, "/v1/auth/web", proxy, "", nil)
	if d.timeout <= 0 || d.timeout > 100*limit.Millisecond {
		t.Errorf("forward auth has the timeout %v", d.timeout.Duration())
	}
	call(d, http.MethodPost, "/v1/check/web", proxy, "{}", nil)
	if d.timeout != 0 {
		t.Errorf("a check has the timeout %v", d.timeout.Duration())
	}
}
