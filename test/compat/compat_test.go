// Package compat sends the same requests to the programs of the last release and to those of this commit, and compares
// statuses, headers, fields and exit codes. A new field, header, flag or metric does not count as a difference. Any other difference
// fails the test, unless corrections lists it. Messages for people may change.
//
// With -v, the test prints each answer of this commit.
package compat

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const root = "../.."

// release has the paths of the programs of one commit.
type release struct{ enforcer, plugin string }

// side is a release with a running enforcer.
type side struct {
	release
	*program.Enforcer
	t     *testing.T
	dir   string
	debug string // address of the debug port of the drop-in mode
	hold  string // the latest handle, which replaces $HOLD in requests
}

// comparison runs each step on two sides.
type comparison struct {
	t        *testing.T
	commit   string // of the last release
	old, new *side
	began    time.Time
	steps    map[string]bool // the names of those that have run

	releasedProto string // limits.proto of the last release
}

func TestTheProgramsAnswerLikeTheLastRelease(t *testing.T) {
	suite.Only(t, suite.Integration)
	c := &comparison{t: t, began: time.Now(), steps: map[string]bool{}}
	c.build()
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none")) // the plugin must not find a cluster

	c.commandLines()
	c.pluginWithFiles()

	c.start("--policies", "testdata/policies.yaml", "--storage", "$DIR/counts")
	c.httpLimits()
	c.httpCalls()
	c.httpHolds()
	c.forwardAuth()
	c.rateLimitProtocol()
	c.clientAPI()
	c.externalProcessing()
	c.adminPort()
	c.pluginWithEnforcer()
	c.metrics("policies")
	c.stop("policies")

	c.start("--policies", "testdata/plans.yaml", "--table", "shop/customers=testdata/customers.csv", "--denial-log", "100",
		"--drain-time", "1s", "--profiling")
	c.plans()
	c.queue()
	c.denials()
	c.bodies()
	c.overrides()
	c.abandonedSlots()
	c.spellings()
	c.admin("a profile", "200", "GET /debug/pprof/goroutine?debug=1", "")
	c.metrics("plans")
	c.stop("plans")
	c.why()

	c.start("--policies", "testdata/credits.yaml", "--table", "shop/customers=testdata/credits.csv", "--storage", "$DIR/credits")
	c.credits()
	c.prices()
	c.refunds()
	c.readings()
	c.metrics("credits")
	c.stop("credits")

	c.start("--policies", "testdata/paused")
	c.http("a paused limit admits too much", "200", "POST /v1/check/paused", client("a", `"cost": 5`))
	c.http("a paused limit denies a blocked client", "429", "POST /v1/check/paused", client("mallory"))
	c.metrics("paused limits")
	c.stop("paused limits")

	c.start("--policies", "testdata/policies.yaml", "--peers", "$SILENT")
	c.minority()
	c.stop("minority")

	c.start("--ratelimit-config", "testdata/ratelimit.yaml", "--ratelimit-debug-listen", "$DEBUG", "--ratelimit-headers", "limit,left,reset", "--ratelimit-metadata")
	c.dropIn()
	c.metrics("drop-in")
	c.stop("drop-in")

	for step := range corrections {
		if !c.steps[step] {
			t.Errorf("corrections lists the step %q, which does not exist: delete it", step)
		}
	}
}

// build builds the programs of both commits, or finds them in bin.
func (c *comparison) build() {
	var err error
	c.commit, err = program.LastRelease(root)
	must(c.t, err)
	var old, current release
	for name, paths := range map[string][2]*string{"enforcer": {&old.enforcer, &current.enforcer}, "kubectl-sluice": {&old.plugin, &current.plugin}} {
		*paths[0], err = program.BuildAt(c.t.Context(), root, c.commit, root+"/bin/releases", name)
		must(c.t, err)
		*paths[1], err = program.Build(c.t.Context(), root, root+"/bin/local/compat", name)
		must(c.t, err)
	}
	c.old = &side{release: old, t: c.t, dir: c.t.TempDir()}
	c.new = &side{release: current, t: c.t, dir: c.t.TempDir()}
}

