package dbsync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// obstacleSQL runs a statement within each migration to version 5.
const obstacleSQL = `
CREATE FUNCTION public.obstacle() RETURNS event_trigger LANGUAGE plpgsql AS $$
BEGIN
    IF to_regclass('sluice.moved_periods') IS NOT NULL THEN
        %s;
    END IF;
END $$;
CREATE EVENT TRIGGER obstacle ON ddl_command_end EXECUTE FUNCTION public.obstacle()`

func mustExec(t *testing.T, url, sql string) {
	t.Helper()
	if _, err := connect(t, url).Exec(t.Context(), sql); err != nil {
		t.Fatal(err)
	}
}

// obstructedDatabase returns a database of an earlier release with obstacleSQL.
func obstructedDatabase(t *testing.T, statement string) (url string) {
	t.Helper()
	dump, err := os.ReadFile("testdata/schema-2.sql")
	if err != nil {
		t.Fatal(err)
	}
	url = pgtest.Database(t)
	mustExec(t, url, string(dump))
	mustExec(t, url, fmt.Sprintf(obstacleSQL, statement))
	return url
}

// awaitMigrationProblem waits until the reported problem contains a text, or for "" until there is none.
func (n *node) awaitMigrationProblem(want string) {
	n.t.Helper()
	wait.For(n.t, "the state of the migration", func() error {
		got := n.report().Database.Migration
		return unless(strings.Contains(got, want) && (got == "") == (want == ""), "the problem is %q, want %q", got, want)
	})
}

func TestBillingContinuesAfterAFailedMigration(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for name, tc := range map[string]struct {
		statement, want string
		pooled          bool
	}{
		"an error":                 {"RAISE disk_full", "disk_full", false},
		"an error behind a pooler": {"RAISE disk_full", "disk_full", true},
		"a lost connection":        {"PERFORM pg_terminate_backend(pg_backend_pid())", "see the log of the server", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := obstructedDatabase(t, tc.statement)
			if tc.pooled {
				url = pgtest.Bouncer(t, url, "pool_mode = transaction")
			}
			asia := start(t, url, "asia")
			asia.awaitMigrationProblem(tc.want)
			asia.spend(perPool, "carol", 7)
			awaitLines(t, url, "SELECT tokens::text FROM sluice.usage WHERE pool = 'asia'", "7")

			mustExec(t, url, "DROP EVENT TRIGGER obstacle")
			asia.awaitMigrationProblem("")
			awaitLines(t, url, "SELECT count(*)::text FROM sluice.moved_periods", "0")
		})
	}
}

func TestAMigrationByAnotherEnforcerClearsTheProblem(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	eu := start(t, pgtest.Database(t), "eu")
	eu.noteMigration(errors.New("another enforcer has the lock"))
	eu.awaitMigrationProblem("")
}

func TestAFailedMigrationBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := &Syncer{Options: Options{Log: slog.New(slog.NewTextHandler(&log, nil))}}
		want := []float64{0, 10, 20, 40, 80, 160, 300, 300}
		var pauses []float64
		last := time.Now()
		s.retryMigration(t.Context(), func(context.Context) error {
			pauses = append(pauses, time.Since(last).Seconds())
			last = time.Now()
			return unless(len(pauses) == len(want), "the disk is full")
		})
		if !slices.Equal(pauses, want) {
			t.Errorf("the pauses are %v seconds, want %v", pauses, want)
		}
		if strings.Count(log.String(), "the disk is full") != 1 {
			t.Errorf("want the cause once in the log:\n%s", &log)
		}
	})
}
