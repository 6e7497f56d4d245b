package plugin_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

// policyFile writes a policy with one limit, and returns its path. Selector is its domain or its targets.
func policyFile(t *testing.T, selector, limit string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policy.yaml")
	text := `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {namespace: shop, name: p}, spec: {` + selector + `, limits: [{name: l, ` + limit + `}]}}`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const (
	ofDomain  = "domain: web"
	ofRoute   = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]"
	withSlots = "inFlight: {requests: 1, timeout: 1m}"
	forScope  = `when: ["'write' in jwt['scope'].split(',')"], rate: {requests: 1, per: 1h}`
)

func TestExplainComparesLimitsWithAFrontEnd(t *testing.T) {
	slots := plugin.Explain{Files: policyFile(t, ofDomain, withSlots), Strict: true}
	for front, want := range map[string]string{
		"forward-auth": "shop/p: limit l has inFlight, but its calls through forward auth take no slots",
		"nginx":        "nginx, HAProxy and Caddy use forward-auth",
	} {
		slots.FrontEnd = front
		fails(t, plugin.Options{}, slots, want)
	}
	slots.FrontEnd = "ext-proc"
	if _, err := run(t, plugin.Options{}, slots); err != nil {
		t.Error(err)
	}
}

func TestExplainComparesTargetsWithAFrontEnd(t *testing.T) {
	ofRule := strings.Replace(ofRoute, "cart", "cart, sectionName: pay", 1)
	for _, tc := range []struct{ selector, front, want string }{
		{ofRoute, "forward-auth", "knows only domains"},
		{ofDomain, "istio", "has no targetRefs"},
		{ofRule, "traefik-gateway", "remove sectionName"},
	} {
		c := plugin.Explain{Files: policyFile(t, tc.selector, "rate: {requests: 1, per: 1h}"), FrontEnd: tc.front, Strict: true}
		fails(t, plugin.Options{}, c, tc.want)
	}
}

func TestExplainHasTheClaimsOfAGateway(t *testing.T) {
	for _, tc := range []struct{ selector, front, want string }{
		{ofRoute, "", "1 of 1"},
		{ofDomain, "", "0 of 1"},
		{ofDomain, "istio", "1 of 1"},
		{ofRoute, "module", "0 of 1"},
	} {
		c := plugin.Explain{Files: policyFile(t, tc.selector, forScope), FrontEnd: tc.front}
		c.Request.JWT = map[string]any{"scope": "read write"}
		if out, err := run(t, plugin.Options{}, c); err != nil || !strings.Contains(out, tc.want) {
			t.Errorf("%+v: the error is %v after\n%s", tc, err, out)
		}
	}
}

func TestATestFileNamesItsFrontEnd(t *testing.T) {
	const forCart = `when: ["source.serviceAccount == 'cart'"], ` + withSlots
	for _, tc := range []struct{ front, selector, limit, request, want string }{
		{"ext-proc", ofDomain, withSlots, "path: /", "PASS"},
		{"forward-auth", ofDomain, withSlots, "path: /", "calls through forward auth take no slots"},
		{"traefik-gateway", ofRoute, forScope, "path: /", "does not apply there"},
		{"envoy-gateway", ofRoute, forScope, "claims: {scope: read write}", "PASS"},
		{"ext-proc", ofDomain, forCart, "principal: 'spiffe://a/ns/shop/sa/cart'", "PASS"},
		{"ext-proc", ofDomain, forCart, "principal: a/ns/shop/sa/cart", "write a URI"},
		{"forward-auth", ofDomain, forCart, "path: /", "no verified client certificate"},
		{"istio", ofDomain, withSlots, "path: /", "knows no domains"},
		{"module", ofRoute, withSlots, "path: /", "knows no targets"},
		{"rate-limit-protocol", ofDomain, withSlots, "path: /", "sends only descriptors"},
		{"forward-auth", ofDomain, withSlots, "descriptors: [{a: b}]", "sends no descriptors"},
		{"envoy", ofDomain, withSlots, "path: /", "is no front end"},
	} {
		path := filepath.Join(t.TempDir(), "a_test.yaml")
		text := "{frontEnd: " + tc.front + ", policies: [" + policyFile(t, tc.selector, tc.limit) + "], " +
			"tests: [{name: t, steps: [{request: {" + tc.request + "}, expect: {outcome: admitted}}]}]}"
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := run(t, plugin.Options{}, plugin.Test{Paths: []string{path}}); !strings.Contains(out, tc.want) || (err == nil) != (tc.want == "PASS") {
			t.Errorf("%+v: the error is %v after\n%s", tc, err, out)
		}
	}
}
