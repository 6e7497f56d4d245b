package postgres

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/pgtest"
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

func TestAPoolerMustBeInSessionMode(t *testing.T) {
	const refused = "set pool_mode = session"
	for name, tc := range map[string]struct {
		settings []string
		idle     int
		want     string
	}{
		"session":                     {[]string{"pool_mode = session"}, 3, ""},
		"transaction":                 {[]string{"pool_mode = transaction"}, 0, refused},
		"transaction, idle backends":  {[]string{"pool_mode = transaction"}, 3, refused},
		"transaction, round robin":    {[]string{"pool_mode = transaction", "server_round_robin = 1"}, 3, refused},
		"transaction, always a reset": {[]string{"pool_mode = transaction", "server_reset_query_always = 1"}, 0, refused},
		"statement":                   {[]string{"pool_mode = statement"}, 0, refused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := Source{URL: pgtest.Bouncer(t, pgtest.Database(t), tc.settings...)}
			openBackends(t, s.URL, tc.idle)
			for range 2 { // the second attempt meets what the first has left behind
				wantProblem(t, tryConnect(t, s), tc.want)
			}
		})
	}
}

func TestEnforcersConnectToAPoolerAtOnce(t *testing.T) {
	s := Source{URL: pgtest.Bouncer(t, pgtest.Database(t), "pool_mode = session")}
	var enforcers sync.WaitGroup
	for range 6 {
		enforcers.Go(func() { wantProblem(t, tryConnect(t, s), "") })
	}
	enforcers.Wait()
}

func TestThePoolersLastSessionIsUsable(t *testing.T) {
	t.Parallel()
	conn := mustConnect(t, pgtest.Bouncer(t, pgtest.Database(t), "pool_mode = session", "default_pool_size = 1"))
	wantValue(t, conn, "SHOW statement_timeout", "30s")
}

// The next client would inherit the locks of a crashed enforcer.
func TestAPoolerMustResetSessions(t *testing.T) {
	t.Parallel()
	s := Source{URL: pgtest.Bouncer(t, pgtest.Database(t), "pool_mode = session", "server_reset_query =")}
	wantProblem(t, tryConnect(t, s), "")
	wantProblem(t, tryConnect(t, s), "server_reset_query")
}
