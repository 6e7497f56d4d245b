package postgres

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// openBackends leaves a pooler with some idle connections to its server.
func openBackends(t *testing.T, url string, n int) {
	t.Helper()
	for range n {
		conn, err := pgx.Connect(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(context.Background())
		if _, err := conn.Exec(t.Context(), "BEGIN"); err != nil {
			t.Fatal(err)
		}
		defer conn.Exec(context.Background(), "COMMIT")
	}
}

func TestSettingsApplyBehindAnyPooler(t *testing.T) {
	suite.Only(t, suite.Integration)
	for name, settings := range map[string][]string{
		"session":                     {"pool_mode = session"},
		"session, no reset":           {"pool_mode = session", "server_reset_query ="},
		"transaction":                 {"pool_mode = transaction"},
		"transaction, round robin":    {"pool_mode = transaction", "server_round_robin = 1"},
		"transaction, always a reset": {"pool_mode = transaction", "server_reset_query_always = 1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := pgtest.Bouncer(t, pgtest.Database(t), settings...)
			openBackends(t, url, 3)
			conn := mustConnect(t, url)
			for range 4 {
				var timeout string
				b := &pgx.Batch{}
				b.Queue("SELECT current_setting($1)", "statement_timeout").QueryRow(func(row pgx.Row) error { return row.Scan(&timeout) })
				if err := Send(t.Context(), conn, b); err != nil || timeout != "30s" {
					t.Fatalf("the timeout is %q, with the error %v", timeout, err)
				}
				wantValue(t, conn, "SHOW statement_timeout", "0") // as for the pooler's other clients
			}
		})
	}
}

func TestEnforcersMigrateThroughAPoolerAtOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	s := Source{URL: pgtest.Bouncer(t, pgtest.Database(t), "pool_mode = transaction", "default_pool_size = 2")}
	var enforcers sync.WaitGroup
	for range 6 {
		enforcers.Go(func() { wantProblem(t, tryConnect(t, s), "") })
	}
	enforcers.Wait()
}
