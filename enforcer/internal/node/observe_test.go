package node

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/internal/request"
)

// The log, the metrics and the admin port show operators which requests arrived, and which
// proxies need a correction.
func TestOperatorsSeeRequestsAndProblems(t *testing.T) {
	var log bytes.Buffer
	e := unserved(t, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec: {domain: storefront, limits: [{name: l, key: ["request.headers['x-api-key']"], rate: {requests: 2, per: 1h}}]}
`, slog.New(slog.NewTextHandler(&log, nil)))
	log.Reset()
	front := e.frontend("http")
	ask := func(domain string) {
		front.Decide(&request.Request{Domain: domain, Cost: 1, HTTP: &request.HTTP{Method: "GET", Path: "/", Headers: request.Values{"x-api-key": "alice"}}}, new(request.Answer))
	}
	for range 3 {
		ask("storefront")
		ask("storefornt")
		e.observer.Problem(httpcheck.NoPath, netip.MustParseAddr("10.0.0.7"))
	}

	handler := e.admin.Handler
	get := func(path string) string {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
		r.RemoteAddr = "127.0.0.1:1024"
		handler.ServeHTTP(w, r)
		return w.Body.String()
	}
	const unknown = `domain \"storefornt\" has no policy, so its requests are not limited: correct the domain in the proxy or in the policy; known domains: storefront`
	for path, want := range map[string][]string{
		"/metrics": {
			"\nsluice_unknown_domain_requests_total 3\n", `sluice_proxy_problems_total{problem="no_path"} 3`, `sluice_proxy_problems_total{problem="no_client"} 0`,
			`sluice_policy_calls_total{limit="l",mode="Enforce",namespace="shop",outcome="limited",policy="web"} 1`, "\nsluice_policies 1\n", "\nsluice_policies_last_reload_successful 1\n",
		},
		"/v1/state":                              {`"calls":{"admitted":2,"limited":1}`, unknown, "proxy 10.0.0.7 does not report the path"},
		"/v1/requests":                           {`"domain":"storefornt"`, `"knownDomain":false`, `"outcome":"denied"`, `"x-api-key":"#2bd806c9"`, `"node":"a"`},
		"/":                                      {"<title>Sluice</title>"},
		"/v1/figures":                            {`"node":"a"`, `"limit":"l"`, unknown},
		"/v1/requests?domain=storefront&limit=1": {`"outcome":"denied","decided":{"namespace":"shop","policy":"web","limit":"l"}`},
	} {
		text := get(path)
		for _, w := range want {
			if !strings.Contains(text, w) {
				t.Errorf("GET %s has no %s:\n%s", path, w, text)
			}
		}
	}
	e.reporter.Rejected = func() string { return "a.yaml: a mistake" }
	if text := get("/metrics"); !strings.Contains(text, "\nsluice_policies_last_reload_successful 0\n") {
		t.Error("no metric shows that the newest policies were rejected")
	}
	if text := log.String(); strings.Count(text, "\n") != 2 || strings.Count(text, "storefornt") != 1 || strings.Count(text, "level=WARN") != 2 {
		t.Errorf("want one warning for each problem in the log:\n%s", text)
	}
}

// unserved returns an enforcer that does not listen for calls.
func unserved(t *testing.T, policies string, log *slog.Logger) *Enforcer {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policies.yaml")
	if err := os.WriteFile(path, []byte(policies), 0o600); err != nil {
		t.Fatal(err)
	}
	e, err := New(t.Context(), Options{
		Node: "a", Policies: path, MaxKeys: 1000, Log: log,
		HTTPListen: Off, RLSListen: Off, AdminListen: Off, GossipListen: "127.0.0.1:0",
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close() })
	return e
}
