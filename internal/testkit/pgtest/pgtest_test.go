package pgtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// count returns the number of rows of the table "things", or "" if the server does not answer in time.
func count(t *testing.T, url string, timeout time.Duration) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	conn, err := pgconn.Connect(ctx, url)
	if err != nil {
		return ""
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, "SELECT count(*) FROM things").ReadAll()
	if err != nil {
		return ""
	}
	return string(results[0].Rows[0][0])
}

func TestFaults(t *testing.T) {
	suite.Only(t, suite.Integration)
	server := pgtest.Start(t)
	proxy := pgtest.NewProxy(t, server.URL(), time.Millisecond)
	server.Exec("CREATE TABLE things AS SELECT 1")
	backup := server.Backup()
	server.Exec("INSERT INTO things VALUES (2)")
	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"Freeze", server.Freeze, ""},
		{"Thaw", server.Thaw, "2"},
		{"Cut", proxy.Cut, ""},
		{"Heal", proxy.Heal, "2"},
		{"Kill", server.Kill, ""},
		{"Restart", server.Restart, "2"},
		{"Restore", func() { server.Restore(backup) }, "1"},
	} {
		step.do()
		timeout := time.Minute
		if step.want == "" {
			timeout = 200 * time.Millisecond
		}
		if got := count(t, proxy.URL(), timeout); got != step.want {
			t.Errorf("after %s, the count is %q, want %q", step.name, got, step.want)
		}
	}
}