// start starts an enforcer on each side. In the flags, $DIR is a folder, $DEBUG a free address, and $SILENT two
// addresses at which nothing answers.
func (c *comparison) start(flags ...string) {
	c.began = time.Now()
	stage, err := program.NewStageIn(c.t.Context(), c.t.TempDir(), io.Discard)
	must(c.t, err)
	c.t.Cleanup(stage.Kill)
	free := func() string {
		address, err := stage.Ports.Free(c.t.Context())
		must(c.t, err)
		return address
	}
	for name, s := range map[string]*side{"old": c.old, "new": c.new} {
		s.debug = free()
		own := strings.NewReplacer("$DIR", s.dir, "$DEBUG", s.debug, "$SILENT", free()+","+free()).Replace(strings.Join(flags, "\n"))
		s.Enforcer, err = stage.NewEnforcer(name, s.enforcer, strings.Split(own+"\n--node-name\nnode", "\n")...)
		must(c.t, err)
		must(c.t, s.Start())
	}
	must(c.t, c.old.AwaitReady())
	must(c.t, c.new.AwaitReady())
}

func (c *comparison) stop(mode string) {
	program.Stop(c.old.Program, c.new.Program)
	c.step("SIGTERM with "+mode, "0", func(s *side) answer { return answer{"status": fmt.Sprint(s.Exit().ExitCode())} })
}

// step compares the answers of both sides. Want is the status of this commit. It shows that the step tests what its name says.
func (c *comparison) step(name, want string, ask func(*side) answer) {
	c.t.Helper()
	old := ask(c.old)
	c.compare(name, want, old, ask(c.new))
}

// figures is step for figures that an enforcer collects in the background. Some fields appear later than others, so it
// asks both sides again until they agree.
func (c *comparison) figures(name, want string, old, current func() answer) {
	c.t.Helper()
	var a, b answer
	_, _ = wait.Within(c.t.Context(), name, wait.Patience, func() error { // compare reports the problems
		a = old()
		b = current()
		if len(judge(differences(a, b, time.Since(c.began)), corrections[name])) > 0 {
			return errors.New("the answers differ")
		}
		return nil
	})
	c.compare(name, want, a, b)
}

func (c *comparison) compare(name, want string, old, current answer) {
	c.t.Helper()
	if c.steps[name] {
		c.t.Fatalf("two steps have the name %q", name)
	}
	c.steps[name] = true
	if testing.Verbose() {
		c.t.Logf("%s:\n%s", name, current)
	}
	if current["status"] != want {
		c.t.Errorf("%s: the status is %s, want %s:\n%s", name, current["status"], want, current)
	}
	for _, problem := range judge(differences(old, current, time.Since(c.began)), corrections[name]) {
		c.t.Errorf("%s: %s", name, problem)
	}
}

// judge returns a problem for each difference that a correction does not list, and for each listed one that is missing.
func judge(found map[string]string, listed correction) (problems []string) {
	used := map[string]bool{}
	for _, path := range slices.Sorted(maps.Keys(found)) {
		i := slices.IndexFunc(listed.paths, func(p string) bool { return path == p || strings.HasPrefix(path, p+".") })
		if i < 0 {
			problems = append(problems, fmt.Sprintf("%s %s: restore it, or list it in corrections if the last release was wrong", path, found[path]))
			continue
		}
		used[listed.paths[i]] = true
	}
	for _, path := range listed.paths {
		if !used[path] {
			problems = append(problems, fmt.Sprintf("%s does not differ: delete it from corrections, or restore the fix (%s)", path, listed.reason))
		}
	}
	return problems
}

// expand replaces the placeholders in a request.
func (s *side) expand(text string) string {
	return os.Expand(text, func(name string) string {
		switch name {
		case "HOLD":
			return s.hold
		case "DIR":
			return s.dir
		case "ADMIN":
			return "http://" + s.Admin
		}
		s.t.Fatalf("%q has the unknown placeholder $%s", text, name)
		return ""
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
