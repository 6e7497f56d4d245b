package main

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

// Scripts rely on the exit codes and streams, and cobra's defaults differ for many of these lines.
func TestCommandLinesKeepTheirExitCodesAndStreams(t *testing.T) {
	enterFolder(t, map[string]string{"p.yaml": policyNamed("help") + policyNamed("test")})
	const overview = "\nWrite and check policies:\n  explain    show"
	const helpOfTop = "kubectl sluice top [POLICY]"
	for _, c := range []struct {
		line string
		code int
		want string // in stdout for code 0, and otherwise in stderr; the other stream is empty
	}{
		{"", 0, overview},
		{"-h", 0, overview},
		{"--help top --nonsense", 0, overview},
		{"help", 0, overview},
		{"help nonsense", 0, overview},
		{"help --nonsense", 0, overview},
		{"help help", 0, overview},
		{"help version", 0, overview},
		{"help top", 0, helpOfTop},
		{"help keys reset", 0, "keys reset POLICY"},
		{"top -h", 0, helpOfTop},
		{"top -help", 0, helpOfTop},
		{"top --help=false", 0, helpOfTop},
		{"top a b --help --nonsense", 0, helpOfTop},
		{"top --nonsense --help", 2, "unknown flag"},
		{"top -once=x -interval 1s", 2, "unknown shorthand flag"},
		{"top --version", 2, "unknown flag"},
		{"--version top", 0, "kubectl-sluice "},
		{"version --client -o json", 0, "kubectl-sluice "},
		{"version --help", 0, "kubectl-sluice "},
		{"-v", 2, "must come first"},
		{"-", 2, "must come first"},
		{"-- top", 2, "must come first"},
		{"-n shop --strict explain", 2, "only -n, --namespace, --context, --kubeconfig may precede it"},
		{"-n", 2, "is missing"},
		{"-n top", 2, "is missing"},
		{"-n shop --context", 2, "is missing"},
		{"-n shop exlpain", 2, "Did you mean explain?"},
		{"-n shop --help", 0, overview},
		{"-n shop help top", 0, helpOfTop},
		{"--context prod version", 0, "kubectl-sluice "},
		{"--context prod test --help", 0, "kubectl sluice test"},
		{"-n shop explain -f -", 0, "shop.piped"},
		{"validate p.yaml", 2, "explain -f FILE --strict"},
		{"-n shop lint", 2, "explain -f FILE --strict"},
		{"--strict explain test", 2, "must come first"},
		{"completion bash", 2, "unknown command"},
		{"reset web", 2, "Did you mean keys reset?"},
		{"exlpain --help", 2, "Did you mean explain?"},
		{"key web logins", 2, "Did you mean keys"},
		{"TOP", 2, "Did you mean top"},
		{"explain help -f p.yaml", 0, "default.help"},
		{"explain --strict test -Rfp.yaml -nshop", 0, "shop.test"},
		{"explain --filename=p.yaml -- test", 0, "default.test"},
		{"explain -n explain -f -", 0, "explain.piped"},
		{"explain -f - --host --help", 0, "default.piped"},
		{"explain -f - -o yaml", 1, "write json"},
		{"test -- --help", 1, "--help"},
		{"test __complete", 1, "__complete"},
		{"backup -", 2, "name the file"},
		{"keys reset", 2, "name a policy"},
		{"table", 2, "write table load"},
		{"why --key alice -", 4, "none with denials"},
	} {
		var stdout, stderr strings.Builder
		o := plugin.Options{In: strings.NewReader(policyNamed("piped")), Out: &stdout, Err: &stderr}
		code := run(t.Context(), strings.Fields(c.line), o, &stderr)
		used := stdout.String()
		unused := stderr.String()
		if c.code != 0 {
			used, unused = unused, used
		}
		if code != c.code || !strings.Contains(used, c.want) || unused != "" {
			t.Errorf("%q: exit code %d, stdout %q, stderr %q; want %d and %q", c.line, code, &stdout, &stderr, c.code, c.want)
		}
	}
}

func TestTheHelpGroupsCommandsByTask(t *testing.T) {
	var help strings.Builder
	run(t.Context(), nil, plugin.Options{Out: &help}, &help)
	for title, want := range map[string]string{
		"Write and check policies":       "explain test diff suggest replay",
		"Monitor and troubleshoot":       "top why try requests shares members console",
		"Manage usage and customer data": "keys table stored backup restore",
		"Set up and migrate":             "config import compare blockers",
		"Other commands":                 "version",
	} {
		_, section, _ := strings.Cut(help.String(), "\n\n"+title+":\n")
		section, _, _ = strings.Cut(section, "\n\n")
		var names []string
		for line := range strings.Lines(section) {
			names = append(names, strings.Fields(line)[0])
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%q lists %q, want %q", title, got, want)
		}
	}
}
