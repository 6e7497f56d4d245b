package storage

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// block matches a file or a session of a guide: its language, its name, and its text.
var block = regexp.MustCompile("(?ms)^```(\\w+) ?(\\S*)\n(.*?)^```")

// guide runs the commands of a page in a folder.
type guide struct {
	t        *testing.T
	stage    *program.Stage
	dir      string
	env      []string
	enforcer *program.Enforcer // nil until a command starts it
	paused   bool              // the guide has slept since it last wrote
}

func TestTheGuideToPlansWorks(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	db := pgtest.Start(t)
	team, _ := url.Parse(db.URL())
	team.User = url.UserPassword("shop_team", "secret")
	g := &guide{t: t, dir: t.TempDir()}
	plugin, pluginErr := program.Build(t.Context(), "../..", g.dir, "kubectl-sluice")
	page, pageErr := os.ReadFile("../../docs/plans.md")
	stage, err := program.NewStage(t.Context(), t.TempDir(), "guide", io.Discard)
	g.must(errors.Join(pluginErr, pageErr, err))
	t.Cleanup(stage.Kill)
	path := strings.Join([]string{filepath.Dir(plugin), filepath.Dir(pgtest.Program(t, "psql")), os.Getenv("PATH")}, string(filepath.ListSeparator))
	g.stage = stage
	g.env = append(os.Environ(), "PATH="+path, "URL="+db.URL(), "TEAM="+team.String())

	for _, b := range block.FindAllStringSubmatch(string(page), -1) {
		if name := b[2]; name != "" {
			g.must(os.WriteFile(filepath.Join(g.dir, name), []byte(b[3]), 0o600))
			continue
		}
		for _, step := range strings.Split("\n"+b[3], "\n$ ")[1:] {
			command, want, _ := strings.Cut(step, "\n")
			g.run(command, want)
		}
	}
	if g.enforcer == nil {
		t.Error("the guide starts no enforcer")
	}
}

func (g *guide) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// run runs a command, which must print what the guide shows, apart from spaces and the parts that an ellipsis leaves out.
// The guide may be pasted as one block, so a command gets one attempt. Only a sleep allows more, and is skipped in return.
func (g *guide) run(command, want string) {
	if flags, ok := strings.CutPrefix(command, "enforcer "); ok {
		g.start(strings.TrimSuffix(flags, " &"))
		return
	}
	if strings.HasPrefix(command, "sleep ") {
		g.paused = true
		return
	}
	if g.enforcer != nil {
		command = strings.NewReplacer("127.0.0.1:8080", g.enforcer.HTTP, "127.0.0.1:9090", g.enforcer.Admin).Replace(command)
	}
	pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(withoutSpaces(want)), "…", ".*") + "$")
	attempt := func() error {
		out, err := g.shell(command)
		if err != nil || strings.Contains(out, "Warning") || want != "" && !pattern.MatchString(withoutSpaces(out)) {
			return errors.Join(err, fmt.Errorf("%s prints\n%s\nwant\n%s", command, out, want))
		}
		return nil
	}
	g.paused = g.paused && want != ""
	if g.paused {
		g.must(g.stage.Eventually(command, attempt))
	} else {
		g.must(attempt())
	}
}

func withoutSpaces(text string) string { return strings.Join(strings.Fields(text), "") }

func (g *guide) shell(command string) (string, error) {
	cmd := exec.CommandContext(g.t.Context(), "bash", "-c", command)
	cmd.Dir = g.dir
	cmd.Env = g.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// start starts the enforcer with the flags of the guide, but on free ports.
func (g *guide) start(flags string) {
	binary, buildErr := build()
	words, err := g.shell(`printf '%s\n' ` + strings.ReplaceAll(flags, "--policies ", `--policies "$PWD"/`))
	g.must(errors.Join(buildErr, err))
	pool, err := g.stage.LaunchPool(program.PoolOptions{Size: 1, Binary: binary, Flags: strings.Fields(words)})
	g.must(err)
	g.enforcer = pool[0]
}
