package tablesync

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

var customers, partners = table.Name{Namespace: "shop", Name: "customers"}, table.Name{Namespace: "shop", Name: "partners"}

// enforcer is a running Syncer, with the inputs that a test can change.
type enforcer struct {
	*Syncer
	t             *testing.T
	names         atomic.Pointer[[]table.Name]
	budget, ahead atomic.Int64
	polls         atomic.Int64 // calls of Wanted
	loads         atomic.Int64 // whole tables that were put in force
	changes       atomic.Int64 // calls of Changing
}

// wanted returns the tables, of which the policies read the column plan.
func (e *enforcer) wanted() map[table.Name]table.Reads {
	e.polls.Add(1)
	all := map[table.Name]table.Reads{}
	for _, name := range *e.names.Load() {
		all[name] = table.Reads{Columns: []string{"plan"}}
	}
	return all
}

// Write counts the loads in the log.
func (e *enforcer) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "loaded a table") {
		e.loads.Add(1)
	}
	return e.t.Output().Write(line)
}

func start(t *testing.T, url string, names ...table.Name) *enforcer {
	e := &enforcer{t: t}
	e.want(names...)
	e.budget.Store(256 << 20)
	e.Syncer = New(Options{
		Source: postgres.Source{URL: url}, Tables: &table.Set{}, Log: slog.New(slog.NewTextHandler(e, nil)),
		Pool: "eu", Wanted: e.wanted, Changing: func(table.Name, *table.Table, *table.Table) { e.changes.Add(1) },
		MaxBytes: func(string) int64 { return e.budget.Load() },
		Now:      func() limit.Instant { return limit.InstantOf(time.Now()).Add(limit.Span(e.ahead.Load())) },
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); e.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	return e
}

func (e *enforcer) want(names ...table.Name) { e.names.Store(&names) }

// unless returns an error with a message, unless ok is true.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// plans describes the rows a, b and c of a table, such as "a=pro c=free".
func (e *enforcer) plans(name table.Name) string {
	rows := e.Tables.Of(name).Load()
	if rows == nil {
		return "missing"
	}
	var all []string
	for _, key := range []string{"a", "b", "c"} {
		if row, ok := rows.Find(key); ok {
			all = append(all, key+"="+row.Get("plan"))
		}
	}
	return strings.Join(all, " ")
}

func (e *enforcer) expect(want string) {
	e.t.Helper()
	if got := e.plans(customers); got != want {
		e.t.Fatalf("the table has %q, want %q", got, want)
	}
}

func (e *enforcer) await(name table.Name, want string) {
	e.t.Helper()
	wait.For(e.t, "the rows", func() error {
		got := e.plans(name)
		return unless(got == want, "%v has %q, want %q: %+v", name, got, want, e.Status())
	})
}

// awaitStatus waits for a status of the first table.
func (e *enforcer) awaitStatus(ok func(Status) bool) (s Status) {
	e.t.Helper()
	wait.For(e.t, "a status", func() error { s = e.Status()[0]; return unless(ok(s), "the status is %+v", s) })
	return s
}

// awaitPolls waits until some whole polls have passed.
func (e *enforcer) awaitPolls(n int64) {
	e.t.Helper()
	until := e.polls.Load() + n + 1
	wait.For(e.t, "polls", func() error { return unless(e.polls.Load() >= until, "the enforcer does not poll") })
}

// team writes tables.
type team struct {
	t    *testing.T
	conn *pgx.Conn
}

func connect(t *testing.T, url string) team {
	t.Helper()
	conn, err := postgres.Source{URL: url}.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return team{t, conn}
}

func (w team) exec(sql string, args ...any) {
	w.t.Helper()
	if _, err := w.conn.Exec(w.t.Context(), sql, args...); err != nil {
		w.t.Fatal(err)
	}
}

func (w team) number(sql string) (n int64) {
	w.t.Helper()
	if err := w.conn.QueryRow(w.t.Context(), sql).Scan(&n); err != nil {
		w.t.Fatal(err)
	}
	return n
}

// put writes a row with a plan. The plan "" deletes it.
func (w team) put(name table.Name, key, plan string) {
	w.t.Helper()
	w.exec("SELECT sluice.put_row($1, $2, $3, CASE WHEN $4 <> '' THEN jsonb_build_object('plan', $4) END)", name.Namespace, name.Name, key, plan)
}

// replace makes the result of a query the content of customers.
func (w team) replace(query string) {
	w.t.Helper()
	w.exec("CREATE TEMPORARY TABLE sluice_rows (key text, data jsonb) ON COMMIT DROP; INSERT INTO sluice_rows " + query +
		"; SELECT sluice.replace_rows('shop', 'customers', force => true)")
}

// many is a query for the row a and n further ones, all with one plan.
func many(n int, plan string) string {
	return fmt.Sprintf(`SELECT coalesce(nullif(i, 0)::text, 'a'), '{"plan": "%s"}' FROM generate_series(0, %d) i`, plan, n)
}
