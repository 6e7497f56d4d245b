package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// selection says which tests to run.
type selection struct {
	suite  suite.Name
	race   bool
	rest   bool   // with race: the quick tests of tools, and of the packages that do I/O but start no goroutines themselves
	folder string // "" for all
}

// of returns the selected packages, each with only its selected tests.
func (s selection) of(all []pkg) (selected []pkg) {
	for _, p := range all {
		p.tests = slices.DeleteFunc(slices.Clone(p.tests), func(t test) bool { return !s.includes(p, t) })
		if len(p.tests) > 0 {
			selected = append(selected, p)
		}
	}
	return selected
}

func (s selection) includes(p pkg, t test) bool {
	switch {
	case !s.hasFolderOf(p):
		return false
	case s.race && p.module != ".": // the other modules have only tools and tests
		return false
	case s.race && s.suite == suite.Test && p.isTool() && !p.needsCgo:
		return t.suite == suite.Test && s.rest && (p.doesIO || p.hasGoroutines || slices.ContainsFunc(p.tests, func(t test) bool { return t.hasGoroutines }))
	case s.race && s.suite == suite.Test && s.rest:
		return t.suite == suite.Test && p.doesIO && !p.hasGoroutines && !p.needsCgo
	case s.race && s.suite == suite.Test:
		return t.suite == suite.Test && (p.hasGoroutines || p.needsCgo || t.hasGoroutines)
	case !s.race && p.needsCgo: // only the race detector's build has cgo
		return false
	case t.suite == suite.Test && slices.Contains(p.repeatedIn, s.suite):
		return true
	}
	return t.suite == s.suite
}

// isTool reports whether a package only helps to develop Sluice. A race in it reaches no user, so the gate does not look for one.
func (p *pkg) isTool() bool {
	return slices.ContainsFunc([]string{"hack/", "enforcer/internal/sim/", "internal/testkit/"}, func(folder string) bool {
		return strings.HasPrefix(p.dir+"/", folder)
	})
}

// explainEmpty says why the selection has no test, and what to do instead.
func (s selection) explainEmpty(all []pkg) error {
	inFolder := slices.DeleteFunc(slices.Clone(all), func(p pkg) bool { return !s.hasFolderOf(p) })
	switch {
	case len(inFolder) == 0:
		return fmt.Errorf("%s has no tests: name a folder from the top of the repository, such as internal/limit", s.folder)
	case s.race:
		return fmt.Errorf("no test of the suite %s in %s needs this run of the race detector", s.suite, s.folder)
	case inFolder[0].needsCgo:
		return fmt.Errorf("the tests of %s need cgo: use make race", s.folder)
	}
	return fmt.Errorf("the suite %s has no test in %s: that folder has the suites %v", s.suite, s.folder, suitesOf(inFolder))
}

func (s selection) hasFolderOf(p pkg) bool {
	folder := path.Clean(s.folder)
	return folder == "." || strings.HasPrefix(p.dir+"/", folder+"/")
}

// byModule groups packages by their Go module, because one command tests only one module. In each group, the packages
// with the most test code come first. They tend to take longest, and should not be left to run alone at the end.
func byModule(packages []pkg) (groups [][]pkg) {
	modules := map[string][]pkg{}
	for _, p := range packages {
		modules[p.module] = append(modules[p.module], p)
	}
	for _, module := range slices.Sorted(maps.Keys(modules)) {
		group := modules[module]
		slices.SortStableFunc(group, func(a, b pkg) int { return cmp.Compare(b.weight(), a.weight()) })
		groups = append(groups, group)
	}
	return groups
}

// weight estimates how long a package's tests take, for their order.
func (p *pkg) weight() int {
	if p.dir == "test/packages" { // most of its test code is in Python and TypeScript
		return math.MaxInt
	}
	return p.testBytes
}

// goTest runs the selected tests of one module.
func goTest(ctx context.Context, s selection, packages []pkg, goFlags []string, r *report) error {
	module := packages[0].module
	cmd := exec.CommandContext(ctx, "go", s.arguments(packages, goFlags)...)
	cmd.Dir = module
	cmd.Env = append(os.Environ(), suite.Variable+"="+string(s.suite))
	if s.race {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
	}
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return nil } // Ctrl-C reaches go test too, which then stops its tests
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	readErr := r.read(events)
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("go test in the module %s: %w", module, err)
	}
	return readErr
}

func (s selection) arguments(packages []pkg, goFlags []string) []string {
	args := []string{"test", "-json", "-vet=off"} // the linter includes go vet
	if s.race {
		args = append(args, "-race")
	}
	var names []string
	for _, p := range packages {
		args = append(args, "./"+strings.TrimPrefix(p.dir+"/", p.module+"/"))
		for _, t := range p.tests {
			names = append(names, t.name)
		}
	}
	// Tests of other suites skip themselves, but quick tests do not.
	if s.suite != suite.Test || s.race && !s.rest {
		args = append(args, "-run", "^("+strings.Join(names, "|")+")$")
	}
	return append(args, goFlags...)
}

// narrowsTests reports whether the flags of go test leave out some of the selected tests.
func narrowsTests(goFlags []string) bool {
	return slices.ContainsFunc(goFlags, func(flag string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(flag, "-"), "=")
		return slices.Contains([]string{"run", "skip"}, strings.TrimPrefix(name, "test."))
	})
}
