package plugin_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/plugin"
)

func TestConfigFollowsThePolicy(t *testing.T) {
	for _, c := range []struct{ proxy, key, fields, want, refusal string }{
		{proxy: "nginx", key: "source.address", want: "sluice.sluice-system:8080"},
		{proxy: "nginx", key: "source.address", fields: "wait: {upTo: 2s}", want: "wait=2s"},
		{proxy: "nginx", key: "source.address", want: "add --balancer"},
		{proxy: "HAProxy", key: "source.address", want: "--file haproxy.lua"},
		{proxy: "caddy", key: "source.address", fields: "wait: {upTo: 2s}, mode: Shadow", want: "/v1/auth/shop.web?headers=x-forwarded&hops=1&wait=2s"},
		{proxy: "nginx", key: "request.headers['api_key']", want: "underscores_in_headers on"},
		{proxy: "nginx", key: "source.address", fields: "onDeny: {status: 418}", want: "return 418"},
		{proxy: "envoy", key: "request.headers['upgrade']", want: "default-enforcers.sluice-system, port_value: 8081"},
		{proxy: "envoy", key: "jwt['sub']", want: "this file is not enough"},
		{proxy: "nginx", key: "request.json['name']", refusal: "kubectl sluice config envoy"},
		{proxy: "traefik", key: "request.headers['x-forwarded-for']", refusal: "read source.address"},
		{proxy: "envoy", key: "descriptor['user']", refusal: "the rate limit protocol"},
		{proxy: "apache", key: "source.address", refusal: "write one of nginx"},
	} {
		var out strings.Builder
		file := enforcertest.PolicyFile(t, oneADay("web", []string{c.key}, c.fields))
		err := plugin.Run(t.Context(), plugin.Options{Out: &out, Err: &out, Pool: "default", PoolNamespace: "sluice-system"}, plugin.Config{Command: proxyconfig.Command{Proxy: c.proxy, Files: file}})
		if !strings.Contains(out.String(), c.want) || !strings.Contains(fmt.Sprint(err), c.refusal) || (err == nil) != (out.Len() > 0) {
			t.Errorf("%+v: the error is %v after\n%s", c, err, &out)
		}
	}
}

func TestAWrittenDenyMakesEachProxyFailClosed(t *testing.T) {
	const deny = "sharing: Exact, onUnreachable: Deny"
	for _, proxy := range proxyconfig.Names() {
		config := func(limit string, site proxyconfig.Site) (file, notes string, err error) {
			var out, errOut strings.Builder
			policy := "{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: web, namespace: shop}, spec: {limits: [{name: paid, " + limit + "}]}}"
			command := proxyconfig.Command{Proxy: proxy, Files: enforcertest.PolicyFile(t, policy), Site: site}
			err = plugin.Run(t.Context(), plugin.Options{Out: &out, Err: &errOut, Namespace: "shop", Pool: "default", PoolNamespace: "sluice-system"}, plugin.Config{Command: command})
			return out.String(), errOut.String(), err
		}
		const quota = "rate: {requests: 5, per: 24h}, "
		open, _, _ := config(quota+"sharing: Exact", proxyconfig.Site{})
		closed, _, _ := config(quota+"sharing: Exact", proxyconfig.Site{FailClosed: true})
		if !strings.Contains(open, "requests pass") || !strings.Contains(closed, "requests fail") {
			t.Fatalf("%s: the files do not say what happens in an outage:\n%s\n%s", proxy, open, closed)
		}
		for _, c := range []struct {
			limit      string
			site       proxyconfig.Site
			file, note string
		}{
			{limit: deny, file: closed, note: "limit paid of policy shop/web has onUnreachable: Deny, so the file fails closed"},
			{limit: deny, site: proxyconfig.Site{FailOpen: true}, file: open, note: "with --fail-open its requests pass unchecked"},
			{limit: deny, site: proxyconfig.Site{FailClosed: true}, file: closed},
			{limit: deny + ", mode: Shadow", file: open, note: "print the file again"},
			{limit: "sharing: Exact, onUnreachable: Admit", file: open},
		} {
			file, notes, err := config(quota+c.limit, c.site)
			if err != nil || file != c.file || !strings.Contains(notes, c.note) || c.note == "" && strings.Contains(notes, "onUnreachable") {
				t.Errorf("%s, %s, %+v: error %v; the file is right: %v; notes:\n%s", proxy, c.limit, c.site, err, file == c.file, notes)
			}
		}
		if _, _, err := config(quota+deny, proxyconfig.Site{FailOpen: true, FailClosed: true}); err == nil {
			t.Errorf("%s: both flags are accepted together", proxy)
		}
		if proxy != "envoy" { // only it has slots
			continue
		}
		for limit, want := range map[string]string{"inFlight: {requests: 1, timeout: 1m}": "requests pass", "inFlight: {requests: 1, timeout: 1m}, onUnreachable: Deny": "requests fail"} {
			if file, _, err := config(limit, proxyconfig.Site{}); !strings.Contains(file, want) {
				t.Errorf("with %s, the file lacks %q: %v", limit, want, err)
			}
		}
	}
}

