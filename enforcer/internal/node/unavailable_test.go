package node_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
)

// An error would make the Go client admit the request by its fallback.
func TestAFullTableOfHoldsIsNotReportedAsAUsedUpQuota(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, perHour(1_000_000))
		e := start(t, enforcer.Options{Node: "node", Policies: policies, MaxKeys: account.MinKeys})
		conn := e.connect()
		limits := limitsv1.NewLimitsClient(conn)
		in := &limitsv1.ReserveRequest{Request: &limitsv1.Request{Domain: "web", Headers: map[string]string{"x-api-key": "alice"}, WithHttp: true}}
		var out *limitsv1.ReserveResponse
		var err error
		for range 10 * account.MinKeys {
			if out, err = limits.Reserve(t.Context(), in); !out.GetDecision().GetAdmitted() {
				break
			}
		}
		d := out.GetDecision()
		if err != nil || !d.GetUnavailable() || d.RetryAfterUs == nil || out.GetHold() != "" || !strings.Contains(string(d.GetHttp().GetProblem()), `"status":503`) {
			t.Fatalf("over gRPC: %v, %v", out, err)
		}
		code, answer := e.post("/v1/reserve/web", `{"headers":{"x-api-key":"alice"}}`)
		if problem, _ := answer["type"].(string); code != http.StatusServiceUnavailable || !strings.HasSuffix(problem, "#temporary-reduced-capacity") {
			t.Errorf("over HTTP: %d %v", code, answer)
		}
		e.hasMetric(`sluice_requests_refused_total{frontend="client",reason="unavailable"} 1`)
		e.hasMetric(`sluice_requests_refused_total{frontend="http",reason="unavailable"} 1`)
	})
}

// fillHolds reserves until an enforcer has no room for holds, and returns the status and the problem of the last call.
func (r *running) fillHolds() (code int, problem map[string]any) {
	for range 10 * account.MinKeys {
		code, problem = r.post("/v1/reserve/web", `{"headers":{"x-api-key":"alice"}}`)
		if code != http.StatusOK {
			break
		}
	}
	return code, problem
}

func TestUnavailableStatusReachesGuestsAndTheirJournal(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, perHour(1_000_000))
		host := startPool(t, 2, enforcer.Options{Policies: policies, MaxKeys: account.MinKeys, UnavailableStatus: http.StatusTooManyRequests})[0]
		options := enforcer.Options{Node: "guest", PoliciesFromPeers: true, Peers: host.Gossip, MaxKeys: account.MinKeys, Journal: t.TempDir()}
		guest := start(t, options)
		answers := func(e *running, who string, want int) {
			t.Helper()
			code, problem := e.fillHolds()
			if kind, _ := problem["type"].(string); code != want || problem["status"] != float64(want) || !strings.HasSuffix(kind, "#temporary-reduced-capacity") {
				t.Errorf("%s answers %d %v, want %d", who, code, problem, want)
			}
		}
		answers(guest, "the guest", http.StatusTooManyRequests)
		answers(host, "the host", http.StatusTooManyRequests)

		guest.Stop()
		options.Peers = enforcertest.FreeAddress(t)
		answers(start(t, options), "a guest that restarts without its pool", http.StatusTooManyRequests)

		options.Node = "other"
		options.Peers = host.Gossip
		options.Journal = ""
		options.UnavailableStatus = http.StatusServiceUnavailable
		answers(start(t, options), "a guest with its own status", http.StatusServiceUnavailable)
	})
}

// An enforcer that reaches none of its peers cannot check an Exact limit.
func TestUnavailableStatusReachesChecksProxiesAndTheGoClient(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: web},
  spec: {domain: web, limits: [{name: all, sharing: Exact, onUnreachable: Deny, rate: {requests: 100, per: 1s}}]}}`)
		e := start(t, enforcer.Options{Node: "a", Policies: policies, Peers: enforcertest.FreeAddress(t) + "," + enforcertest.FreeAddress(t), UnavailableStatus: http.StatusTooManyRequests})

		if code, problem := e.post("/v1/check/web", `{}`); code != http.StatusTooManyRequests || problem["unavailable"] != true {
			t.Errorf("/v1/check: %d %v", code, problem)
		}
		call := &node.InlineCall{Request: request.Request{Domain: "web", Cost: 1}}
		if _, err := e.Inline().Decide(call, nil); err != nil || !call.Answer.Unavailable() || call.Status() != http.StatusTooManyRequests {
			t.Errorf("a proxy in the process: status %d of %+v, error %v", call.Status(), call.Answer, err)
		}
		c, err := client.New(client.Options{Target: e.RLS, Fallback: client.Admit, Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		if d, err := c.Allow(t.Context(), client.Request{Domain: "web"}); err != nil || d.Admitted || !d.Unavailable {
			t.Errorf("Allow: %+v, %v", d, err)
		}
		w := httptest.NewRecorder()
		c.Handler("web", http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		if w.Code != http.StatusTooManyRequests || !strings.Contains(w.Body.String(), `"status":429`) {
			t.Errorf("Handler: %d %s", w.Code, w.Body)
		}
		_, err = c.UnaryServerInterceptor("web")(t.Context(), nil, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) { return nil, nil })
		if status.Code(err) != codes.ResourceExhausted {
			t.Errorf("the interceptor returns %v", err)
		}
	})
}
