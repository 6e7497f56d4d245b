package postgres

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// connectBare connects without a migration.
func connectBare(t *testing.T, text string, tracer pgx.QueryTracer) *pgx.Conn {
	t.Helper()
	config, err := pgx.ParseConfig(text)
	if err != nil {
		t.Fatal(err)
	}
	config.Tracer = tracer
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func mustExec(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), sql); err != nil {
		t.Fatal(err)
	}
}

// migrate brings a database to the version of the last step.
func migrate(ctx context.Context, conn *pgx.Conn, steps []string) error {
	if err := makeUsable(ctx, conn, steps); err != nil {
		return err
	}
	_, err := upgrade(ctx, conn, steps, "0")
	return err
}

type queryCounter int

func (*queryCounter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
func (c *queryCounter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	*c++
	return ctx
}

func TestMigrationsHaveNoGap(t *testing.T) {
	if files, err := migrationFiles.ReadDir("migrations"); err != nil || len(files) != len(migrations()) {
		t.Errorf("%d files make %d versions (%v): name them 1.sql, 2.sql, and so on", len(files), len(migrations()), err)
	}
}

func TestManyEnforcersMigrateAtOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	database := pgtest.Database(t)
	var conns []*pgx.Conn
	for range 8 {
		conns = append(conns, connectBare(t, database+"&default_transaction_isolation=serializable", nil))
	}
	var all sync.WaitGroup
	for _, conn := range conns {
		all.Go(func() { wantProblem(t, migrate(t.Context(), conn, migrations()), "") })
	}
	all.Wait()
	wantValue(t, conns[0], "SELECT version FROM sluice.schema_version", fmt.Sprint(len(migrations())))

	var queries queryCounter
	wantProblem(t, makeUsable(t.Context(), connectBare(t, database, &queries), migrations()), "")
	if queries != 1 {
		t.Errorf("a current schema takes %d queries, want 1", queries)
	}
}

// A query takes its snapshot before it looks for its table. The test drops the table, so that the query waits for a lock
// between these two steps.
func TestTheSchemaIsCreatedAfterTheSnapshot(t *testing.T) {
	suite.Only(t, suite.Integration)
	database := pgtest.Database(t)
	first := mustConnect(t, database)
	second := connectBare(t, database+"&default_transaction_isolation=serializable", nil)

	done := make(chan error, 1)
	wantProblem(t, inTransaction(t.Context(), first, func(tx pgx.Tx) error {
		mustExec(t, first, "DROP SCHEMA sluice CASCADE")
		go func() { done <- makeUsable(t.Context(), second, migrations()) }()
		wait.Until(t, "the second enforcer waits for the table", func() (waits bool) {
			const sql = "SELECT pg_backend_pid() = ANY (pg_blocking_pids($1))"
			return tx.QueryRow(t.Context(), sql, second.PgConn().PID()).Scan(&waits) == nil && waits
		})
		return createVersionTable(t.Context(), tx)
	}), "")

	wantProblem(t, <-done, "")
	wantValue(t, first, "SELECT version FROM sluice.schema_version", fmt.Sprint(len(migrations())))
}

// A dump or a restore that began between two transactions would meet half a schema.
func TestANewSchemaAppearsAtOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	conn := connectBare(t, pgtest.Database(t), nil)
	wantProblem(t, migrate(t.Context(), conn, slices.Concat(migrations(), []string{"SELECT 1/0"})), "division by zero")
	wantValue(t, conn, "SELECT version FROM sluice.schema_version", "0")
}

func TestReleasesShareASchema(t *testing.T) {
	suite.Only(t, suite.Integration)
	database := pgtest.Database(t)
	conn := mustConnect(t, database)
	next := slices.Concat(migrations(), []string{"CREATE TABLE sluice.later () -- without a semicolon"})

	wantProblem(t, migrate(t.Context(), conn, slices.Concat(next, []string{"SELECT 1/0"})), "division by zero")
	wantValue(t, conn, "SELECT to_regclass('sluice.later') IS NULL", "t")

	wantProblem(t, migrate(t.Context(), conn, next), "")
	wantProblem(t, tryConnect(t, Source{URL: database}), "")
	wantValue(t, conn, "SELECT version FROM sluice.schema_version", fmt.Sprint(len(next)))

	breaking := slices.Concat(next, []string{fmt.Sprint("UPDATE sluice.schema_version SET oldest = ", len(next))})
	wantProblem(t, migrate(t.Context(), conn, breaking), "")
	wantProblem(t, migrate(t.Context(), conn, next), "")
	wantProblem(t, tryConnect(t, Source{URL: database}), "a later release of Sluice has changed the schema")
}

