package dbsync

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
)

// runDocumented runs the command of docs/postgres.md that begins with a program.
func runDocumented(t *testing.T, program, url, dir string) {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/postgres.md")
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^    ` + program + ` (.*)$`).FindSubmatch(page)
	if line == nil {
		t.Fatalf("the page has no command with %s", program)
	}
	eventually(t, func() string {
		cmd := exec.CommandContext(t.Context(), pgtest.Program(t, program), strings.Fields(strings.ReplaceAll(string(line[1]), `"$URL"`, url))...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil && !strings.Contains(string(out), "deadlock detected") { // after which the page says to run it again
			t.Fatalf("%s: %v\n%s", line[0], err, out)
		}
		return unless(err == nil, "%s", out)
	})
}

func TestTheDocumentedRestoreWhileEnforcersRun(t *testing.T) {
	t.Parallel()
	for name, replaced := range map[string]bool{"the same database": false, "a new database": true} {
		t.Run(name, func(t *testing.T) {
			server, dir := pgtest.Start(t), t.TempDir()
			server.Exec("CREATE DATABASE counts")
			url := strings.Replace(server.URL(), "/postgres?", "/counts?", 1)
			retired, eu := start(t, url, "retired"), start(t, url, "eu")
			retired.spend(perPool, "earlier", 700)
			eu.spend(perPool, "active", 100)
			awaitBill(t, url, "eu pool active 100, retired pool earlier 700")
			retired.stop()
			runDocumented(t, "pg_dump", url, dir)

			eu.spend(perPool, "active", 20)
			if replaced {
				server.Exec("DROP DATABASE counts WITH (FORCE)")
				server.Exec("CREATE DATABASE counts")
				awaitBill(t, url, "eu pool active 120") // the enforcer has created the schema again
			}
			runDocumented(t, "pg_restore", url, dir)
			eu.spend(perPool, "later", 3)
			awaitBill(t, url, "eu pool active 120, eu pool later 3, retired pool earlier 700")
		})
	}
}
