package dbsync

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// documented returns the command of docs/postgres.md or docs/upgrade.md that begins with some words.
func documented(t *testing.T, start, url, dir string) *exec.Cmd {
	t.Helper()
	var pages []byte
	for _, name := range []string{"postgres.md", "upgrade.md"} {
		page, err := os.ReadFile("../../../../docs/" + name)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, page...)
	}
	program, _, _ := strings.Cut(start, " ")
	line := regexp.MustCompile(`(?m)^    ` + start + `.*$`).FindSubmatch(pages)
	if line == nil {
		t.Fatalf("the pages have no command with %s", start)
	}
	command := strings.Replace(string(line[0]), program, pgtest.Program(t, program), 1)
	cmd := exec.CommandContext(t.Context(), "sh", "-c", command)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "URL="+url)
	return cmd
}

func runDocumented(t *testing.T, start, url, dir string) {
	t.Helper()
	wait.For(t, "the restore", func() error {
		cmd := documented(t, start, url, dir)
		out, err := cmd.CombinedOutput()
		if err != nil && !strings.Contains(string(out), "deadlock detected") { // after which the page says to run it again
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
		return unless(err == nil, "%s", out)
	})
}

func TestTheDocumentedRestoreWhileEnforcersRun(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for name, replaced := range map[string]bool{"the same database": false, "a new database": true} {
		t.Run(name, func(t *testing.T) {
			server := pgtest.Start(t)
			dir := t.TempDir()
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
			runDocumented(t, "pg_restore --clean", url, dir)
			eu.spend(perPool, "later", 3)
			awaitBill(t, url, "eu pool active 120, eu pool later 3, retired pool earlier 700")
		})
	}
}

func TestTheDocumentedRestoreOfAnEarlierRelease(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	earlier := pgtest.Database(t)
	url := pgtest.Database(t)
	dir := t.TempDir()
	sql, err := os.ReadFile("testdata/schema-2.sql")
	if err == nil {
		_, err = connect(t, earlier).Exec(t.Context(), string(sql))
	}
	if err != nil {
		t.Fatal(err)
	}
	runDocumented(t, "pg_dump", earlier, dir)
	asia := start(t, url, "asia", inMarch2021)
	runDocumented(t, "pg_restore --no-owner", url, dir)
	runDocumented(t, "psql", url, dir)
	asia.spend(perPool, "carol", 1)
	awaitBill(t, url, "asia pool carol 1, eu pool alice 30, us pool alice 12, * global alice 42, * global bob 6")
	awaitLines(t, url, "SELECT count(*)::text FROM sluice.tables", "0")
	awaitLines(t, url, "SELECT (version >= 6)::text FROM sluice.schema_version", "true")
}

func TestTheDocumentedRestoresStopAtTheViewsOfUsers(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	dir := t.TempDir()
	conn, err := postgres.Source{URL: url}.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	runDocumented(t, "pg_dump", url, dir)
	runDocumented(t, "pg_restore --no-owner", url, dir)
	for _, own := range []struct{ kind, name, definition string }{
		{"VIEW", "public.invoices", "AS SELECT * FROM sluice.usage"},
		{"VIEW", "sluice.invoices", "AS SELECT * FROM sluice.usage"}, // the default schema of a role named sluice
		{"VIEW", "sluice.warnings", "AS SELECT * FROM sluice.crossings_at(now())"},
		{"MATERIALIZED VIEW", "public.warnings", "AS SELECT * FROM sluice.crossings_at(now())"},
		{"FUNCTION", "public.bills()", "RETURNS SETOF sluice.usage LANGUAGE sql AS 'TABLE sluice.usage'"},
	} {
		if _, err := conn.Exec(t.Context(), "CREATE "+own.kind+" "+own.name+" "+own.definition); err != nil {
			t.Fatal(err)
		}
		for _, restore := range []string{"pg_restore --clean", "psql"} {
			if out, err := documented(t, restore, url, dir).CombinedOutput(); err == nil || !strings.Contains(string(out), own.name) {
				t.Errorf("%s does not stop and name %s (error %v):\n%.500s", restore, own.name, err, out)
			}
		}
		if _, err := conn.Exec(t.Context(), "DROP "+own.kind+" "+own.name); err != nil {
			t.Fatalf("%s has not survived: %v", own.name, err)
		}
	}
	runDocumented(t, "psql", url, dir)
}

// The restored database has the enforcer's last heartbeat, but not its last write, and no connection has closed.
func TestARestoreBetweenTwoHeartbeats(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for name, tc := range map[string]struct {
		pooled bool
		backUp func(*testing.T, *pgtest.Server) (restore func())
	}{
		"a dump": {false, func(t *testing.T, s *pgtest.Server) func() {
			dir := t.TempDir()
			runDocumented(t, "pg_dump", s.URL(), dir)
			return func() { runDocumented(t, "pg_restore --clean", s.URL(), dir) }
		}},
		"another server behind a pooler": {true, func(_ *testing.T, s *pgtest.Server) func() {
			older := s.Backup()
			return func() { s.Restore(older) }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			server := pgtest.Start(t)
			url := server.URL()
			if tc.pooled {
				url = pgtest.Bouncer(t, url, "pool_mode = transaction")
			}
			eu := prepare(t, url, "eu")
			eu.setLimits(perPool) // a poll for Global limits would meet the stopped server
			eu.run().spend(perPool, "alice", 100)
			awaitBill(t, server.URL(), "eu pool alice 100")

			eu.ahead.Store(-int64(limit.Minute)) // no heartbeat is due
			restore := tc.backUp(t, server)
			eu.spend(perPool, "alice", 20)
			awaitBill(t, server.URL(), "eu pool alice 120")
			restore()
			eu.ahead.Store(0)
			awaitBill(t, server.URL(), "eu pool alice 120")
		})
	}
}
