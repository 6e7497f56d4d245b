package denialsync

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

func sumAt(at time.Time, key string) denial.Sum {
	return denial.Sum{
		Name: denial.Name{Namespace: "shop", Policy: "web", Limit: "logins"}, Client: []string{denial.Hash(key)}, Reason: denial.UsedUp,
		Count: 3, First: at, Last: at.Add(time.Second), Node: "a",
	}
}

func newWriter(t *testing.T, url string) *Writer {
	w := New(postgres.Source{URL: url}, "eu", slog.New(slog.NewTextHandler(t.Output(), nil)))
	w.stopTimeout = time.Hour // a busy machine needs seconds to create the schema
	t.Cleanup(w.connection.Close)
	return w
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantRows(t *testing.T, w *Writer, sql string, want ...string) {
	t.Helper()
	must(t, w.connection.Connect(t.Context()))
	rows, _ := w.connection.Conn.Query(t.Context(), "SELECT r::text FROM ("+sql+") r")
	if got, err := pgx.CollectRows(rows, pgx.RowTo[string]); err != nil || !slices.Equal(got, want) {
		t.Errorf("%s: %q, %v; want %q", sql, got, err, want)
	}
}

func TestTheViewHasTheSumsOfTheLog(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWriter(t, pgtest.Database(t))
	noon := time.Date(2026, time.March, 2, 12, 0, 0, 0, time.UTC)
	plain := sumAt(noon, "bö")
	plain.Key = "b\x00ö'"
	plain.Shadow = true
	plain.Rate = "5/1m"
	plain.Until = noon.Add(time.Minute)
	plain.RequestID = "r"
	plain.TraceID = "t"
	w.Add([]denial.Sum{sumAt(noon, "alice"), plain})
	ctx, stop := context.WithCancel(t.Context())
	stop()
	w.Run(ctx) // an enforcer that stops writes what it has

	const columns = "SELECT pool, namespace, policy, limit_name, key, reason, shadow, rate, denied, last_at - first_at AS a, retry_at - first_at AS b, request_id, trace_id, enforcer"
	wantRows(t, w, columns+" FROM sluice.denials WHERE sluice.key_hash('alice') = ANY (hashes)", "(eu,shop,web,logins,,used_up,f,,3,00:00:01,,,,a)")
	wantRows(t, w, columns+" FROM sluice.denials WHERE sluice.key_hash('bö') = ANY (hashes)", "(eu,shop,web,logins,b\uFFFDö',used_up,t,5/1m,3,00:00:01,00:01:00,r,t,a)")
}

func TestAnOutageCountsNothingTwiceAndHidesNothing(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWriter(t, pgtest.Database(t))
	for i := range maxRows + 5 {
		w.Add([]denial.Sum{sumAt(time.Now(), fmt.Sprint(i))})
	}
	must(t, w.write(t.Context(), w.next(0))) // as if the confirmation were lost
	_, err := w.connection.Conn.Exec(t.Context(), "SELECT pg_terminate_backend(pg_backend_pid())")
	if err == nil || w.writeAll(t.Context()) == nil {
		t.Fatal("the connection has survived")
	}
	must(t, w.writeAll(t.Context()))
	wantRows(t, w, "SELECT reason, count(*), sum(denied) FROM sluice.denials GROUP BY 1 ORDER BY 1", "(omitted,1,15)", fmt.Sprintf("(used_up,%d,%d)", maxRows, 3*maxRows))
}

func TestTheCleanupDeletesOldDenials(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWriter(t, pgtest.Database(t))
	day := 24 * time.Hour
	w.Add([]denial.Sum{sumAt(time.Now().Add(-31*day), "old"), sumAt(time.Now().Add(-29*day), "new")})
	must(t, w.writeAll(t.Context()))
	must(t, postgres.Maintain(t.Context(), w.connection.Conn, time.Now()))
	wantRows(t, w, "SELECT hashes[1] FROM sluice.denials", "("+denial.Hash("new")+")")
}
