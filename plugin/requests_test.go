package plugin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestRequests(t *testing.T) {
	first := serve(t, map[string]string{"GET /v1/requests": `{"node": "a", "requests": [
{"time": "2026-12-18T21:40:01Z", "domain": "storefront", "method": "GET", "path": "/api", "source": {"address": "10.0.0.7"}, "knownDomain": true, "outcome": "admitted",
 "decided": {"namespace": "shop", "policy": "web", "limit": "l"}},
{"time": "2026-12-18T21:40:04Z", "domain": "envoy", "knownDomain": true, "outcome": "not_limited",
 "descriptors": [{"entries": [{"key": "user", "value": "#2bd806c9"}, {"key": "plan", "value": "#1"}]}, {"entries": [{"key": "a", "value": ""}]}]}]}`})
	second := serve(t, map[string]string{"GET /v1/requests": `{"node": "b", "requests": [
{"time": "2026-12-18T21:40:02Z", "domain": "store\u001b[31m\tfront", "method": "GET", "path": "/", "knownDomain": false, "outcome": "not_limited"},
{"time": "2026-12-18T21:40:03Z", "domain": "trial", "method": "GET", "path": "/", "knownDomain": true, "outcome": "not_limited",
 "limits": [{"namespace": "shop", "policy": "web", "limit": "new", "denied": true, "shadow": true}]}]}`})
	o := plugin.Options{Enforcers: []string{first.URL, second.URL}}
	shows(t, o, plugin.Requests{Limit: 20}, `
TIME       DOMAIN                 REQUEST                     CLIENT     OUTCOME            LIMIT
21:40:01   storefront             GET /api                    10.0.0.7   admitted           shop/web/l
21:40:02   store\x1b[31m\tfront   GET /                       -          unknown domain     -
21:40:03   trial                  GET /                       -          denied in Shadow   shop/web/new
21:40:04   envoy                  user=#2bd806c9,plan=#1 a=   -          not limited        -
`)
	if out, err := run(t, o, plugin.Requests{Limit: 1}); err != nil || strings.Count(out, "\n") != 2 || !strings.Contains(out, "envoy") {
		t.Errorf("the last request: %v\n%s", err, out)
	}
	o.Output = "json"
	if out, err := run(t, o, plugin.Requests{Limit: 1}); err != nil || !strings.Contains(out, `"node": "b"`) {
		t.Errorf("JSON: %v\n%s", err, out)
	}
	fails(t, o, plugin.Requests{}, "--limit 0: write a number above 0")
}
