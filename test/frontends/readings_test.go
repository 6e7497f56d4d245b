package frontends_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
	"github.com/sluice-dev/sluice/test/frontends"
)

const rowLimits = `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: rows}, spec: {domain: table, limits: [
  {name: l, key: ["request.query['u']"], cost: "int(request.query['n'])", onInvalidCost: Deny, rate: {requests: 101, per: 24h}}]}}
---
{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: entries}, spec: {domain: table-descriptors, limits: [
  {name: l, key: ["descriptor.query('path', 'u')"], cost: "int(descriptor.query('path', 'n'))", onInvalidCost: Deny, rate: {requests: 101, per: 24h}}]}}
`

// make models checks ext_proc and the module.
func TestEachFrontEndChargesTheMostExpensiveReading(t *testing.T) {
	at := enforcertest.Start(t, enforcer.Options{Node: "table", Policies: enforcertest.PolicyFile(t, rowLimits)}).Addresses()
	app := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	c, err := client.New(client.Options{Target: at.RLS, Timeout: wait.Patience})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, f := range map[string]struct {
		http.Handler
		refusal int
	}{
		"rls": {rateLimitFilter(t, at.RLS, app), 429}, "auth": {forwardAuth(at.HTTP, app), 400},
		"api": {reserving(at.HTTP, app), 400}, "middleware": {c.Handler(frontends.Domain, app), 400},
	} {
		ann := "&u=ann-" + name
		bob := "&u=bob-" + name
		for _, step := range []struct {
			query string
			want  int
		}{
			{"n=-1" + ann, f.refusal},
			{"n=1&n=50" + bob + ann, 200},
			{"n=+50.0" + ann, 200},
			{"n=0" + ann, 200},
			{"n=1" + bob + ann, 429},
			{"n=52" + bob, 429},
			{"n=51" + bob, 200},
		} {
			answer := httptest.NewRecorder()
			f.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/?"+step.query, nil))
			if answer.Code != step.want {
				t.Errorf("%s gets %d, want %d", step.query, answer.Code, step.want)
			}
		}
	}
}
