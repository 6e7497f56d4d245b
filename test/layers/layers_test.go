// Package layers checks the architecture: which packages may import which, and that the core
// does no I/O. Each rule has a reason. A rule that matches no package fails the test too.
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

// floor is one layer. A package may import those of its own group, and those on lower floors.
type floor struct {
	reason string
	groups []string // each lists packages, and includes those below them unless another group is more specific
}

// floors are the layers, lowest first.
var floors = []floor{
	{"quantities, algorithms and API types need no other part of Sluice", []string{"api", "config/crd", "internal/limit"}},
	{"a request is a plain value, and any program needs a clock", []string{"internal/request", "internal/process"}},
	{"sharing uses counters, not policies, and a client needs neither", []string{"internal/sharing", "client", "internal/postgres"}},
	{"a policy compiles in the manager and in an enforcer", []string{"internal/policy"}},
	{"the engine does no I/O, and formats need no engine", []string{"internal/engine", "internal/format"}},
	{"these drive an engine, or feed it", []string{"internal/call", "internal/source", "internal/replay"}},
	{"programs do not import each other, nor do the lowest parts of an enforcer", []string{
		"controllers", "plugin", "enforcer/internal/frontend", "enforcer/internal/policies", "enforcer/internal/storage",
	}},
	{"a node remembers its peers beside its policies", []string{"enforcer/internal/cluster"}},
	{"inspection describes all other parts to operators", []string{"enforcer/internal/inspection"}},
	{"a node connects the parts with an engine", []string{"enforcer enforcer/internal/node"}},
	{"the product does not import simulations or the support for tests", []string{"internal/testkit enforcer/enforcertest enforcer/internal/sim test/frontends test/podspec"}},
	{"nothing imports programs or tests", []string{"cmd", "hack", "test", "enforcer/module"}},
}

// only restricts the imports of a package further than its floor.
var only = []struct {
	importer string
	allowed  []string
	reason   string
}{
	{"api/v1alpha1", nil, "the API types depend only on those of Kubernetes"},
	{
		"controllers/internal/attach",
		[]string{"api/v1alpha1", "internal/policy/expression", "internal/policy", "internal/format/report", "internal/policy/capability", "internal/format/hook"},
		"hooks and the state of targets are a function of the objects in a cluster",
	},
	{"controllers/workload", []string{"api/v1alpha1"}, "the objects of a pool are a function of the API types"},
	{
		"controllers",
		[]string{"api/v1alpha1", "controllers/workload", "controllers/internal/attach", "internal/limit", "internal/policy", "internal/policy/assemble", "internal/format/configmap", "internal/process/discovery", "internal/format/gossipkey", "internal/format/report", "internal/format/hook", "internal/process/version"},
		"the manager uses the documents and reports of enforcers, not their implementation",
	},
	{"cmd/enforcer", []string{"enforcer", "internal/sharing/account", "internal/process/heap", "internal/process/logging", "internal/process/version"}, "main only: flags, Options, Run"},
	{"cmd/kubectl-sluice", []string{"internal/format/requestjson", "internal/format/proxyconfig", "internal/process/version", "plugin"}, "main only: flags, Options, Run"},
	{
		"plugin",
		[]string{"api/v1alpha1", "internal/policy/assemble", "internal/format/backup", "internal/policy/expression", "internal/source/files", "internal/format/inspect", "internal/limit", "internal/policy", "internal/format/report", "internal/request", "plugin/internal/tableload", "internal/policy/table", "internal/format/tablefile", "internal/replay/accesslog", "internal/policy/capability", "internal/policy/clientname", "internal/format/denial", "plugin/internal/changes", "plugin/internal/policytest", "plugin/internal/importer", "internal/format/proxyconfig", "internal/format/ratelimit", "internal/replay", "plugin/internal/page", "plugin/internal/suggest", "plugin/internal/testfile", "internal/process/textfile"},
		"the plugin uses the answers of enforcers, not their implementation",
	},
	{"cmd/manager", []string{"api/v1alpha1", "controllers", "internal/process/discovery", "internal/process/heap", "internal/process/logging", "internal/process/version"}, "main only: flags, wiring, start"},
	{"enforcer/internal/frontend/rls", []string{"internal/limit", "internal/request", "internal/format/quotafields"}, "a front end uses a Decider, not the engine"},
	{"enforcer/internal/frontend/httpcheck", []string{"internal/request/headers", "internal/request/maxwait", "internal/request/canonical", "internal/limit", "internal/request", "internal/format/requestjson", "internal/format/jsonhttp", "internal/format/quotafields"}, "a front end uses a Decider, not the engine"},
}

// pure packages are functions of their arguments. So a simulation can run a thousand nodes in
// one process with virtual time, and a seed determines the result.
var pure = []string{
	"internal/limit", "internal/request", "internal/policy/expression", "internal/policy", "internal/limit/decide", "internal/sharing/ring", "internal/sharing/...",
	"internal/policy/match", "internal/sharing/account", "internal/sharing/gossip", "internal/sharing/lease", "internal/sharing/hold", "internal/engine/names", "internal/engine/...",
	"internal/request/canonical", "internal/policy/capability", "internal/policy/clientname", "internal/format/hook", "internal/policy/table",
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

func TestPackagesImportOnlyFromLowerFloors(t *testing.T) {
	for _, p := range list(t) {
		from, group := floorOf(p.name())
		if from < 0 {
			t.Errorf("%s is on no floor: add it to floors in this test", p.name())
			continue
		}
		for _, imported := range ours(p) {
			to, itsGroup := floorOf(imported)
			switch {
			case to < from || group == itsGroup:
			case to == from:
				t.Errorf("%s imports %s of another group on its floor: %s", p.name(), imported, floors[from].reason)
			default:
				t.Errorf("%s imports %s of a higher floor: %s", p.name(), imported, floors[to].reason)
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
	support, _ := floorOf("internal/testkit")
	for _, p := range packages {
		if floor, _ := floorOf(p.name()); floor >= support || !strings.Contains(p.ImportPath, "/internal/") {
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
		i := slices.IndexFunc(packages, func(p pkg) bool { return p.name() == rule.importer })
		if i < 0 {
			t.Errorf("the rule for %s matches no package: delete it", rule.importer)
			continue
		}
		for _, imported := range ours(packages[i]) {
			if !slices.Contains(rule.allowed, imported) {
				t.Errorf("%s imports %s: %s", rule.importer, imported, rule.reason)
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
				if slices.ContainsFunc(impureImports, func(pattern string) bool { return matches(pattern, imported) }) {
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

// floorOf returns the group with the most specific path for a package, and its floor or -1.
func floorOf(name string) (found int, group string) {
	found = -1
	longest := 0
	for i, f := range floors {
		for _, g := range f.groups {
			for path := range strings.FieldsSeq(g) {
				isBelow := path != "enforcer" && strings.HasPrefix(name, path+"/") // each of the enforcer's groups has its own floor
				if (name == path || isBelow) && len(path) > longest {
					found = i
					group = g
					longest = len(path)
				}
			}
		}
	}
	return found, group
}

func matches(pattern, name string) bool {
	prefix, below := strings.CutSuffix(pattern, "/...")
	return name == prefix || below && strings.HasPrefix(name, prefix+"/")
}