func TestRolesThatWereBoundEarlierSeeTheDenials(t *testing.T) {
	suite.Only(t, suite.Integration)
	database := pgtest.Database(t)
	conn := connectBare(t, database, nil)
	role := "team_" + urlOf(t, database).Path[1:]
	wantProblem(t, migrate(t.Context(), conn, migrations()[:3]), "")
	_, err := conn.Exec(t.Context(), fmt.Sprintf("CREATE ROLE %s; SELECT sluice.bind_role('%[1]s', 'shop'); INSERT INTO sluice.role_bindings VALUES ('gone', 'shop')", role))
	wantProblem(t, err, "")
	wantProblem(t, migrate(t.Context(), conn, migrations()), "")
	wantValue(t, conn, "SELECT has_table_privilege('"+role+"', 'sluice.denials', 'SELECT')", "t")
}

func TestARoleWithoutCreate(t *testing.T) {
	suite.Only(t, suite.Integration)
	u := urlOf(t, pgtest.Database(t))
	owner := connectBare(t, u.String(), nil)
	role := "role_of_" + u.Path[1:]
	mustExec(t, owner, "CREATE ROLE "+role+" LOGIN PASSWORD 'p'")
	u.User = url.UserPassword(role, "p")
	wantProblem(t, tryConnect(t, Source{URL: u.String()}), "CREATE SCHEMA sluice AUTHORIZATION")
	mustExec(t, owner, "CREATE SCHEMA sluice AUTHORIZATION "+role)
	wantValue(t, mustConnect(t, u.String()), "SELECT count(*) FROM sluice.records", "0")
}

func TestAnotherLoginCannotKeepAnEnforcerOut(t *testing.T) {
	suite.Only(t, suite.Integration)
	database := pgtest.Database(t)
	other := connectBare(t, database, nil)
	wantProblem(t, migrate(t.Context(), other, migrations()[:usableVersion]), "")
	mustExec(t, other, "SELECT pg_advisory_lock(x'736c756963650001'::bigint)") // as release 0.4 takes it for a migration
	mustExec(t, other, "BEGIN; SELECT FROM sluice.usage")

	conn := mustConnect(t, database)
	wantValue(t, conn, "SELECT count(*) FROM sluice.records", "0")
	wantProblem(t, Source{URL: database}.Migrate(t.Context()), "end the long transactions")
	wantProblem(t, Maintain(t.Context(), conn, march), "")
	mustExec(t, other, "COMMIT")
	wantProblem(t, Source{URL: database}.Migrate(t.Context()), "")
	wantValue(t, conn, "SELECT version FROM sluice.schema_version", fmt.Sprint(len(migrations())))
}

func TestARoleThatCannotMigrateKeepsAllOfVersion5(t *testing.T) {
	suite.Only(t, suite.Integration)
	u := urlOf(t, pgtest.Database(t))
	owner := connectBare(t, u.String(), nil)
	wantProblem(t, migrate(t.Context(), owner, migrations()[:5]), "")
	role := "role_of_" + u.Path[1:]
	mustExec(t, owner, "CREATE ROLE "+role+" LOGIN PASSWORD 'p'")
	for _, right := range []string{"USAGE ON", "ALL ON ALL TABLES IN", "EXECUTE ON ALL FUNCTIONS IN"} {
		mustExec(t, owner, "GRANT "+right+" SCHEMA sluice TO "+role)
	}
	mustExec(t, owner, "INSERT INTO sluice.overlap_search VALUES (repeat('0', 32)::uuid)")
	u.User = url.UserPassword(role, "p")
	wantProblem(t, Source{URL: u.String()}.Migrate(t.Context()), "connect as the role that owns the schema")

	conn := mustConnect(t, u.String())
	wantProblem(t, Maintain(t.Context(), conn, march), "")
	wantValue(t, conn, "SELECT count(*) FROM sluice.overlap_search", "0")
	var hasReaders bool
	b := &pgx.Batch{}
	QueueHasReaders(b, &hasReaders)
	if err := Send(t.Context(), conn, b); err != nil || !hasReaders {
		t.Errorf("sluice.table_readers is not used (error %v)", err)
	}
}
