// Package layers checks the architecture: which folders may import which, and that the core
// does no I/O. A rule that matches no package fails the test too.
package layers

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/sluice-dev/sluice/"

// house gives the order of the folders directly below one folder. Each string is a floor, the lowest first. A folder imports
// only itself and those on lower floors.
type house struct {
	folder string // ends with a slash, or is empty for the repository
	floors []string
}

var houses = []house{
	// The library imports no program, and no program imports another.
	{"", []string{"api config", "internal", "client", "controllers enforcer plugin", "cmd", "test", "hack"}},
	{"internal/", []string{"limit", "request process", "sharing postgres", "policy", "engine format", "call source replay", "testkit"}},
	{"enforcer/internal/", []string{"frontend policies storage", "cluster", "inspection", "node", "sim"}},
	{"controllers/internal/", []string{"attach fixture", "kube", "observe", "poolcache", "collect gateway policy pool"}},
}

// support lists the packages that only tests and tools may import.
var support = []string{
	"internal/testkit/...", "enforcer/enforcertest", "enforcer/internal/sim/...", "controllers/internal/fixture", "hack/...", "test/...",
}

// only restricts the imports of some packages further than their floor.
var only = []struct {
	importers string
	allowed   []string
	reason    string
}{
	{"api/v1alpha1", nil, "the API types depend only on those of Kubernetes"},
	{"controllers/workload", []string{"api/v1alpha1"}, "the objects of a pool are a function of the API types"},
	{
		"controllers/...",
		[]string{"api/...", "controllers/...", "internal/limit", "internal/policy/...", "internal/format/...", "internal/process/..."},
		"the manager uses the documents and reports of enforcers, not their implementation",
	},
	{"cmd/enforcer", []string{"enforcer", "internal/sharing/account", "internal/process/..."}, "main only: flags, Options, Run"},
	{"cmd/kubectl-sluice", []string{"plugin", "internal/format/...", "internal/process/..."}, "main only: flags, Options, Run"},
	{"cmd/manager", []string{"api/v1alpha1", "controllers", "internal/process/..."}, "main only: flags, wiring, start"},
	{"enforcer/internal/frontend/rls", []string{"internal/limit", "internal/request/...", "internal/format/..."}, "a front end uses a Decider, not the engine"},
	{"enforcer/internal/frontend/httpcheck", []string{"internal/limit", "internal/request/...", "internal/format/..."}, "a front end uses a Decider, not the engine"},
}

// pure packages are functions of their arguments. So a simulation can run a thousand nodes in
// one process with virtual time, and a seed determines the result.
var pure = []string{
	"internal/limit/...", "internal/request", "internal/request/canonical", "internal/sharing/...", "internal/engine/...", "internal/format/hook",
	"internal/policy", "internal/policy/expression", "internal/policy/match", "internal/policy/capability", "internal/policy/clientname",
	"internal/policy/pricelist", "internal/policy/table",
}

var impureImports = []string{"net", "net/http", "os", "log", "log/slog", "math/rand", "math/rand/v2", "crypto/rand", "runtime/debug", "github.com/prometheus/client_golang/..."}

var clockFuncs = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// pkg is the part of `go list -json` that the rules read.
type pkg struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	Imports    []string

	TestGoFiles, XTestGoFiles []string
}

func (p pkg) name() string { return strings.TrimPrefix(p.ImportPath, module) }

func TestFoldersImportOnlyFromLowerFloors(t *testing.T) {
	packages := list(t)
	for _, h := range houses {
		for _, p := range packages {
			room, from := h.floorOf(p.name())
			if room != "" && from < 0 {
				t.Errorf("%s%s is on no floor: add it to houses in this test", h.folder, room)
			}
			for _, imported := range ours(p) {
				if other, to := h.floorOf(imported); room != "" && other != "" && other != room && to >= from {
					t.Errorf("%s imports %s, but %s is not below %s", p.name(), imported, other, room)
				}
			}
		}
	}
}

func TestTheProductImportsNoSupportForTests(t *testing.T) {
	for _, p := range list(t) {
		for _, imported := range ours(p) {
			if matchesAny(support, imported) && !matchesAny(support, p.name()) {
				t.Errorf("%s imports %s", p.name(), imported)
			}
		}
	}
}

func TestAnInternalPackageHasTestsAndLivesBelowItsOnlyUser(t *testing.T) {
	packages := list(t)
	users := map[string][]string{}
	for _, p := range packages {
		for _, imported := range ours(p) {
			users[imported] = append(users[imported], p.name())
		}
	}
	for _, p := range packages {
		if matchesAny(support, p.name()) || !strings.Contains(p.ImportPath, "/internal/") {
			continue
		}
		if all := users[p.name()]; len(all) == 1 && all[0] != "enforcer/internal/node" && !strings.HasPrefix(p.name(), all[0]+"/") {
			t.Errorf("only %s uses %s: move it below that package", all[0], p.name())
		}
		testedByUsers := p.name() == "internal/format/jsonhttp" || p.name() == "plugin/internal/tableload"
		if len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 && !testedByUsers {
			t.Errorf("%s has no tests: write some, or fold it into the package whose state it shares", p.name())
		}
	}
}

