package main

import (
	"regexp"
	"testing"
)

// pip keeps an installed package whose version has not changed, even with --upgrade.
func TestThePackagesHaveTheVersionOfTheChart(t *testing.T) {
	want := versionsIn(t, "charts/sluice/Chart.yaml", `(?m)^version: (\S+)`)[0]
	for file, pattern := range map[string]string{
		"packages/python/pyproject.toml":   `(?m)^version = "(.+)"`,
		"packages/typescript/package.json": `"version": "(.+)"`,
		"packages/typescript/README.md":    `sluice-dev-client-(\S+)\.tgz`,
	} {
		for _, got := range versionsIn(t, file, pattern) {
			if got != want {
				t.Errorf("%s has the version %s: write %s, as in charts/sluice/Chart.yaml", file, got, want)
			}
		}
	}
}

// versionsIn returns the first group of each match of a pattern in a file. There is at least one.
func versionsIn(t *testing.T, file, pattern string) (versions []string) {
	t.Helper()
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(read(t, file), -1) {
		versions = append(versions, match[1])
	}
	if len(versions) == 0 {
		t.Fatalf("%s has no version that matches %s", file, pattern)
	}
	return versions
}
