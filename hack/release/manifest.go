package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

// writeManifest writes config/default with the images of this build to DIR/install.yaml, and
// returns that path.
func (o *options) writeManifest(dir string) (string, error) {
	settings := krusty.MakeDefaultOptions()
	settings.Reorder = krusty.ReorderOptionLegacy // as kubectl does: the namespace and the CRDs come first
	objects, err := krusty.MakeKustomizer(settings).Run(filesys.MakeFsOnDisk(), "config/default")
	if err != nil {
		return "", fmt.Errorf("config/default: %w", err)
	}
	rendered, err := objects.AsYaml()
	if err != nil {
		return "", err
	}
	text := string(rendered)
	for _, program := range []string{"manager", "enforcer"} {
		placeholder := defaultRegistry + "/" + program + ":latest"
		if !strings.Contains(text, placeholder) {
			return "", fmt.Errorf("config/default does not name %s: undo your change of its images, and set REGISTRY and VERSION instead", placeholder)
		}
		text = strings.ReplaceAll(text, placeholder, o.image(program))
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	file := filepath.Join(dir, "install.yaml")
	o.say("writing %s", file)
	return file, os.WriteFile(file, []byte(text), 0o644)
}

// writeChart packages the Helm chart, with the images of this build as its defaults.
func (o *options) writeChart(dir string) error {
	files, err := readTree("charts/sluice", "sluice")
	if err != nil {
		return err
	}
	version := strings.TrimPrefix(o.version, "v")
	for i := range files {
		// Editing the text keeps the comments, which `helm show values` prints.
		replace := func(pattern, with string) {
			files[i].content = regexp.MustCompile(pattern).ReplaceAllLiteral(files[i].content, []byte(with))
		}
		if files[i].name == "sluice/Chart.yaml" {
			replace(`(?m)^version: .*`, "version: "+version)
			replace(`(?m)^appVersion: .*`, "appVersion: "+o.version)
		}
		replace(regexp.QuoteMeta(defaultRegistry+"/"), o.registry+"/")
		replace(regexp.QuoteMeta(github+defaultRepository), o.homepage())
	}
	archive, err := tarGzipOf(files)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "sluice-"+version+".tgz"), archive, 0o644)
}
