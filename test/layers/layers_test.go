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
	"slices"
	"strings"
	"testing"
)

const module = "github.com/sluice-dev/sluice/"

// row is one layer. A package may import only packages of lower rows. A path that ends in "/..." is a group: it matches
// a package and all below it, and these may import each other.
type row struct {
	packages []string
	reason   string
}

// rows are the layers, lowest first.
var rows = []row{
	{[]string{"internal/textfile", "internal/plot", "internal/headers", "internal/maxwait", "internal/hook", "internal/table", "internal/denial"}, "rules that several programs share need no type of Sluice"},
	{[]string{"internal/network"}, "tests replace the network of clients and enforcers alike"},
	{[]string{"internal/table/tablefile"}, "enforcers and the plugin read a table's file alike"},
	{[]string{"api/v1alpha1", "api/limits/v1", "config/crd"}, "clients of the API must not need the dependencies of the operator"},
	{[]string{"client/..."}, "programs that ask for limits must not need the enforcer"},

	// The core.
	{[]string{"enforcer/limit", "enforcer/gossipkey"}, "basic types that all other packages use"},
	{[]string{"enforcer/request", "enforcer/decide", "enforcer/ring"}, "requests, arithmetic and owners do not depend on each other"},
	{[]string{"enforcer/internal/process/timezone"}, "policies and records find the same zone for a name"},
	{[]string{"enforcer/internal/sharing/...", "internal/ratelimit", "internal/canonical"}, "sharing uses counters, not requests or policies"},
	{[]string{"enforcer/expression"}, "expressions read only requests"},
	{[]string{"internal/capability"}, "all programs compare limits and front ends alike"},
	{[]string{"enforcer/policy"}, "a document compiles in the manager and in an enforcer"},
	{[]string{"enforcer/match", "enforcer/account"}, "selecting the counters of a request is separate from storing them"},
	{[]string{"enforcer/gossip", "enforcer/lease"}, "the two protocols for counters do not know each other"},
	{[]string{"enforcer/hold", "enforcer/internal/sharing/tally"}, "holds and tallies see the pool as exact sharing does"},
	{[]string{"enforcer/internal/core/..."}, "the parts of the engine do not know it"},
	{[]string{"enforcer/engine"}, "one node, without I/O"},

	// The edges of an enforcer.
	{[]string{"enforcer/internal/process/...", "internal/heap", "internal/logging", "internal/version"}, "the clock, files and panics concern every edge"},
	{[]string{"enforcer/internal/frontend/jsonscan"}, "all readers of usage split JSON alike"},
	{[]string{"enforcer/internal/frontend/jsonbody", "enforcer/internal/frontend/claims", "internal/accesslog"}, "readers of requests need no server"},
	{[]string{"enforcer/requestjson"}, "JSON format of a request"},
	{[]string{"internal/testfile"}, "the format of a test does not depend on how it runs"},
	{
		[]string{
			"enforcer/report", "enforcer/discovery", "enforcer/assemble", "enforcer/backup", "enforcer/configmap",
			"enforcer/quotafields", "enforcer/inspect", "enforcer/jsonhttp",
		},
		"formats that enforcers share with other programs",
	},
	{[]string{"enforcer/rls", "enforcer/httpcheck", "enforcer/admin", "controllers/..."}, "servers and controllers do not import each other"},
	{[]string{"enforcer/internal/frontend/...", "enforcer/internal/policies/...", "enforcer/internal/storage/..."}, "calls, policies and stored counts meet only in the engine"},
	{[]string{"enforcer/internal/cluster/..."}, "a node remembers its peers beside its policies"},
	{[]string{"enforcer/internal/inspection/..."}, "describes all other groups to operators"},
	{[]string{"enforcer/internal/sim/..."}, "simulations assemble enforcers from the real parts"},
	{[]string{"enforcer", "enforcer/files", "enforcer/tableload"}, "connects the edges with one engine, or reads policies, reaches a database and answers requests like it"},
	{[]string{"enforcer/module"}, "a program: an enforcer inside Envoy"},

	// The plugin, tools and tests.
	{[]string{"internal/nginxconf"}, "the syntax of nginx does not depend on limits"},
	{[]string{"internal/importer", "internal/replay"}, "translating limits does not depend on running a log through them"},
	{[]string{"internal/suggest"}, "describes a log as a replay does"},
	{[]string{"internal/replay/page"}, "shows the result of a replay or a suggestion in a browser"},
	{[]string{"plugin"}, "a client of enforcers"},
	{[]string{"internal/testkit/..."}, "the product does not import the support for tests"},
	{[]string{"enforcer/internal/sim/robustness/..."}, "the checker of histories judges stalls as other tests do"},
	{[]string{"test/frontends"}, "one table of behaviour, for a test and for the check with a real Envoy"},
	{[]string{"cmd/...", "hack/...", "test/...", "enforcer/internal/sim/robustness/processes"}, "programs and tests"},
	{[]string{"enforcer/share"}, "deprecated names are only for other modules"},
}

