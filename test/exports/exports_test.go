// Package exports checks that Go programs that use Sluice's packages still compile, and that no name is exported by accident.
//
// Other modules can import every package that is not below an internal folder. The test
// compares what these packages export with testdata/RELEASE.export.gz for each release. To add a
// release, list it in releases, and run this at the top of the repository:
//
//	go build -o bin/apidiff golang.org/x/exp/cmd/apidiff
//	git worktree add --detach bin/released RELEASE
//	(cd bin/released && ../apidiff -m -w ../api.export github.com/sluice-dev/sluice)
//	gzip -9nc bin/api.export >test/exports/testdata/RELEASE.export.gz
//	git worktree remove bin/released
package exports

import (
	"bufio"
	"compress/gzip"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const module = "github.com/sluice-dev/sluice"

// releases lists each release with all incompatible changes since then, as the test prints them, and
// their reasons. CHANGELOG.md lists the same changes for users.
var releases = map[string]map[string]string{
	"c2c3f4bc": {
		"enforcer/decide.Params.Estimated: removed": "all small sliding windows keep their times, so it has nothing to switch off",
		"enforcer/expression.Address: removed":      "it was a second parser of addresses, which knew fewer spellings",
	},
}

func TestGoProgramsStillCompile(t *testing.T) {
	suite.Only(t, suite.Integration)
	suite.WithoutRace(t, "it only compares types, and would compile all dependencies again with cgo")
	current := currentAPI(t)
	t.Run("additions", func(t *testing.T) {
		last, err := program.LastRelease("../..")
		if err != nil {
			t.Fatal(err)
		}
		for _, problem := range judgeAdditions(releasedAPI(t, last), current, additions) {
			t.Error(problem)
		}
	})
	for release, accepted := range releases {
		t.Run(release, func(t *testing.T) {
			changes := incompatibleChanges(releasedAPI(t, release), current)
			for _, change := range changes {
				if _, ok := accepted[change]; !ok {
					t.Errorf("%s\n\tThis breaks Go programs that use the name. Restore it, as a Deprecated alias if it has a better name now.", change)
				}
			}
			for change := range accepted {
				if !slices.Contains(changes, change) {
					t.Errorf("releases lists a change that does not exist: delete the line %q", change)
				}
			}
		})
	}
}

// incompatibleChanges returns a message for each change that can break a program.
func incompatibleChanges(released, current *apidiff.Module) []string {
	moved := movedTypes(released, current)
	changes := moved.memberChanges()
	for _, change := range apidiff.ModuleChanges(released, current).Changes {
		if !change.Compatible && !moved.explains(change.Message) {
			changes = append(changes, change.Message)
		}
	}
	for i, change := range changes {
		changes[i] = strings.NewReplacer(module+"/", "", "./", "").Replace(change)
	}
	slices.Sort(changes)
	return changes
}

// releasedAPI reads the API of a release, in the format of apidiff -m -w: the module's path in one
// line, then a bundle of export data.
func releasedAPI(t *testing.T, release string) *apidiff.Module {
	t.Helper()
	file, err := os.Open("testdata/" + release + ".export.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	r := bufio.NewReader(unzipped)
	if _, err := r.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	all, err := gcexportdata.ReadBundle(r, token.NewFileSet(), map[string]*types.Package{})
	if err != nil {
		t.Fatal(err)
	}
	return public(all)
}

// currentAPI compiles the packages of this module, or takes them from the build cache.
func currentAPI(t *testing.T) *apidiff.Module {
	t.Helper()
	loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedFiles | packages.NeedTypes}, module+"/...")
	if err != nil {
		t.Fatal(err)
	}
	var all []*types.Package
	for _, p := range loaded {
		for _, err := range p.Errors {
			t.Fatal(err)
		}
		// The test cache does not see what go list reads. This makes the result depend on the folder.
		if _, err := os.ReadDir(p.Dir); err != nil {
			t.Fatal(err)
		}
		all = append(all, p.Types)
	}
	return public(all)
}

// public selects the packages that other modules can use. Programs cannot be imported, and
// packages that hold only tests export nothing.
func public(all []*types.Package) *apidiff.Module {
	return &apidiff.Module{Path: module, Packages: slices.DeleteFunc(all, func(p *types.Package) bool {
		return p.Name() == "main" || p.Scope().Len() == 0 || slices.Contains(strings.Split(p.Path(), "/"), "internal")
	})}
}
