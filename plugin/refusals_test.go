package plugin_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestExplainTestAndReplayRefuseLikeTheirFrontEnd(t *testing.T) {
	const rows = `cost: "int(request.query['n'])", rate: {requests: 100, per: 1h}`
	for _, c := range []struct {
		front, limit, path string
		status             int
	}{
		{"ext-proc", rows, "/?n=1&n=-1", 400},
		{"ext-proc", rows, "/?n=1&n=50.0", 200},
		{"ext-proc", strings.ReplaceAll(rows, "query", "json"), "/?n=-1", 400},
		{"forward-auth", rows, "/?n=-1", 200},
		{"forward-auth", rows + ", onInvalidCost: Deny", "/?n=5;", 400},
	} {
		policy := policyFile(t, ofDomain, c.limit)
		explain := plugin.Explain{Files: policy, FrontEnd: c.front}
		explain.Request.Path = c.path
		if out, err := run(t, plugin.Options{}, explain); err != nil || strings.Contains(out, "refuses this request with 400") != (c.status == 400) {
			t.Errorf("%+v: explain has the error %v after\n%s", c, err, out)
		}
		const file = "{frontEnd: %s, policies: [%s], tests: [{name: t, steps: [{request: {path: %q}, expect: {status: %d}}]}]}"
		if out, err := run(t, plugin.Options{}, plugin.Test{Paths: inputFile(t, "a_test.yaml", fmt.Sprintf(file, c.front, policy, c.path, c.status))}); err != nil {
			t.Errorf("%+v: test has the error %v after\n%s", c, err, out)
		}
		log := inputFile(t, "access.log", `192.0.2.1 - - [01/Dec/2026:10:00:00 +0000] "GET `+c.path+` HTTP/1.1" 200 1`+"\n")
		replay := plugin.Replay{Files: []string{policy}, Logs: plugin.Logs{Paths: log}, FrontEnd: c.front, MaxDenied: new(0.0)}
		if out, err := run(t, plugin.Options{}, replay); (err != nil) != (c.status == 400) {
			t.Errorf("%+v: replay has the error %v after\n%s", c, err, out)
		}
	}
}

func TestExplainReadsTheBodyLikeAProxy(t *testing.T) {
	const logins = `key: ["request.json['name']", "request.headers['x-team']"], rate: {requests: 1, per: 1h}, mode: Shadow`
	for want, change := range map[string]func(*plugin.Explain){
		"(another reading of the request)":   func(c *plugin.Explain) { c.Request.Path = "/?name=al" },
		"would refuse this request with 415": func(c *plugin.Explain) { c.Request.Headers = map[string]string{"content-encoding": "gzip"} },
		"occurs twice":                       func(c *plugin.Explain) { c.Request.JSON = []byte(`{"name": 1, "name": 2}`) },
		"x-team has different values":        func(c *plugin.Explain) { c.Request.Conflicts = []string{"x-team"} },
	} {
		c := plugin.Explain{Files: policyFile(t, ofDomain, logins), FrontEnd: "ext-proc"}
		c.Request.JSON = []byte(`{"name": "alice"}`)
		change(&c)
		if out, err := run(t, plugin.Options{}, c); err != nil || !strings.Contains(out, want) || !strings.Contains(out, "1 of 1 limits") {
			t.Errorf("want %q, but the error is %v after\n%s", want, err, out)
		}
	}
}

func TestExplainKnowsThatAGetHasNoBody(t *testing.T) {
	const logins = `when: ["request.json['name'] != ''"], rate: {requests: 1, per: 1h}`
	for method, applies := range map[string]bool{"GET": false, "POST": true} {
		c := plugin.Explain{Files: policyFile(t, ofDomain, logins), FrontEnd: "ext-proc"}
		c.Request.Method = method
		if out, err := run(t, plugin.Options{}, c); err != nil || strings.Contains(out, "1 of 1 limits") != applies {
			t.Errorf("%s has the error %v after\n%s", method, err, out)
		}
	}
}

func TestExplainTestAndReplayRefuseAnotherSpelling(t *testing.T) {
	const perKey = `key: ["request.headers['x-api-key']"], rate: {requests: 9, per: 1h}`
	policy := policyFile(t, ofDomain, perKey)
	for value, status := range map[string]int{"alice": 200, "bob": 400} {
		explain := plugin.Explain{Files: policy}
		explain.Request.Headers = map[string]string{"X-Api-Key": "alice", "X_Api_Key": value}
		if out, err := run(t, plugin.Options{}, explain); err != nil || strings.Contains(out, "another spelling") != (status == 400) {
			t.Errorf("%s: explain has the error %v after\n%s", value, err, out)
		}
		const file = "{policies: [%s], tests: [{name: t, steps: [{request: {headers: {X-Api-Key: alice, X_Api_Key: %s}}, expect: {status: %d}}]}]}"
		if out, err := run(t, plugin.Options{}, plugin.Test{Paths: inputFile(t, "a_test.yaml", fmt.Sprintf(file, policy, value, status))}); err != nil {
			t.Errorf("%s: test has the error %v after\n%s", value, err, out)
		}
		const caddy = `{"ts":1796119200,"logger":"http.log.access","msg":"handled request","status":200,` +
			`"request":{"remote_ip":"192.0.2.1","method":"GET","uri":"/","headers":{"X-Api-Key":["alice"],"X_api_key":[%q]}}}` + "\n"
		replay := plugin.Replay{Files: []string{policy}, Logs: plugin.Logs{Paths: inputFile(t, "access.log", fmt.Sprintf(caddy, value))}, MaxDenied: new(0.0)}
		if out, err := run(t, plugin.Options{}, replay); (err != nil) != (status == 400) {
			t.Errorf("%s: replay has the error %v after\n%s", value, err, out)
		}
	}
}

func inputFile(t *testing.T, name, text string) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{path}
}
