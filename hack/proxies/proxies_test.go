package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const (
	root   = "../.."
	config = root + "/config/proxies"
)

// TestEveryReplacementIsInTheFiles finds names that the program replaces, but no file
// contains. The proxy would then ask a wrong address.
func TestEveryReplacementIsInTheFiles(t *testing.T) {
	at := site{V4: "127.0.0.1:1", H2: "127.0.0.1:2", Inner: "127.0.0.1:3", App: "127.0.0.1:4", Enforcers: program.Pool{{}, {}, {}}}
	for _, p := range proxies {
		var all strings.Builder
		for _, file := range p.files {
			text, err := os.ReadFile(filepath.Join(config, file))
			if err != nil {
				t.Fatal(err)
			}
			all.Write(text)
		}
		pairs := p.place(at)
		if len(pairs)%2 != 0 {
			t.Errorf("%s: %d texts are no pairs", p.name, len(pairs))
		}
		replaced := false
		for i := 0; i < len(pairs); i += 2 {
			replaced = replaced || strings.Contains(all.String(), pairs[i])
			if p.program != "envoy" && !strings.Contains(all.String(), pairs[i]) {
				t.Errorf("%s: no file has %q", p.name, pairs[i])
			}
		}
		if !replaced {
			t.Errorf("%s: nothing is replaced", p.name)
		}
		if !strings.Contains(all.String(), p.closed[0]) {
			t.Errorf("%s: no file has the line for failing closed: %q", p.name, p.closed[0])
		}
	}
}

// TestThePageLinksEveryFile finds configurations that no page mentions.
func TestThePageLinksEveryFile(t *testing.T) {
	pages, _ := filepath.Glob("../../docs/proxies/*.md") // without any, no file has a link
	var all []byte
	for _, page := range append(pages, "../../docs/proxies.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	files, err := filepath.Glob(filepath.Join(config, "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files in %s: %v", len(files), config, err)
	}
	for _, file := range files {
		if link := "../config/proxies/" + filepath.Base(file) + ")"; !strings.Contains(string(all), link) {
			t.Errorf("no page in docs/proxies links %s", filepath.Base(file))
		}
	}
}

// TestTheDiffsOfThePageApply also covers the proxies that make proxies does not run.
func TestTheDiffsOfThePageApply(t *testing.T) {
	all, err := readDiffs(config)
	if err != nil || len(all) == 0 {
		t.Fatalf("%d diffs: %v", len(all), err)
	}
	for file := range all {
		text, _ := os.ReadFile(filepath.Join(config, file)) // a diff may create its file
		if _, err := all.apply(file, string(text)); err != nil {
			t.Error(err)
		}
	}
}

// TestEachWaitingProxyDeclaresAWait also finds a file whose comments no longer lead to a wait.
func TestEachWaitingProxyDeclaresAWait(t *testing.T) {
	for _, p := range proxies {
		p.waiting = true
		var edited string
		for _, file := range p.files {
			text, err := p.source(config, file, false)
			if err != nil {
				t.Error(err)
			}
			edited += text
		}
		declares := regexp.MustCompile(`(?m)^[^#\n]*(&wait=|sluice-max-wait, value: )5s`).MatchString(edited)
		if p.waits && p.name != "Envoy-module" && !declares {
			t.Errorf("%s declares no wait after its edit", p.name)
		}
	}
}

// With snippet annotations, every author of an Ingress can configure the nginx that all of them share.
func TestNoFileNeedsSnippetAnnotations(t *testing.T) {
	files, err := os.ReadDir(config)
	must(t, err)
	snippets := regexp.MustCompile(`allow-snippet-annotations|annotations-risk-level|nginx\.ingress\.kubernetes\.io/\w+-snippet`)
	for _, f := range files {
		if found := snippets.FindString(readConfig(t, f.Name())); found != "" {
			t.Errorf("%s has %s: use a snippet of the controller's ConfigMap instead", f.Name(), found)
		}
	}
}

// With abortonclose, a client that closes its sending side interrupts the script. Without this rule, about one such request in
// a hundred reaches the application unchecked. That race is too rare for a check with the real HAProxy.
func TestHAProxyDeniesARequestWhoseScriptWasInterrupted(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(config, "haproxy.cfg"))
	if err != nil {
		t.Fatal(err)
	}
	rule := regexp.MustCompile(`lua\.sluice shop\n( *#.*\n)* *http-request deny .*unless \{ var\(txn\.sluice\) -m found \}`)
	if !rule.Match(text) {
		t.Error("no rule after lua.sluice denies a request without its result")
	}
}
