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
