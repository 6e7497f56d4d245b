package plugin_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestExplainAndReplayReadTablesFromFiles(t *testing.T) {
	write := func(name, text string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const text = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  table: {name: customers, key: "source.address"}
  limits:
  - {name: quota, key: ["row['org']"], algorithm: FixedWindow, rate: {requests: 1, per: Month, from: {requests: "int(row['quota'])"}}}
`
	policy := write("web.yaml", text)
	tables := []string{"customers:address=" + write("customers.csv", "org;address;quota\nacme;203.0.113.9;3\n")}
	log := write("access.log", strings.Repeat(`203.0.113.9 - - [01/Mar/2026:12:00:00 +0000] "GET / HTTP/1.1" 200 5 "-" "curl"`+"\n", 5))

	var notes strings.Builder
	explain := plugin.Explain{Files: policy, Tables: tables}
	explain.Request.Source.Address = "203.0.113.9"
	explain.Request.Method = "GET"
	explain.Request.Path = "/"
	if out, err := run(t, plugin.Options{Err: &notes}, explain); err != nil || !strings.Contains(out, "acme") ||
		notes.String() != "Table shop/customers has 1 row with the key in column \"address\".\n" {
		t.Errorf("%v: %s%s", err, &notes, out)
	}
	replay := plugin.Replay{Files: []string{policy}, Tables: tables, Logs: plugin.Logs{Paths: []string{log}}, Top: 1, MaxClients: 1000, MaxDenied: new(0.0)}
	fails(t, plugin.Options{}, replay, "2 of 5 requests")

	misspelled := explain
	misspelled.Files = write("web.yaml", strings.Replace(text, "algorithm:", "overrides: [{key: [Acme], deny: true}], algorithm:", 1))
	if _, err := run(t, plugin.Options{Err: &notes}, misspelled); err != nil || !strings.Contains(notes.String(), "matches no row") {
		t.Errorf("with a misspelled override: %v: %s", err, &notes)
	}

	byClaim := replay
	byClaim.Files = []string{write("web.yaml", strings.NewReplacer(`key: "source.address"`, `key: "jwt['sub']"`, "row['org']", "source.address").Replace(text))}
	fails(t, plugin.Options{}, byClaim, "reads jwt['sub'], which the log lacks. A missing value is empty, so clients may get the wrong rate")

	explain.Tables = []string{"customers=" + write("customers.csv", "key;firm;quota\n203.0.113.9;acme;3.000\n")}
	if _, err := run(t, plugin.Options{Err: &notes}, explain); err != nil ||
		!strings.Contains(notes.String(), `limits read the columns ["org"], which are always empty`) || !strings.Contains(notes.String(), "int() cannot read") {
		t.Errorf("with another column and a formatted number: %v: %s", err, &notes)
	}

	const remedy = "policy shop/web reads the table customers, which has no file: add --table customers=FILE"
	explain.Tables = nil
	replay.Tables = nil
	fails(t, plugin.Options{}, replay, remedy)
	if _, err := run(t, plugin.Options{Err: &notes}, explain); err != nil || !strings.Contains(notes.String(), remedy) {
		t.Errorf("without a file: %v: %s", err, &notes)
	}
	fails(t, plugin.Options{}, plugin.Explain{Files: policy, Tables: []string{"clients=a.csv"}}, `--table clients: no policy reads this table, they read ["shop/customers"]`)
	fails(t, plugin.Options{}, plugin.Explain{Tables: tables}, "--table needs -f")
}
