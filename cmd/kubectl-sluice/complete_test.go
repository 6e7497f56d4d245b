package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/plugin"
)

// serveNames starts a server that acts as both an API server and an enforcer. The policies of the namespace blog are forbidden.
func serveNames(t *testing.T) (url string) {
	t.Helper()
	answers := map[string]string{
		"/shop/ratelimitpolicies": `{"items": [
			{"metadata": {"name": "web"}, "spec": {"limits": [{"name": "search"}, {"name": "logins"}]}},
			{"metadata": {"name": "reset"}, "spec": {"limits": [{"name": "mails"}]}}]}`,
		"/enforcerpools":         `{"items": [{"metadata": {"name": "default"}}]}`,
		"/enforcerpools/default": `{"metadata": {"name": "default"}, "spec": {"protection": "Open"}}`,
		"/endpointslices":        `{"items": [{"ports": [{"name": "admin", "port": 9090}], "endpoints": [{"targetRef": {"kind": "Pod", "name": "a"}}]}]}`,
		"/v1/state": `{"policies": [
			{"namespace": "blog", "name": "posts", "limits": [{"name": "daily"}, {"name": "$HOME"}]},
			{"namespace": "shop", "name": "cart", "limits": [{"name": "orders"}]}]}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for suffix, answer := range answers {
			if strings.HasSuffix(r.URL.Path, suffix) {
				fmt.Fprint(w, answer)
				return
			}
		}
		http.Error(w, `{"kind": "Status"}`, http.StatusForbidden)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestCompletions(t *testing.T) {
	defer func(usual time.Duration) { lookupTimeout = usual }(lookupTimeout)
	lookupTimeout = time.Hour
	url := serveNames(t)
	enterFolder(t, map[string]string{"kubeconfig": `{apiVersion: v1, kind: Config, current-context: c,
		clusters: [{name: c, cluster: {server: "` + url + `"}}], contexts: [{name: c, context: {cluster: c, namespace: shop}}]}`})
	t.Setenv("KUBECONFIG", "kubeconfig")

	// After :0 the shell offers files, and after :4 it does not.
	for _, c := range []struct{ line, want string }{
		{"ke", "keys :4"},
		{"help ke", "keys :4"},
		{"nonsense ", ":4"},
		{"top --inter", "--interval :4"},
		{"top -o ", "json :4"},
		{"top ", "reset web :4"},
		{"top web ", ":4"},
		{"try w", "web :4"},
		{"try --path ", ":4"},
		{"explain -f ", ":0"},
		{"explain -f a.yaml ", ":4"},
		{"replay ", ":0"},
		{"members ", ":4"},
		{"table ", "load :4"},
		{"table load customers ", ":0"},
		{"keys ", "reset web :4"},
		{"keys web ", "logins search :4"},
		{"keys web logins ", ":4"},
		{"keys reset ", "mails reset web :4"},
		{"keys reset web --key alice l", "logins :4"},
		{"keys reset reset ", "mails :4"},
		{"shares -n blog ", "posts :4"},
		{"-n blog sha", "shares :4"},
		{"--context=c -n blog ke", "keys :4"},
		{"-n blog shares ", "posts :4"},
		{"top --enforcer URL ", "cart posts :4"},
		{"top --enforcer URL -n shop ", "cart :4"},
		{"keys --enforcer URL posts ", "daily :4"},
		{"top --enforcer nonsense ", ":4"},
		{"top --kubeconfig missing ", ":4"},
	} {
		var out strings.Builder
		argv := strings.Split("bin/kubectl_complete-sluice "+strings.ReplaceAll(c.line, "URL", url), " ")
		code := run(t.Context(), arguments(argv), plugin.Options{Out: &out}, &out)
		if strings.Contains(out.String(), "`") {
			t.Errorf("%q: the shell gets a backquote: %s", c.line, &out)
		}
		var words []string
		for line := range strings.Lines(out.String()) {
			word, _, _ := strings.Cut(strings.TrimSpace(line), "\t")
			words = append(words, word)
		}
		if got := strings.Join(words, " "); code != 0 || got != c.want {
			t.Errorf("%q: exit code %d and %q, want 0 and %q", c.line, code, got, c.want)
		}
	}
}

func TestCompletionGivesUpOnALookupThatIgnoresItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		lookUpInTime(t.Context(), plugin.Options{}, func(context.Context, plugin.Options) (map[string][]string, error) {
			<-t.Context().Done()
			return nil, context.Canceled
		})
		if waited := time.Since(start); waited != lookupTimeout {
			t.Errorf("waited %v in virtual time, want %v", waited, lookupTimeout)
		}
	})
}

// The test binary runs itself as the plugin, because cobra writes to os.Stderr.
func TestCompletionPrintsNoErrors(t *testing.T) {
	const variable = "SLUICE_TEST_COMPLETE"
	if os.Getenv(variable) != "" {
		os.Args = []string{completionProgram + ".exe", "top", "--interval=nonsense", ""}
		main()
	}
	program := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$")
	program.Env = append(os.Environ(), variable+"=1")
	if out, err := program.CombinedOutput(); err != nil || string(out) != ":0\n" {
		t.Errorf("output %q and error %v, want only a directive", out, err)
	}
}