func TestConfigReadsAllPoliciesOfTheDomainInACluster(t *testing.T) {
	policy := func(name, domain, pool, wait string) string {
		return fmt.Sprintf(`{"metadata": {"namespace": "shop", "name": %q}, "spec": {"domain": %q, "poolRef": {"name": %q},
			"limits": [{"name": "l", "rate": {"requests": 2, "per": "1s"}, "wait": {"upTo": %q}}]}}`, name, domain, pool, wait)
	}
	policies := []string{policy("a", "web", "edge", "1s"), policy("b", "web", "edge", "2s"), policy("c", "api", "edge", "3s"), policy("d", "web", "default", "4s")}
	s := serve(t, map[string]string{
		"GET /apis/sluice.dev/v1alpha1/namespaces/shop/ratelimitpolicies":           `{"items": [` + strings.Join(policies, ",") + `]}`,
		"GET /apis/sluice.dev/v1alpha1/namespaces/sluice-system/enforcerpools/edge": `{"metadata": {"name": "edge"}, "spec": {"protection": "Restricted"}}`,
	})
	var notes strings.Builder
	o := plugin.Options{Kubeconfig: s.kubeconfig(t), Namespace: "shop", Err: &notes}
	mustPrint(t, o, plugin.Config{Command: proxyconfig.Command{Proxy: "nginx", Policy: "a"}}, "&wait=2s", "sluice-edge.sluice-system:8080")
	if !strings.Contains(notes.String(), "credentials.md") {
		t.Errorf("no note is about credentials:\n%s", &notes)
	}
	mustPrint(t, o, plugin.Config{Command: proxyconfig.Command{Proxy: "nginx", Domain: "web"}}, "&wait=4s")
	fails(t, o, plugin.Config{Command: proxyconfig.Command{Proxy: "nginx", Policy: "e"}}, "namespace shop has no policy e")
}

func TestConfigNeverGuessesInSilence(t *testing.T) {
	const inShop = `{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, namespace: shop}}],
 clusters: [{name: c, cluster: {server: "https://cluster.invalid"}}]}`
	policy := func(metadata, spec string) string {
		return "---\napiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {" + metadata + "}\n" +
			"spec: {limits: [{name: l, rate: {requests: 2, per: 1s}}], " + spec + "}\n"
	}
	bare := policy("name: web", "")
	inEdge := policy("name: a", "domain: web, poolRef: {name: edge}")
	for name, c := range map[string]struct {
		policies, kubeconfig, namespace, domain string
		want, note                              string
	}{
		"a context":        {policies: bare, kubeconfig: inShop, want: "/shop.web?", note: "has no namespace"},
		"no kubeconfig":    {policies: bare, want: "/default.web?", note: "has no namespace, so the file asks for the domain default.web, because no"},
		"a broken one":     {policies: bare, kubeconfig: "{", note: "has no namespace, and the context cannot be read"},
		"an unneeded one":  {policies: policy("name: web, namespace: blog", ""), kubeconfig: "{", want: "/blog.web?"},
		"-n":               {policies: bare, kubeconfig: inShop, namespace: "blog", want: "/blog.web?"},
		"an unused -n":     {policies: policy("name: web, namespace: shop", ""), namespace: "blog", want: "/shop.web?", note: "-n does not apply"},
		"poolRef":          {policies: inEdge, want: "sluice-edge.sluice-system"},
		"also the default": {policies: inEdge + policy("name: b", "domain: web"), want: "sluice.sluice-system", note: "asks only one"},
		"two other pools":  {policies: inEdge + policy("name: b", "domain: web, poolRef: {name: core}"), note: "or add --pool"},
		"a warning":        {policies: strings.Replace(inEdge, "name: l", `name: l, when: ["request.method == 'post'"]`, 1), want: "/web?", note: "Warning: default/a"},
	} {
		var notes strings.Builder
		o := plugin.Options{Kubeconfig: enforcertest.PolicyFile(t, c.kubeconfig), Namespace: c.namespace, Err: &notes}
		command := proxyconfig.Command{Proxy: "nginx", Domain: c.domain, Files: enforcertest.PolicyFile(t, c.policies)}
		out, err := run(t, o, plugin.Config{Command: command})
		said := fmt.Sprint(&notes, err)
		if !strings.Contains(out, c.want) || (err != nil) != (c.want == "") || !strings.Contains(said, c.note) {
			t.Errorf("%s: want %q and the note %q, got %s\n%.400s", name, c.want, c.note, said, out)
		}
		if c.note == "" && strings.Contains(said, "has no namespace") {
			t.Errorf("%s: a needless note: %s", name, said)
		}
	}
}
