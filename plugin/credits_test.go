package plugin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func inFolderWithCredits(t *testing.T) {
	t.Helper()
	inFolderWith(t, map[string]string{
		"customers.csv": "key,org,bought,pack\n/ann,acme,5,june\n",
		"api.yaml": `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: api, namespace: shop}
spec:
  table: {name: customers, key: request.path}
  limits:
  - name: quota
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 2, per: Month}
    credits: {bought: "int(row['bought'])", pack: "row['pack']"}
`,
		"api_test.yaml": `policies: [api.yaml]
tables: {customers: customers.csv}
tests:
- name: credits follow the quota
  steps:
  - {request: {path: /ann}, repeat: 3, expect: {outcome: admitted}}
  - {request: {path: /ann}, expect: {remaining: {quota: 0, quota.credits: 3}}}
  - {request: {path: /ann}, repeat: 3, expect: {outcome: admitted}}
  - {request: {path: /ann}, expect: {limit: quota}}
`,
	})
}

func TestExplainShowsTheCredits(t *testing.T) {
	inFolderWithCredits(t)
	explain := plugin.Explain{Files: "api.yaml"}
	explain.Tables = []string{"customers=customers.csv"}
	explain.Request.Method = "GET"
	explain.Request.Path = "/ann"
	out, err := run(t, plugin.Options{}, explain)
	if want := `credits int(row['bought']) 5 bought pack row['pack'] "june"`; err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
		t.Errorf("want %s: %v\n%s", want, err, out)
	}
}

func TestATestFileCountsCredits(t *testing.T) {
	inFolderWithCredits(t)
	if out, passed := runTests(t, plugin.Test{Paths: []string{"api_test.yaml"}}); !passed {
		t.Error(out)
	}
}

func TestSpentCreditsBlockARollback(t *testing.T) {
	status := func(node, credits string) string { return `{"node": "` + node + `", "credits": ` + credits + `}` }
	s := serve(t, map[string]string{
		"GET /apis/sluice.dev/v1alpha1/ratelimitpolicies":                      `{"items": []}`,
		"GET /apis/sluice.dev/v1alpha1/namespaces/sluice-system/enforcerpools": `{"items": [{"metadata": {"name": "default"}}]}`,
		"GET " + poolPath: openPool, "GET " + podsPath: twoPods,
		"GET " + proxies + "a:9090/proxy/v1/records": status("a", "0"),
	})
	var notes strings.Builder
	o := plugin.Options{Kubeconfig: s.kubeconfig(t), Err: &notes}
	blockers := plugin.Blockers{Release: "0.9"}
	if _, err := run(t, o, blockers); err != nil || !strings.Contains(notes.String(), "could not be asked") {
		t.Errorf("with a silent enforcer, the error is %v, and the notes are %q", err, &notes)
	}
	s.answers["GET "+proxies+"b:9090/proxy/v1/records"] = status("b", "3")
	out, err := run(t, o, blockers)
	if !strings.Contains(out, "EnforcerPool  sluice-system  default  records of spent credits") || err == nil || !strings.Contains(err.Error(), "cannot read the stored counts") {
		t.Errorf("%v\n%s", err, out)
	}
}
