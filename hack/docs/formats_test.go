package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestTheCurrentFormatsAreThoseOfTheCode(t *testing.T) {
	migrations, err := os.ReadDir(root + "/internal/postgres/migrations")
	if err != nil {
		t.Fatal(err)
	}
	last := regexp.MustCompile(`(?m)^\| (\d+\.\d+) \|`).FindStringSubmatch(read(t, "docs/releasing.md"))[1]
	revision := regexp.MustCompile(`\trevision = (\d+)`).FindStringSubmatch(read(t, "enforcer/internal/cluster/membership/revision.go"))[1]
	page := read(t, "docs/formats.md")
	for _, want := range []string{
		fmt.Sprintf("| messages between nodes | revision %s | %s can share a pool", revision, last),
		fmt.Sprintf("| the policy document | version %d |", policy.NewestVersion),
		fmt.Sprintf("| the PostgreSQL schema | version %d |", len(migrations)),
	} {
		if !strings.Contains(page, want) {
			t.Errorf("docs/formats.md lacks %q", want)
		}
	}
}
