package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readConfig(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(config, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Two enforcers that get a request at once can both charge it.
func TestNoFileOrHookHedges(t *testing.T) {
	hedges := regexp.MustCompile(`hedge[-_](on[-_]per[-_]try|policy)`)
	for _, folder := range []string{"config", "internal/format/hook", "internal/format/proxyconfig"} {
		files := os.DirFS(filepath.Join(root, folder))
		must(t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			text, err := fs.ReadFile(files, name)
			if found := hedges.Find(text); found != nil {
				t.Errorf("%s/%s has %s", folder, name, found)
			}
			return err
		}))
	}
}

// Without the timeout of a try, the calls to a frozen enforcer would pass unchecked. Envoy also uses max_interval as that
// timeout, which is a bug. With a long one, the files behave the same with and without that bug.
func TestEachFilterLeavesTimeForASecondTry(t *testing.T) {
	for _, file := range []string{"envoy.yaml", "envoy-ext-authz.yaml", "envoy-gateway.yaml", "istio.yaml"} {
		text := readConfig(t, file)
		filters := strings.Count(text, "retry_policy:")
		for _, setting := range []string{`x-envoy-upstream-rq-per-try-timeout-ms, value: "5000"`, "max_interval: 10s"} {
			if n := strings.Count(text, setting); n != filters {
				t.Errorf("%s has %d filters, but only %d with %s", file, filters, n, setting)
			}
		}
	}
}
