package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// native is the platform whose standard library is already compiled.
const native = "linux/" + runtime.GOARCH

// inRepository changes to a repository with the real manifests and chart, but with empty programs,
// which compile quickly.
func inRepository(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	for _, folder := range []string{"config", "charts"} {
		check(t, os.CopyFS(filepath.Join(dir, folder), os.DirFS("../../"+folder)))
	}
	t.Chdir(dir)
	t.Setenv("GOFLAGS", "-buildvcs=false") // with the gate's cache of links, a second build would only copy the first
	t.Setenv("DOCKER_CONFIG", dir)
	write(t, "config.json", "{}")
	write(t, "go.mod", "module example.com/empty\n")
	write(t, "LICENSE", "the license")
	write(t, "hack/module.sh", "#!/bin/sh\nCGO_ENABLED=0 GOOS=linux GOARCH=$1 go build -trimpath -o bin/module/$1/libsluice.so ./cmd/library\n")
	for _, program := range []string{"manager", "enforcer", "envoy-module", "kubectl-sluice", "library"} {
		write(t, "cmd/"+program+"/main.go", "package main\nfunc main() {}\n")
	}
}

// release runs a command line, for the version v1.2.3 unless the line has another.
func release(t *testing.T, line string) error {
	return run(t.Context(), strings.Fields("--version v1.2.3 "+line), io.Discard)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, file, text string) {
	t.Helper()
	check(t, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o755)))
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	check(t, err)
	return string(text)
}

func wantInFile(t *testing.T, file string, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if got := read(t, file); !strings.Contains(got, want) {
			t.Errorf("%s lacks %q; it begins with:\n%.1000s", file, want, got)
		}
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %q", err, want)
	}
}

func TestWrongCommandLines(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("PATH", "")
	for line, want := range map[string]string{
		"":                                        "use images, push",
		"images":                                  "needs at least one argument",
		"manifest v1":                             `unexpected argument "v1"`,
		"images x --platforms windows/amd64":      "write linux/amd64",
		"images x --platforms linux/arm/v7":       "write linux/amd64",
		"images x --platforms amd64":              "write linux/amd64",
		"images x --unknown":                      "unknown flag: --unknown",
		"manifest --version=":                     "such as VERSION=v1.2.3",
		"manifest --version latest":               "such as VERSION=v1.2.3",
		"manifest --version v1.2.3+build":         "such as VERSION=v1.2.3",
		"manifest --registry https://example.com": "write a host and a path",
		"manifest --registry example.com/Team":    "in lower case",
		"manifest --registry jane":                "docker.io/USER",
		"bundle --version 1.2.3":                  "not a semantic version",
		"bundle --version v1.2":                   "not a semantic version",
		"deploy":                                  "choose one place",
		"deploy --kind a --registry localhost:1":  "choose one place",
		"deploy --kind a":                         "kind is not in PATH",
		"deploy --registry localhost:1":           "kubectl is not in PATH",
	} {
		t.Run(line, func(t *testing.T) { wantError(t, release(t, line), want) })
	}
}
