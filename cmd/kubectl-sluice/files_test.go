package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func policyNamed(name string) string {
	return "---\n{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: " + name +
		"}, spec: {limits: [{name: quota, key: [source.address], rate: {requests: 1, per: 1h}}]}}\n"
}

func brokenPolicy(name string) string {
	return strings.Replace(policyNamed(name), "source.address", "source.nonsense", 1)
}

func poolWith(spec string) string {
	return "---\n{apiVersion: sluice.dev/v1alpha1, kind: EnforcerPool, metadata: {name: default}, spec: {" + spec + "}}\n"
}

const otherKinds = "---\n# Source: empty.yaml\n---\n---\n{apiVersion: v1, kind: Service, metadata: {name: web}}\n"

// enterFolder makes a new folder with some files the current one.
func enterFolder(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// invocation is a command line with its input, its exit code, and a part of its output.
type invocation struct {
	args, stdin string
	code        int
	want        string
}

func (c invocation) check(t *testing.T) {
	t.Helper()
	var out strings.Builder
	o := plugin.Options{In: strings.NewReader(c.stdin), Out: &out, Err: &out}
	if code := run(t.Context(), strings.Fields(c.args), o, &out); code != c.code || !strings.Contains(out.String(), c.want) {
		t.Errorf("%s: exit code %d and %q, want %d and %q", c.args, code, out.String(), c.code, c.want)
	}
}

func TestCommandsReadSubfoldersAndStandardInput(t *testing.T) {
	list := "---\n{apiVersion: v1, kind: List, items: [" + strings.TrimPrefix(policyNamed("a"), "---\n") + "]}\n"
	rendered := otherKinds + list + poolWith("defaults: {mode: Shadow}")
	enterFolder(t, map[string]string{
		"bad/a.yaml":              policyNamed("a") + policyNamed("b"),
		"bad/team/load_test.yaml": brokenPolicy("c"),
		"good/a.yaml":             policyNamed("a"),
		"good/team/deep/b.yaml":   policyNamed("b"),
		"good/tests/a_test.yaml":  "policies: [..]\ntests:\n- {name: one, steps: [{request: {domain: default.a}, expect: {status: 200}}, {expect: {status: 429}}]}\n",
		"rendered.yaml":           rendered,
		"access.log":              `192.0.2.1 - - [14/Mar/2026:10:00:00 +0000] "GET / HTTP/1.1" 200 5 "-" "curl"` + "\n",
	})
	if err := os.Symlink("..", "good/team/cycle"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []invocation{
		{"explain --strict -f bad", "", 0, "Skipped the subfolder bad/team: add -R to read it.\nChecked only"},
		{"explain --strict -R -f bad", "", 1, "load_test.yaml"},
		{"explain --strict -R -f good", "", 0, "Checked all policies"},
		{"explain -f good/team", "", 1, "good/team/deep: add -R"},
		{"explain -f -", rendered, 0, "in mode Shadow"},
		{"explain -f rendered.yaml", "", 0, "add -R to apply them.\ndefault/a/quota applies\n"},
		{"explain a -n shop -f -", rendered, 0, "shop.a"},
		{"explain -n shop -f -", policyNamed("a, namespace: own"), 0, "own.a"},
		{"explain -f -", "", 1, "standard input has no Kubernetes objects"},
		{"explain -f -", otherKinds, 1, "there is no RateLimitPolicy"},
		{"explain -f -", brokenPolicy("a"), 1, "standard input, document 1"},
		{"explain -f -", rendered + poolWith(""), 1, "defined twice"},
		{"replay -f - access.log", rendered, 0, "Read 1 request"},
		{"replay -f good access.log", "", 0, "good/team: add -R"},
		{"replay -R -f bad access.log", "", 1, "load_test.yaml"},
		{"replay -f good -f - access.log", "# nothing\n", 1, "no Kubernetes objects"},
		{"replay -f - -f - access.log", rendered, 1, "only once"},
		{"replay -f - -", rendered, 2, "cannot both come from standard input"},
		{"replay -f -", rendered, 2, "cannot both come from standard input"},
		{"test good", "", 0, "good/team: add -R to read it.\nPASS"},
		{"test -R good", "", 0, "PASS"},
		{"test -f - good", list, 0, "PASS"},
		{"test -f - good", rendered, 1, "FAIL"},
		{"test -f - good", list + brokenPolicy("untested"), 1, "default/untested"},
		{"test -f - good", "", 1, "no Kubernetes objects"},
	} {
		c.check(t)
	}
}