func TestNarrowImports(t *testing.T) {
	packages := list(t)
	for _, rule := range only {
		selected := slices.DeleteFunc(slices.Clone(packages), func(p pkg) bool { return !matches(rule.importers, p.name()) })
		if len(selected) == 0 {
			t.Errorf("the rule for %s matches no package: delete it", rule.importers)
		}
		for _, p := range selected {
			for _, imported := range ours(p) {
				if !matchesAny(rule.allowed, imported) {
					t.Errorf("%s imports %s: %s", p.name(), imported, rule.reason)
				}
			}
		}
	}
}

func TestTheCoreIsPure(t *testing.T) {
	packages := list(t)
	for _, pattern := range pure {
		selected := slices.DeleteFunc(slices.Clone(packages), func(p pkg) bool { return !matches(pattern, p.name()) })
		if len(selected) == 0 {
			t.Errorf("%s is listed as pure but does not exist: delete it", pattern)
		}
		for _, p := range selected {
			for _, imported := range p.Imports {
				if matchesAny(impureImports, imported) {
					t.Errorf("%s imports %s: the core does no I/O and takes time and randomness as arguments", p.name(), imported)
				}
			}
			for _, file := range p.GoFiles {
				checkPureFile(t, filepath.Join(p.Dir, file))
			}
		}
	}
}

// checkPureFile reports goroutines and clock readings.
func checkPureFile(t *testing.T, path string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			t.Errorf("%s starts a goroutine: the core has none", files.Position(n.Pos()))
		case *ast.SelectorExpr:
			if id, ok := n.X.(*ast.Ident); ok && id.Name == "time" && slices.Contains(clockFuncs, n.Sel.Name) {
				t.Errorf("%s uses time.%s: time is an argument of the core", files.Position(n.Pos()), n.Sel.Name)
			}
		}
		return true
	})
}

// An enforcer inside Envoy must not end that process, so package panics handles the panics of all
// goroutines.
func TestGoroutinesAreGuarded(t *testing.T) {
	inEnforcer := regexp.MustCompile(`^enforcer($|/internal|/module)|^internal/(call|source|postgres|format|process/(follow|kube|discovery))`)
	guarded := 0
	for _, p := range list(t) {
		if !inEnforcer.MatchString(p.name()) || strings.HasPrefix(p.name(), "enforcer/internal/sim") || p.name() == "internal/process/panics" {
			continue
		}
		for _, file := range p.GoFiles {
			guarded += checkGuards(t, filepath.Join(p.Dir, file))
		}
	}
	if guarded == 0 {
		t.Error("no goroutine was found")
	}
}

// checkGuards reports goroutines that do not use package panics, and returns the number of the others.
func checkGuards(t *testing.T, path string) (guarded int) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if !startsGoroutine(n) {
			return true
		}
		if usesPackage(n, "panics") {
			guarded++
		} else {
			t.Errorf("%s starts a goroutine: begin it with defer panics.Recover(), or wrap its function in panics.Func", files.Position(n.Pos()))
		}
		return false
	})
	return guarded
}

// startsGoroutine reports whether a node is a go statement, or a call of a method Go or of AfterFunc.
func startsGoroutine(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GoStmt:
		return true
	case *ast.CallExpr:
		f, ok := n.Fun.(*ast.SelectorExpr)
		return ok && (f.Sel.Name == "Go" || f.Sel.Name == "AfterFunc")
	}
	return false
}

func usesPackage(n ast.Node, name string) (found bool) {
	ast.Inspect(n, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			id, ok := s.X.(*ast.Ident)
			found = found || ok && id.Name == name
		}
		return !found
	})
	return found
}

// list returns the packages of this module that have non-test Go files.
func list(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Dir,GoFiles,Imports,TestGoFiles,XTestGoFiles", module+"...")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []pkg
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p pkg
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(fmt.Errorf("output of go list: %w", err))
		}
		// The test cache does not see what go list reads. This makes the result depend on the folder.
		if _, err := os.ReadDir(p.Dir); err != nil {
			t.Fatal(err)
		}
		if len(p.GoFiles) > 0 {
			all = append(all, p)
		}
	}
}

// ours returns the imports of p that belong to this module, without its prefix.
func ours(p pkg) []string {
	var names []string
	for _, i := range p.Imports {
		if name, ok := strings.CutPrefix(i, module); ok {
			names = append(names, name)
		}
	}
	return names
}

// floorOf returns the folder of the house that has a package, or "" if it is outside. The floor is -1 if the house lacks the folder.
func (h house) floorOf(name string) (room string, floor int) {
	rest, inside := strings.CutPrefix(name, h.folder)
	if !inside {
		return "", -1
	}
	room, _, _ = strings.Cut(rest, "/")
	return room, slices.IndexFunc(h.floors, func(rooms string) bool { return slices.Contains(strings.Fields(rooms), room) })
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, name) })
}

func matches(pattern, name string) bool {
	prefix, below := strings.CutSuffix(pattern, "/...")
	return name == prefix || below && strings.HasPrefix(name, prefix+"/")
}
