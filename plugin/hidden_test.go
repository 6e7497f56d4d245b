package plugin_test

import (
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/plugin"
)

// These tests are about limits that look healthy, but do not get the requests that they mean.

// getAsProxy returns the body of an answer.
func getAsProxy(t *testing.T, url, path string) string {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+url, http.NoBody)
	req.Header = http.Header{"X-Forwarded-For": {"203.0.113.9"}, "X-Forwarded-Uri": {path}}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

func TestALimitThatHasNeverMatched(t *testing.T) {
	for name, c := range map[string]struct {
		fields string
		paths  []string
		want   bool
	}{
		"without traffic":       {},
		"with other traffic":    {paths: []string{"/"}, want: true},
		"after one match":       {paths: []string{"/", "/rare"}},
		"after one that's free": {fields: `cost: "0"`, paths: []string{"/", "/rare"}},
	} {
		enforcertest.InMemory(t, func(t *testing.T) {
			file := enforcertest.PolicyFile(t, oneADay("web", []string{"source.address"}, `when: ["request.path == '/rare'"], `+c.fields))
			e := enforcertest.Start(t, enforcer.Options{Policies: file})
			for _, path := range c.paths {
				getAsProxy(t, e.Addresses().HTTP+"/v1/auth/shop.web?hops=1", path)
			}
			top, err := run(t, asking(e), plugin.Top{All: true, Once: true, Interval: plugin.MinInterval})
			figures := getAsProxy(t, e.Addresses().Admin+"/v1/figures", "")
			if err != nil || strings.Contains(top, "never matched") != c.want || strings.Contains(figures, "neverMatched") != c.want {
				t.Errorf("%s: %v\n%s\n%s", name, err, top, figures)
			}
		})
	}
}

func TestTheStateSaysWhatForwardAuthHides(t *testing.T) {
	for _, c := range []struct{ key, trusted, want string }{
		{"request.path", "0.0.0.0/0", ""},
		{"request.path", "192.0.2.0/24", "is not trusted"},
		{"source.address", "192.0.2.0/24", "is not trusted"},
		{"request.headers['upgrade']", "0.0.0.0/0", "cannot see them"},
	} {
		enforcertest.InMemory(t, func(t *testing.T) {
			file := enforcertest.PolicyFile(t, oneADay("web", []string{c.key}, ""))
			e := enforcertest.Start(t, enforcer.Options{Policies: file, TrustedProxies: []netip.Prefix{netip.MustParsePrefix(c.trusted)}})
			getAsProxy(t, e.Addresses().HTTP+"/v1/auth/shop.web?hops=1", "/")
			_, problems, found := strings.Cut(getAsProxy(t, e.Addresses().Admin+"/v1/state", ""), `"unsupplied"`)
			if found != (c.want != "") || !strings.Contains(problems, c.want) || strings.Contains(problems, "have the proxy send") {
				t.Errorf("%+v: the state has %s", c, problems)
			}
		})
	}
}

func TestExplainAndTestWarnOfHiddenHeaders(t *testing.T) {
	policies := enforcertest.PolicyFile(t, oneADay("web", []string{"request.headers['x-forwarded-for']"}, ""))
	for frontEnd, hides := range map[string]bool{"forward-auth": true, "ext-proc": false} {
		file := filepath.Join(t.TempDir(), "web_test.yaml")
		text := "policies: [" + policies + "]\nfrontEnd: " + frontEnd + "\ntests: [{name: first, steps: [{request: {path: /}, expect: {status: 200}}]}]\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		mustPrint(t, plugin.Options{}, plugin.Test{Paths: []string{file}}, "PASS")
		for _, c := range []plugin.Command{plugin.Test{Paths: []string{file}, Strict: true}, plugin.Explain{Files: policies, FrontEnd: frontEnd, Strict: true}} {
			if out, err := run(t, plugin.Options{}, c); (err != nil) != hides || strings.Contains(out, "cannot see them") != hides {
				t.Errorf("%s: the error of %T is %v after\n%s", frontEnd, c, err, out)
			}
		}
	}
}
