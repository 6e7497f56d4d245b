// Package shipped compares a pool with one limiter, for each policy in config/samples and config/cookbook.
//
// For each limit and override, the test finds a request to which it applies. Ordinary clients then send that request to a
// single engine and to a pool of three at the same time. The answers may differ only within the bounds of docs/guarantees.md.
//
// bursts_test.go does the same for page loads and batch jobs, in pools of several sizes.
package shipped

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/source/files"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

var seeds = flag.Uint64("seeds", 1, "number of seeds for each file")

func TestAPoolAnswersLikeOneLimiter(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	for _, folder := range []string{"samples", "cookbook"} {
		for _, path := range policyFiles(t, folder) {
			t.Run(folder+"/"+filepath.Base(path), func(t *testing.T) { compareFile(t, path) })
		}
	}
}

func policyFiles(t *testing.T, folder string) []string {
	paths, _ := filepath.Glob(filepath.Join(root, "config", folder, "*.y*ml"))
	if len(paths) == 0 {
		t.Fatalf("config/%s has no policies", folder)
	}
	return slices.DeleteFunc(paths, func(path string) bool { return filepath.Base(path) == "kustomization.yaml" })
}

func compareFile(t *testing.T, path string) {
	snapshot, err := files.Load(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	subjects := subjectsOf(t, snapshot)
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			st := newStage(t, seed, snapshot)
			for _, s := range subjects {
				for _, c := range clients {
					c.play(st.newComparison(s, c.name))
				}
			}
		})
	}
}
