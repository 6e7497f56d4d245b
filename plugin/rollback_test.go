package plugin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestBlockersOfARollback(t *testing.T) {
	policy := func(name, limit string) string {
		return `{"metadata": {"namespace": "shop", "name": "` + name + `"}, "spec": {"limits": [{"name": "l", ` + limit + `}]}}`
	}
	const rate = `"algorithm": "TokenBucket", "rate": {"requests": 2, "per": "1h"}`
	policies := []string{
		policy("plain", rate),
		policy("plans", rate+`, "overrides": [{"when": ["request.path == '/'"], "unlimited": true}]`),
		policy("hashed", rate+`, "key": ["sha256(request.path)"]`),
		policy("calls", rate+`, "onDeny": {"format": "JSONRPC"}`),
		policy("scaled", `"inFlight": {"requests": 2, "perEndpointOf": {"name": "app"}}`),
		`{"metadata": {"namespace": "shop", "name": "chat"}, "spec": {"usage": {"streamOptions": "IncludeUsage"}}}`,
	}
	s := serve(t, map[string]string{
		"GET /apis/sluice.dev/v1alpha1/ratelimitpolicies":                 `{"items": [` + strings.Join(policies, ",") + `]}`,
		"GET /apis/sluice.dev/v1alpha1/namespaces/blog/ratelimitpolicies": `{"items": []}`,
		"GET /apis/gateway.envoyproxy.io/v1alpha1/envoypatchpolicies": `{"items": [
			{"metadata": {"namespace": "edge", "ownerReferences": [{"kind": "Gateway", "name": "a"}]}, "spec": {"targetRef": {"kind": "GatewayClass"}}},
			{"metadata": {"namespace": "edge", "ownerReferences": [{"kind": "Gateway", "name": "b"}]}, "spec": {"targetRef": {"kind": "Gateway"}}}]}`,
		"GET /apis/sluice.dev/v1alpha1/enforcerpools": `{"items": [{"metadata": {"namespace": "sluice-system", "name": "default"},
			"spec": {"drainTime": "1m", "gateways": [{"name": "a", "maxWait": "1s"}, {"name": "b", "maxWait": "1s"}]}}]}`,
	})
	o := plugin.Options{Kubeconfig: s.kubeconfig(t)}
	for release, want := range map[string]string{
		"v0.4.0": "RateLimitPolicy shop calls onDeny.format: JSONRPC RateLimitPolicy shop chat spec.usage.streamOptions " +
			"EnforcerPool sluice-system default spec.drainTime",
		"0.3": "RateLimitPolicy shop plans overrides[].when RateLimitPolicy shop hashed sha256() RateLimitPolicy shop calls onDeny.format: JSONRPC " +
			"RateLimitPolicy shop scaled inFlight.perEndpointOf RateLimitPolicy shop chat spec.usage.streamOptions " +
			"EnforcerPool sluice-system default spec.drainTime, spec.gateways[].maxWait",
	} {
		out, err := run(t, o, plugin.Blockers{Release: release})
		if got := strings.Join(strings.Fields(out), " "); err == nil || got != "KIND NAMESPACE NAME USES "+want+" Gateway edge a a GatewayClass with mergeGateways" {
			t.Errorf("%s: the error is %v after\n%s", release, err, out)
		}
	}
	fails(t, o, plugin.Blockers{Release: "0.30"}, "write 0.9")
	shows(t, o, plugin.Blockers{Release: "0.5"}, "Nothing uses a field or function that release 0.5 lacks.\n")
	o.Namespace = "blog"
	shows(t, o, plugin.Blockers{Release: "0.3"}, "Nothing uses a field or function that release 0.3 lacks.\n")
}

func TestBlockersKnowsWhatRelease06Added(t *testing.T) {
	s := serve(t, map[string]string{
		"GET /apis/sluice.dev/v1alpha1/ratelimitpolicies": `{"items": [{"metadata": {"namespace": "shop", "name": "web"}, "spec": {
			"usage": {"streamOptions": "IncludeUsage"},
			"limits": [{"name": "l", "formerly": {"limit": "old"}, "key": ["source.address.network(64)"], "rate": {"requests": 2, "per": "1h"},
				"overrides": [{"key": ["2001:db8::7"], "deny": true}]}]}}]}`,
		"GET /apis/sluice.dev/v1alpha1/enforcerpools": `{"items": [{"metadata": {"name": "default"}, "spec": {"limitsPaused": true, "drainTime": "1m"}}]}`,
	})
	o := plugin.Options{Kubeconfig: s.kubeconfig(t)}
	shows(t, o, plugin.Blockers{Release: "0.6"}, "Nothing uses a field or function that release 0.6 lacks.\n")
	shows(t, o, plugin.Blockers{Release: "0.7"}, "Nothing uses a field or function that release 0.7 lacks.\n")
	out, err := run(t, o, plugin.Blockers{Release: "0.5"})
	if err == nil || !strings.Contains(out, "formerly") || !strings.Contains(out, "spec.limitsPaused") {
		t.Errorf("0.5: the error is %v after\n%s", err, out)
	}
}

func TestBlockersFindsBlocksThatARollbackWouldEnd(t *testing.T) {
	for pattern, blocks := range map[string]bool{"#2bd806c97f0e00af": true, "2001:db8::7": true, "2001:db8::/64": false} {
		s := serve(t, map[string]string{"GET /apis/sluice.dev/v1alpha1/namespaces/shop/ratelimitpolicies": `{"items": [{
			"metadata": {"namespace": "shop", "name": "web"}, "spec": {"limits": [{"name": "l", "key": ["source.address.network(64)"],
			"rate": {"requests": 2, "per": "1h"}, "overrides": [{"key": ["` + pattern + `"], "deny": true}]}]}}]}`})
		out, err := run(t, plugin.Options{Kubeconfig: s.kubeconfig(t), Namespace: "shop"}, plugin.Blockers{Release: "0.5"})
		if (err != nil) != blocks || strings.Contains(out, "overrides[].key") != blocks {
			t.Errorf("%s: the error is %v after\n%s", pattern, err, out)
		}
	}
}

func TestBlockersKnowsKeepAbandoned(t *testing.T) {
	s := serve(t, map[string]string{
		"GET /apis/sluice.dev/v1alpha1/ratelimitpolicies": `{"items": [{"metadata": {"namespace": "shop", "name": "web"}, "spec": {
			"limits": [{"name": "l", "key": ["request.path"], "inFlight": {"requests": 2, "timeout": "1m", "keepAbandoned": "30s"}}]}}]}`,
		"GET /apis/sluice.dev/v1alpha1/enforcerpools": `{"items": []}`,
	})
	o := plugin.Options{Kubeconfig: s.kubeconfig(t)}
	shows(t, o, plugin.Blockers{Release: "0.7"}, "Nothing uses a field or function that release 0.7 lacks.\n")
	shows(t, o, plugin.Blockers{Release: "0.9"}, "Nothing uses a field or function that release 0.9 lacks.\n")
	out, err := run(t, o, plugin.Blockers{Release: "0.6"})
	if err == nil || !strings.Contains(out, "inFlight.keepAbandoned") {
		t.Errorf("the error is %v after\n%s", err, out)
	}
}
