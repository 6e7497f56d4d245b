package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/semver"
	"sigs.k8s.io/yaml"
)

// bundle writes all files of a release. The checksums come last, so a folder without them is
// incomplete.
func (o *options) bundle(ctx context.Context) error {
	if semver.Canonical(o.version) != o.version { // Helm and krew require this form
		return fmt.Errorf("VERSION=%q is not a semantic version: write make release VERSION=v1.2.3", o.version)
	}
	dir := filepath.Join(o.out, "release", o.version)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if _, err := o.writeManifest(dir); err != nil {
		return err
	}
	if err := o.writeChart(dir); err != nil {
		return err
	}
	if _, err := o.writeImages(ctx, dir, "./cmd/manager", "./cmd/enforcer", "./cmd/envoy-module"); err != nil {
		return err
	}
	for _, p := range o.imagePlatforms() {
		library, err := os.ReadFile(modulePath(p)) // built for its image
		if err != nil {
			return err
		}
		if _, _, err := o.writeDownload(dir, "envoy-module", p, entry{name: "libsluice.so", mode: 0o755, content: library}); err != nil {
			return err
		}
	}
	if err := o.writePlugin(ctx, dir); err != nil {
		return err
	}
	if err := writeChecksums(dir); err != nil {
		return err
	}
	o.say("the release is in %s", dir)
	return nil
}

// writeDownload writes an archive with a file and the license, and returns its name and checksum.
func (o *options) writeDownload(dir, product string, p platform, file entry) (name, sum string, err error) {
	license, err := os.ReadFile("LICENSE")
	if err != nil {
		return "", "", err
	}
	archive, err := tarGzipOf([]entry{file, {name: "LICENSE", mode: 0o644, content: license}})
	if err != nil {
		return "", "", err
	}
	name = fmt.Sprintf("%s_%s_%s_%s.tar.gz", product, o.version, p.os, p.arch)
	return name, checksum(archive), os.WriteFile(filepath.Join(dir, name), archive, 0o644)
}

// writePlugin writes the archives of kubectl-sluice, and their krew manifest. Krew requires that
// the manifest has the name of the plugin.
func (o *options) writePlugin(ctx context.Context, dir string) error {
	type fields = map[string]any
	var downloads []fields
	for _, p := range o.pluginPlatforms {
		binary, err := o.compile(ctx, "./cmd/kubectl-sluice", p)
		if err != nil {
			return err
		}
		program := entry{name: "kubectl-sluice", mode: 0o755, content: binary}
		if p.os == "windows" {
			program.name += ".exe"
		}
		name, sum, err := o.writeDownload(dir, "kubectl-sluice", p, program)
		if err != nil {
			return err
		}
		downloads = append(downloads, fields{
			"selector": fields{"matchLabels": fields{"os": p.os, "arch": p.arch}},
			"uri":      o.downloads + "/" + o.version + "/" + name, "sha256": sum, "bin": program.name,
		})
	}
	manifest, err := yaml.Marshal(fields{
		"apiVersion": "krew.googlecontainertools.github.com/v1alpha2", "kind": "Plugin",
		"metadata": fields{"name": "sluice"},
		"spec": fields{
			"version": o.version, "homepage": o.homepage(), "platforms": downloads,
			"shortDescription": "Inspect and test Sluice rate limits",
			"description":      "Shows which limits apply to a request and what a client has left, checks policies, and imports the limits of other products.",
		},
	})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "sluice.yaml"), manifest, 0o644)
}

// writeChecksums lists the files of a folder in the format of sha256sum.
func writeChecksums(dir string) error {
	files, err := readTree(dir, "")
	if err != nil {
		return err
	}
	var list strings.Builder
	for _, f := range files {
		fmt.Fprintf(&list, "%s  %s\n", checksum(f.content), f.name)
	}
	return os.WriteFile(filepath.Join(dir, "checksums.txt"), []byte(list.String()), 0o644)
}

func checksum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }
