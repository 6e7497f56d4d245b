package enforcer

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/admin"
	"github.com/sluice-dev/sluice/enforcer/httpcheck"
	"github.com/sluice-dev/sluice/enforcer/internal/call"
	"github.com/sluice-dev/sluice/enforcer/request"
	"github.com/sluice-dev/sluice/enforcer/rls"
)

// The log, the metrics and the admin port show operators which requests arrived, and which
// proxies need a correction.
func TestOperatorsSeeRequestsAndProblems(t *testing.T) {
	e := unserved(t, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec: {domain: storefront, limits: [{name: l, key: ["request.headers['x-api-key']"], rate: {requests: 2, per: 1h}}]}
`)
	var log bytes.Buffer
	e.opts.Log = slog.New(slog.NewTextHandler(&log, nil))
	registry := prometheus.NewRegistry()
	registry.MustRegister(admin.NewCollector(e.counts))
	watch, err := newObserver(e, registry)
	if err != nil {
		t.Fatal(err)
	}
	front := &call.Frontend{Engine: e.engine, Runner: e.runner, Record: watch.recorder("http", nil)}
	ask := func(domain string) {
		front.Decide(&request.Request{Domain: domain, Cost: 1, HTTP: &request.HTTP{Method: "GET", Path: "/", Headers: request.Values{"x-api-key": "alice"}}}, new(request.Answer))
	}
	for range 3 {
		ask("storefront")
		ask("storefornt")
		watch.problem(httpcheck.NoPath, netip.MustParseAddr("10.0.0.7"))
	}

	handler := e.newAdmin(registry, watch, inspector{e})
	get := func(path string) string {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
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
	e.policies.setRejected("a.yaml: a mistake")
	if text := get("/metrics"); !strings.Contains(text, "\nsluice_policies_last_reload_successful 0\n") {
		t.Error("no metric shows that the newest policies were rejected")
	}
	if text := log.String(); strings.Count(text, "\n") != 2 || strings.Count(text, "storefornt") != 1 || strings.Count(text, "level=WARN") != 2 {
		t.Errorf("want one warning for each problem in the log:\n%s", text)
	}
}

func TestEachProblemOfAProxyHasACorrection(t *testing.T) {
	for _, p := range []httpcheck.Problem{httpcheck.UntrustedProxy, httpcheck.NoPath, httpcheck.NoClient, httpcheck.HeadersDisagree, httpcheck.Problem(rls.UnreadableDescriptor)} {
		if text := correction(p); !strings.Contains(text, ": ") {
			t.Errorf("%s: %q does not say what to change", p, text)
		}
	}
}
