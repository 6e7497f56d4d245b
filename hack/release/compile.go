package main

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// compile builds a static program for a platform. The program contains no paths of this
// machine.
func (o *options) compile(ctx context.Context, pkg string, p platform) (binary []byte, err error) {
	err = inTempDir(func(dir string) error {
		file := filepath.Join(dir, "program")
		cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", o.ldflags(), "-o", file, pkg)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+p.os, "GOARCH="+p.arch)
		binary, err = o.build(fmt.Sprintf("%s for %s", filepath.Base(pkg), p), cmd, file)
		return err
	})
	return binary, err
}

// compileModule builds the library that Envoy loads.
func (o *options) compileModule(ctx context.Context, p platform) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "hack/module.sh", p.arch)
	cmd.Env = append(os.Environ(), "LDFLAGS="+o.ldflags())
	return o.build("libsluice.so for "+p.String(), cmd, modulePath(p))
}

// modulePath returns where hack/module.sh writes the library.
func modulePath(p platform) string { return "bin/module/" + p.arch + "/libsluice.so" }

func (o *options) ldflags() string {
	const versionPackage = "github.com/sluice-dev/sluice/internal/process/version."
	return "-s -w -X " + versionPackage + "release=" + o.version + " -X " + versionPackage + "commit=" + o.revision
}

// build runs a compiler, and returns the file that it writes. The first build for a platform
// takes minutes, so build prints progress.
func (o *options) build(what string, cmd *exec.Cmd, file string) ([]byte, error) {
	o.say("compiling %s", what)
	done := make(chan error, 1)
	go func() {
		_, err := output(cmd)
		done <- err
	}()
	for {
		select {
		case err := <-done:
			if err != nil {
				return nil, err
			}
			return os.ReadFile(file)
		case <-time.After(30 * time.Second):
			o.say("still compiling %s", what)
		}
	}
}

// component is one module of a program, in the format of CycloneDX.
type component struct {
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version"`
	URL     string `json:"purl"`
}

// billOfMaterials returns the modules in a program as CycloneDX 1.6. It reads them from the
// build information in the binary. Without a serial number and a time, the same program gives
// the same list.
func billOfMaterials(program []byte, version string) ([]byte, error) {
	info, err := buildinfo.Read(bytes.NewReader(program))
	if err != nil {
		return nil, fmt.Errorf("read the build information of the program: %w", err)
	}
	module := func(kind, path, version string) component {
		return component{kind, path, version, "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")}
	}
	parts := []component{module("library", "std", strings.TrimPrefix(info.GoVersion, "go"))}
	for _, m := range info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		parts = append(parts, module("library", m.Path, m.Version))
	}
	return json.MarshalIndent(map[string]any{
		"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
		"metadata":   map[string]any{"component": module("application", info.Path, version)},
		"components": parts,
	}, "", "  ")
}
