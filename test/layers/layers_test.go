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

// row is one layer. A package may import only packages of lower rows. A path that ends in
// "/..." matches a package and every package below it.
type row struct {
	packages []string
	reason   string
}

// rows are the layers, lowest first.
var rows = []row{
	{[]string{"internal/testkit/certtest", "internal/testkit/tokentest", "internal/testkit/loopback", "internal/testkit/stall", "enforcer/internal/sim/memnet"}, "certificates, tokens, ports, probes and networks for tests do not depend on Sluice"},
	{[]string{"internal/testkit/pgtest"}, "a database for tests does not depend on Sluice"},
	{[]string{"internal/textfile"}, "all readers of files accept the same encodings"},
	{[]string{"internal/plot"}, "the console and the page of a replay draw the same plots"},
	{[]string{"internal/headers"}, "all front ends and the client have one rule for repeated headers"},
	{[]string{"internal/maxwait"}, "all front ends and the client have one rule for the time that a caller can wait"},
	{[]string{"internal/hook"}, "a hook has nothing of a policy, so it needs no type of Sluice"},
	{[]string{"api/v1alpha1", "api/limits/v1", "config/crd"}, "clients of the API must not need the dependencies of the operator"},
	{[]string{"client/..."}, "programs that ask for limits must not need the enforcer"},
	{[]string{"enforcer/limit", "enforcer/gossipkey"}, "basic types that all other packages use"},
	{[]string{"enforcer/request", "enforcer/decide"}, "arithmetic does not depend on requests, nor requests on arithmetic"},
	{[]string{"enforcer/internal/process/timezone"}, "policies and records find the same zone for a name"},
	{[]string{"enforcer/internal/sharing/room"}, "all tables are divided among namespaces by the same rules"},
	{[]string{"enforcer/internal/sharing/wire", "enforcer/ring"}, "all protocols read frames and choose owners alike"},
	{[]string{"enforcer/internal/sharing/pool"}, "all protocols share one view of the pool"},
	{[]string{"enforcer/internal/sharing/..."}, "the state of a shared counter is arithmetic too"},
	{[]string{"enforcer/internal/sharing/waiting"}, "slots and tokens have the same lines of waiting requests"},
	{[]string{"internal/ratelimit"}, "enforcers and the plugin read the configuration of envoyproxy/ratelimit alike"},
	{[]string{"internal/canonical"}, "limits read one description of a request, whichever front end received it"},
	{[]string{"enforcer/expression"}, "expressions read only requests"},
	{[]string{"enforcer/policy"}, "a document compiles in the manager and in an enforcer"},
	{[]string{"enforcer/internal/core/names"}, "the names of clients are text beside the counters, which need only hashes"},
	{[]string{"enforcer/match", "enforcer/account"}, "selecting the counters of a request is separate from storing them"},
	{[]string{"enforcer/gossip", "enforcer/lease"}, "sharing uses counters, not requests"},
	{[]string{"enforcer/hold", "enforcer/internal/sharing/tally"}, "holds and tallies see the pool as exact sharing does"},
	{[]string{"enforcer/engine"}, "one node, without I/O"},
	{[]string{"enforcer/internal/process/guard"}, "all code that starts goroutines uses it"},
	{[]string{"enforcer/internal/frontend/jsonscan"}, "all readers of bodies split JSON alike"},
	{[]string{"enforcer/internal/frontend/jsonbody", "enforcer/internal/frontend/modelusage"}, "ext_proc and the module read bodies alike"},
	{[]string{"enforcer/internal/frontend/call"}, "one way into the engine for calls"},
	{[]string{"internal/accesslog"}, "a logged request has the description that a front end would give it"},
	{[]string{"enforcer/internal/frontend/claims"}, "all front ends read verified tokens alike"},
	{[]string{"enforcer/requestjson"}, "JSON format of a request"},
	{[]string{"enforcer/internal/process/follow"}, "watches files for changes"},
	{[]string{"enforcer/report", "enforcer/discovery", "enforcer/assemble", "enforcer/backup", "enforcer/configmap", "enforcer/quotafields", "enforcer/inspect", "enforcer/jsonhttp", "enforcer/internal/policies/schema", "enforcer/internal/cluster/seal", "internal/heap", "internal/logging", "internal/version"}, "packages that several edges use"},
	{[]string{"enforcer/internal/storage/postgres"}, "stored counts and shared records use one schema"},
	{[]string{"enforcer/rls", "enforcer/httpcheck", "enforcer/admin", "enforcer/internal/...", "controllers/..."}, "edges do I/O; no edge imports another"},
	{[]string{"enforcer/internal/frontend/caller"}, "identifies callers for all front ends, with tokens and the gate's connections"},
	{
		[]string{
			"enforcer/internal/inspection/access", "enforcer/internal/frontend/admission", "enforcer/internal/frontend/dropin", "enforcer/internal/frontend/extproc", "enforcer/internal/inspection/inspector", "enforcer/internal/cluster/lifecycle",
			"enforcer/internal/frontend/limitsgrpc", "enforcer/internal/policies/loader", "enforcer/internal/inspection/observe",
		},
		"parts of an enforcer combine edges; no part imports another",
	},
	{[]string{"enforcer/internal/inspection/state"}, "describes all parts to operators"},
	{[]string{"enforcer/internal/sim/..."}, "simulations assemble enforcers from the real parts"},
	{[]string{"enforcer", "enforcer/files"}, "connects the edges with one engine, or loads policies like it"},
	{[]string{"enforcer/module"}, "a program: an enforcer inside Envoy"},
	{[]string{"internal/nginxconf"}, "the syntax of nginx does not depend on limits"},
	{[]string{"internal/importer"}, "translates the limits of other products into policies"},
	{[]string{"internal/replay"}, "runs an access log through one engine"},
	{[]string{"internal/suggest"}, "describes a log as a replay does"},
	{[]string{"internal/replay/page"}, "shows the result of a replay in a browser"},
	{[]string{"plugin"}, "a client of enforcers"},
	{[]string{"internal/testkit/load", "internal/testkit/program", "internal/testkit/envoytest"}, "load generator, process starter and configuration of Envoy for programs and tests"},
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
		[]string{"api/v1alpha1", "enforcer/expression", "enforcer/policy", "enforcer/report", "internal/hook"},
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
		[]string{"api/v1alpha1", "enforcer/assemble", "enforcer/backup", "enforcer/files", "enforcer/inspect", "enforcer/policy", "enforcer/report", "enforcer/request", "internal/accesslog", "internal/importer", "internal/ratelimit", "internal/replay", "internal/replay/page", "internal/suggest", "internal/textfile"},
		"the plugin uses the answers of enforcers, not their implementation",
	},
	{"cmd/manager", []string{"api/v1alpha1", "controllers", "enforcer/discovery", "internal/heap", "internal/logging", "internal/version"}, "main only: flags, wiring, start"},
	{"enforcer/rls", []string{"enforcer/limit", "enforcer/request", "enforcer/quotafields"}, "a front end uses a Decider, not the engine"},
	{"enforcer/httpcheck", []string{"internal/headers", "internal/maxwait", "internal/canonical", "enforcer/limit", "enforcer/request", "enforcer/requestjson", "enforcer/jsonhttp", "enforcer/quotafields"}, "a front end uses a Decider, not the engine"},
}

