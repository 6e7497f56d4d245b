package httpcheck_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestOnlyTheProxyDeclaresAWait(t *testing.T) {
	const five, route = 5 * limit.Second, "/v1/route/httproute/shop/cart?gateway=edge/public"
	for _, c := range []struct {
		target, reported string // reported is the client's path and query
		want             limit.Span
	}{
		{"/v1/auth/web", "/?wait=5s", 0},
		{"/v1/auth/web?wait=5s", "/", five},
		{"/v1/auth/web?wait=5s", "/?wait=1m", five},
		{"/v1/auth/web?wait=1h", "/", limit.Minute},
		{route + "&wait=5s", "/?wait=5s", five},

		// Caddy forwards the client's query if the address has none, and Envoy always does.
		{"/v1/auth/web?wait=5s", "/?wait=5s", 0},
		{"/v1/auth/web?w%61it=5%73&wait=9s", "/?w%61it=5%73&wait=9s", 0},
		{"/v1/auth/web?wait=soon", "/?wait=soon", 0},
		{"/v1/auth/web?wait=5s", "", 0},
		{"/v1/auth/web/?wait=5s", "/", 0},
	} {
		d := &decider{}
		w := call(d, http.MethodGet, c.target, proxy, "", map[string]string{"X-Forwarded-Uri": c.reported})
		if w.Code != http.StatusOK || d.maxWait != c.want || d.timeout != c.want+100*limit.Millisecond {
			t.Errorf("%s for %q: status %d, wait %v, timeout %v; want a wait of %v",
				c.target, c.reported, w.Code, d.maxWait.Duration(), d.timeout.Duration(), c.want.Duration())
		}
	}
}

func TestACheckDeclaresAWait(t *testing.T) {
	d := &decider{}
	if w := call(d, http.MethodPost, "/v1/check/web", proxy, `{"wait":"2s"}`, nil); w.Code != http.StatusOK || d.maxWait != 2*limit.Second {
		t.Errorf("status %d, wait %v", w.Code, d.maxWait.Duration())
	}
}

func TestAnInvalidWaitIsRefused(t *testing.T) {
	for target, body := range map[string]string{"/v1/auth/web?wait=5": "", "/v1/check/web": `{"wait":"-1s"}`} {
		w := call(&decider{}, http.MethodPost, target, proxy, body, map[string]string{"X-Forwarded-Uri": "/"})
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "such as 5s") {
			t.Errorf("%s %s: %d %s", target, body, w.Code, w.Body)
		}
	}
}

func TestAStoppingEnforcerSendsTheCallerToAnother(t *testing.T) {
	d := &decider{answer: request.Answer{Outcome: request.Abandoned, KnownDomain: true}}
	for _, target := range []string{"/v1/check/web", "/v1/auth/web?deny=403"} {
		if w := call(d, http.MethodPost, target, proxy, "{}", nil); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "ask another one") {
			t.Errorf("%s: %d %s", target, w.Code, w.Body)
		}
	}
}

// A caller that closes only its sending side seems to have left, but reads the answer.
func TestALastAttemptThatSeemsUnawaitedIsNeverToldToPass(t *testing.T) {
	for _, c := range []struct {
		hasLeft bool
		outcome request.Outcome
		want    int
	}{
		{true, request.Admitted, http.StatusServiceUnavailable},
		{true, request.Denied, http.StatusTooManyRequests},
		{false, request.Admitted, http.StatusOK},
	} {
		d := &decider{answer: request.Answer{Outcome: c.outcome, KnownDomain: true}}
		h := httpcheck.New(httpcheck.Options{Decider: d, OutlastsCaller: func(context.Context) bool { return c.hasLeft }})
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/check/web", strings.NewReader("{}")))
		if w.Code != c.want {
			t.Errorf("%+v: status %d", c, w.Code)
		}
	}
}
