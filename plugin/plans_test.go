package plugin_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestExplainSaysHowAClientGetsItsRate(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"customers.csv": "key,plan,quota,day\n/pro,pro,,\n/own,,500,15\n/ended,,0,1\n",
		"api.yaml": `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: api, namespace: shop}
spec:
  table: {name: customers, key: request.path}
  limits:
  - name: quota
    key: [request.path]
    algorithm: FixedWindow
    rate: {requests: 7, per: Month, from: {requests: "int(row['quota'])", startDay: "int(row['day'])"}}
    overrides: [{when: ["row['plan'] == 'pro'"], rate: {requests: 90, per: Month}}]
`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for path, wanted := range map[string][]string{
		"/pro":     {`"/pro", found in the table customers`, "override overrides[0] row['plan'] == 'pro'", "rate 90 per"},
		"/own":     {"number int(row['quota']) 500", "rate 500 per", "startDay 15"},
		"/ended":   {"denies this client, whose number is 0"},
		"/unknown": {"not in the table customers", "failed int(row['quota']) type conversion error", "rate 7 per"},
		"/no-file": {"cannot be checked without its table, and admits"},
	} {
		explain := plugin.Explain{Files: filepath.Join(dir, "api.yaml")}
		explain.Request.Method = "GET"
		explain.Request.Path = path
		if path != "/no-file" {
			explain.Tables = []string{"customers=" + filepath.Join(dir, "customers.csv")}
		}
		out, err := run(t, plugin.Options{Err: new(strings.Builder)}, explain)
		for _, want := range wanted {
			if err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
				t.Errorf("%s: want %s: %v\n%s", path, want, err, out)
			}
		}
	}
}