// only restricts the imports of a package further than its row.
var only = []struct {
	importer string
	allowed  []string
	reason   string
}{
	{"api/v1alpha1", nil, "the API types depend only on those of Kubernetes"},
	{
		"controllers/internal/attach",
		[]string{"api/v1alpha1", "enforcer/expression", "enforcer/policy", "enforcer/report", "internal/capability", "internal/hook"},
		"hooks and the state of targets are a function of the objects in a cluster",
	},
	{"controllers/workload", []string{"api/v1alpha1"}, "the objects of a pool are a function of the API types"},
	{
		"controllers",
		[]string{"api/v1alpha1", "controllers/workload", "controllers/internal/attach", "enforcer/limit", "enforcer/policy", "enforcer/assemble", "enforcer/configmap", "enforcer/discovery", "enforcer/gossipkey", "enforcer/report", "internal/hook", "internal/version"},
		"the manager uses the documents and reports of enforcers, not their implementation",
	},
	{"cmd/enforcer", []string{"enforcer", "enforcer/account", "internal/heap", "internal/logging", "internal/version"}, "main only: flags, Options, Run"},
	{"cmd/kubectl-sluice", []string{"enforcer/requestjson", "internal/version", "plugin"}, "main only: flags, Options, Run"},
	{
		"plugin",
		[]string{"api/v1alpha1", "enforcer/assemble", "enforcer/backup", "enforcer/expression", "enforcer/files", "enforcer/inspect", "enforcer/policy", "enforcer/report", "enforcer/request", "enforcer/tableload", "internal/table", "internal/table/tablefile", "internal/accesslog", "internal/capability", "internal/denial", "internal/importer", "internal/ratelimit", "internal/replay", "internal/replay/page", "internal/suggest", "internal/testfile", "internal/textfile"},
		"the plugin uses the answers of enforcers, not their implementation",
	},
	{"cmd/manager", []string{"api/v1alpha1", "controllers", "enforcer/discovery", "internal/heap", "internal/logging", "internal/version"}, "main only: flags, wiring, start"},
	{"enforcer/rls", []string{"enforcer/limit", "enforcer/request", "enforcer/quotafields"}, "a front end uses a Decider, not the engine"},
	{"enforcer/httpcheck", []string{"internal/headers", "internal/maxwait", "internal/canonical", "enforcer/limit", "enforcer/request", "enforcer/requestjson", "enforcer/jsonhttp", "enforcer/quotafields"}, "a front end uses a Decider, not the engine"},
}

// pure packages are functions of their arguments. So a simulation can run a thousand nodes in
// one process with virtual time, and a seed determines the result.
var pure = []string{
	"enforcer/limit", "enforcer/request", "enforcer/expression", "enforcer/policy", "enforcer/decide", "enforcer/ring", "enforcer/internal/sharing/...",
	"enforcer/match", "enforcer/account", "enforcer/gossip", "enforcer/lease", "enforcer/hold", "enforcer/internal/core/...", "enforcer/engine",
	"internal/canonical", "internal/capability", "internal/hook", "internal/table",
}

var impureImports = []string{"net", "net/http", "os", "log", "log/slog", "math/rand", "math/rand/v2", "crypto/rand", "runtime/debug", "github.com/prometheus/client_golang/..."}

var clockFuncs = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// pkg is the part of `go list -json` that the rules read.
type pkg struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	Imports    []string
}

func (p pkg) name() string { return strings.TrimPrefix(p.ImportPath, module) }

func TestPackagesImportOnlyFromLowerRows(t *testing.T) {
	programs, _ := rowOf("cmd") // which are no groups
	for _, p := range list(t) {
		from, group := rowOf(p.name())
		if from < 0 {
			t.Errorf("%s is in no row: add it to rows in this test, with a reason", p.name())
			continue
		}
		for _, imported := range ours(p) {
			to, itsGroup := rowOf(imported)
			switch {
			case to < 0 || to < from || group == itsGroup && from < programs || sameTree(p.name(), imported):
			case to == from:
				t.Errorf("%s imports %s of its own row: %s", p.name(), imported, rows[from].reason)
			default:
				t.Errorf("%s imports %s of a higher row: %s", p.name(), imported, rows[to].reason)
			}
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

// An enforcer inside Envoy must not end that process, so package guard handles the panics of all
// goroutines.
func TestGoroutinesAreGuarded(t *testing.T) {
	guarded := 0
	for _, p := range list(t) {
		if !strings.HasPrefix(p.name(), "enforcer") || strings.HasPrefix(p.name(), "enforcer/internal/sim") || p.name() == "enforcer/internal/process/guard" {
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

// checkGuards reports goroutines that do not use package guard, and returns the number of the others.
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
		if usesPackage(n, "guard") {
			guarded++
		} else {
			t.Errorf("%s starts a goroutine: begin it with defer guard.Recover(), or wrap its function in guard.Func", files.Position(n.Pos()))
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
	cmd := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Dir,GoFiles,Imports", module+"...")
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

// rowOf returns the most specific pattern for a package, and its row or -1.
func rowOf(name string) (found int, best string) {
	found, longest := -1, 0
	for i, r := range rows {
		for _, pattern := range r.packages {
			if n := len(strings.TrimSuffix(pattern, "/...")); matches(pattern, name) && n > longest {
				found, best, longest = i, pattern, n
			}
		}
	}
	return found, best
}

func matches(pattern, name string) bool {
	prefix, below := strings.CutSuffix(pattern, "/...")
	return name == prefix || below && strings.HasPrefix(name, prefix+"/")
}

// sameTree reports whether one package is in a folder below the other. Such packages may import
// each other.
func sameTree(a, b string) bool {
	return strings.HasPrefix(a, b+"/") || strings.HasPrefix(b, a+"/")
}