// pure packages are functions of their arguments. So a simulation can run a thousand nodes in
// one process with virtual time, and a seed determines the result.
var pure = []string{
	"enforcer/limit", "enforcer/request", "enforcer/expression", "enforcer/policy", "enforcer/decide",
	"enforcer/internal/sharing/estimate", "enforcer/internal/sharing/fair", "enforcer/internal/sharing/pool", "enforcer/internal/sharing/record", "enforcer/ring",
	"enforcer/match", "enforcer/account", "enforcer/gossip", "enforcer/lease", "enforcer/hold", "enforcer/internal/sharing/tally", "enforcer/engine", "internal/canonical",
	"enforcer/internal/core/names", "enforcer/internal/sharing/room", "enforcer/internal/sharing/waiting", "internal/hook",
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
	for _, p := range list(t) {
		from := rowOf(p.name())
		if from < 0 {
			t.Errorf("%s is in no row: add it to rows in this test, with a reason", p.name())
			continue
		}
		for _, imported := range ours(p) {
			to := rowOf(imported)
			switch {
			case to < 0 || to < from || sameTree(p.name(), imported):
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
	for _, name := range pure {
		i := slices.IndexFunc(packages, func(p pkg) bool { return p.name() == name })
		if i < 0 {
			t.Errorf("%s is listed as pure but does not exist: delete it", name)
			continue
		}
		for _, imported := range packages[i].Imports {
			if slices.ContainsFunc(impureImports, func(pattern string) bool { return matches(pattern, imported) }) {
				t.Errorf("%s imports %s: the core does no I/O and takes time and randomness as arguments", name, imported)
			}
		}
		for _, file := range packages[i].GoFiles {
			checkPureFile(t, filepath.Join(packages[i].Dir, file))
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

// rowOf returns the row with the most specific pattern for a package, or -1.
func rowOf(name string) int {
	found, longest := -1, 0
	for i, r := range rows {
		for _, pattern := range r.packages {
			if n := len(strings.TrimSuffix(pattern, "/...")); matches(pattern, name) && n > longest {
				found, longest = i, n
			}
		}
	}
	return found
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
