package plugin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestStored(t *testing.T) {
	first := serve(t, map[string]string{
		"GET /v1/state": `{"node": "a", "storage": {"counters": 4}}`,
		"GET /v1/stored": `{"node": "a", "namespace": "shop", "policy": "web", "limit": "monthly", "counter": "01", "tokens": 40}
{"node": "a", "namespace": "shop", "policy": "web", "limit": "monthly", "counter": "02", "tokens": 2}
{"node": "a", "number": "0abc", "counter": "03", "tokens": 5}
{"node": "a", "rate": {"requests": 100, "per": "Day", "burst": 100}, "counter": "04", "tokens": 1}
`,
	})
	full := serve(t, map[string]string{
		"GET /v1/state": `{"node": "b", "storage": {"counters": 2, "problem": "no space\u001b[31m left"}}`,
		"GET /v1/stored": `{"node": "b", "namespace": "shop", "policy": "web", "limit": "monthly", "counter": "01", "tokens": 20}
{"node": "b", "namespace": "bank", "policy": "api", "limit": "x\u001b[31m", "counter": "05", "tokens": 3}
`,
	})
	without := serve(t, map[string]string{"GET /v1/state": `{"node": "c"}`})
	broken := serve(t, map[string]string{"GET /v1/state": `{"node": "d", "storage": {}}`, "GET /v1/stored": "{\"node\": \"d\", \"number\": \"0abc\", \"counter\": \"03\", \"tokens\": 6}\n{\"no"})
	name := func(s *server) string { return strings.TrimPrefix(s.URL, "http://") }
	o := plugin.Options{Enforcers: []string{first.URL, full.URL, without.URL, broken.URL}}
	shows(t, o, plugin.Stored{}, `
POLICY     LIMIT                          COUNTERS   TOKENS   ENFORCERS
bank/api   x\x1b[31m                      1          3        1
shop/web   monthly                        2          62       2
-          0abc, no longer exists         1          11       2
-          100 per Day, sent by callers   1          1        1

1 of 4 enforcers store their counts.
enforcer b cannot store its newest counts: no space\x1b[31m left
enforcer c does not store its counts: set spec.storage of its EnforcerPool, or start it with --storage FOLDER or --postgres-url URL
enforcer `+name(broken)+`: the answer is incomplete: unexpected EOF
`)

	o = plugin.Options{Enforcers: []string{first.URL}, Namespace: "bank"}
	shows(t, o, plugin.Stored{}, "\n1 of 1 enforcers store their counts.\n")

	o = plugin.Options{Enforcers: []string{first.URL, without.URL}, Namespace: "shop", Output: "json"}
	out, err := run(t, o, plugin.Stored{})
	if err == nil || !strings.Contains(err.Error(), "enforcer c does not store its counts") {
		t.Errorf("an incomplete export: error %v", err)
	}
	if strings.Count(out, "\n") != 2 || !strings.HasPrefix(out, `{"node":"a","namespace":"shop","policy":"web","limit":"monthly","counter":"01","tokens":40,`) {
		t.Errorf("want two lines of JSON:\n%s", out)
	}
	fails(t, plugin.Options{Enforcers: []string{serve(t, nil).URL}}, plugin.Stored{}, "404")
}

// An enforcer stores a whole refund, although the pool has refunded only what the client had used.
func TestARefundTakesNoClientBelowZero(t *testing.T) {
	line := func(node, counter, tokens string) string {
		return `{"node": "` + node + `", "namespace": "shop", "policy": "web", "limit": "l", "counter": "` + counter + `", "tokens": ` + tokens + "}\n"
	}
	a := serve(t, map[string]string{"GET /v1/state": `{"node": "a", "storage": {}}`, "GET /v1/stored": line("a", "01", "-440") + line("a", "02", "-3")})
	b := serve(t, map[string]string{"GET /v1/state": `{"node": "b", "storage": {}}`, "GET /v1/stored": line("b", "01", "100") + line("b", "02", "10")})
	shows(t, plugin.Options{Enforcers: []string{a.URL, b.URL}}, plugin.Stored{}, `
POLICY     LIMIT   COUNTERS   TOKENS   ENFORCERS
shop/web   l       2          7        2

2 of 2 enforcers store their counts.
`)
}

func TestStoredDescribesTheDatabase(t *testing.T) {
	enforcer := func(node, storage string) string {
		return serve(t, map[string]string{"GET /v1/state": `{"node": "` + node + `", "storage": ` + storage + `}`, "GET /v1/stored": ""}).URL
	}
	a := enforcer("a", `{"database": {"syncAge": 0.21, "pools": ["us", "eu"]}}`)
	b := enforcer("b", `{"problem": "EOF", "database": {"syncAge": 75, "problem": "connection refused", "pools": ["eu"]}}`)
	shows(t, plugin.Options{Enforcers: []string{a, b}}, plugin.Stored{}, `
1 of 2 enforcers store their counts.
They synced with PostgreSQL at most 200ms ago. The view sluice.usage has the usage by period.
Global limits include the tokens of these pools: eu, us.
enforcer b has not synced with the database for 1m15s: connection refused
`)
	apart := enforcer("c", `{"database": {"syncAge": 0.21, "apart": "it has another hash seed"}}`)
	shows(t, plugin.Options{Enforcers: []string{apart}}, plugin.Stored{}, `
1 of 1 enforcers store their counts.
They synced with PostgreSQL at most 200ms ago. The view sluice.usage has the usage by period.
The pool counts its Global limits apart: it has another hash seed
`)
}
