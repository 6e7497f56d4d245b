package postgres

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
)

// The file migrations/N.sql changes the schema from version N-1 to N. A released file changes only if it fails in some databases.
// A new file then makes the same change in the others.
//
// Enforcers of earlier releases go on using the new schema, in a rollout and after a rollback. A migration that
// breaks them must lock them out with UPDATE sluice.schema_version SET oldest = N.
//
//go:embed migrations/*.sql
var migrationFiles embed.FS

const (
	// usableVersion is the oldest version of the schema with which this release counts and bills. Later migrations change objects
	// that any long query of a user can lock, so an enforcer does not wait for them.
	usableVersion = 4

	// lockTimeout is how long these migrations wait for a lock, and so how long they block others. It is below the server's
	// deadlock_timeout, so that the migration gives way.
	lockTimeout = "500ms"

	// The versions that add sluice.separate_periods and sluice.table_readers.
	periodsVersion = 5
	readersVersion = 5
)

// migrations returns the SQL of the versions 1, 2, and so on.
func migrations() (steps []string) {
	for {
		text, err := migrationFiles.ReadFile("migrations/" + strconv.Itoa(len(steps)+1) + ".sql")
		if err != nil {
			return steps
		}
		steps = append(steps, string(text))
	}
}

// schemaVersion is the row of sluice.schema_version.
type schemaVersion struct {
	version int
	oldest  int // an enforcer may use the schema if it knows this version
}

const selectVersion = "SELECT version, oldest FROM sluice.schema_version"

// QueueIsCurrent adds a query that finds out whether the schema has all migrations of this release.
func QueueIsCurrent(b *pgx.Batch, current *bool) { queueHasVersion(b, len(migrations()), current) }

// QueueHasReaders adds a query that finds out whether the schema has sluice.table_readers.
func QueueHasReaders(b *pgx.Batch, has *bool) { queueHasVersion(b, readersVersion, has) }

func queueHasVersion(b *pgx.Batch, version int, has *bool) {
	b.Queue("SELECT version >= $1 FROM sluice.schema_version", version).QueryRow(func(row pgx.Row) error { return row.Scan(has) })
}

type querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

func readVersion(ctx context.Context, q querier, lock string) (found schemaVersion, err error) {
	err = q.QueryRow(ctx, selectVersion+lock, pgx.QueryExecModeExec).Scan(&found.version, &found.oldest)
	return found, err
}

// Migrate applies the migrations that Connect leaves out. It uses its own connection, so the others keep working with the older
// schema however it fails. Its error is one line with the cause and the remedy.
func (s Source) Migrate(ctx context.Context) error {
	conn, err := s.Connect(ctx)
	if err != nil {
		return errors.New(Describe(err))
	}
	ctx, cancel := context.WithTimeout(ctx, migrateTimeout)
	defer cancel()
	defer func() { _ = conn.Close(ctx) }()
	if _, err := upgrade(ctx, conn, migrations(), lockTimeout); err != nil {
		return errors.New(Describe(err) + ": " + remedy(err))
	}
	return nil
}

// remedy says what to do about a failed migration.
func remedy(err error) string {
	switch code(err) {
	case lockNotAvailable, deadlockDetected:
		return "if this persists, end the long transactions in pg_stat_activity"
	case insufficientPrivilege:
		return "connect as the role that owns the schema and its tables"
	}
	return "see the log of the server, and fix the cause"
}

// makeUsable creates the schema, or applies the steps up to usableVersion. If the database lacks none of them, that takes one query.
func makeUsable(ctx context.Context, conn *pgx.Conn, steps []string) error {
	found, err := readVersion(ctx, conn, "")
	// Under a stricter isolation, the query can find a table that another enforcer has just created, but not yet its row.
	if code(err) == undefinedTable || errors.Is(err, pgx.ErrNoRows) {
		err = inTransaction(ctx, conn, func(tx pgx.Tx) error { return createVersionTable(ctx, tx) })
		if slices.Contains([]string{uniqueViolation, duplicateSchema, duplicateTable, duplicateObject}, code(err)) { // another enforcer was first
			err = nil
		}
	} else if err != nil {
		return err
	}
	needed := min(usableVersion, len(steps))
	if found.version == 0 { // no query can lock a new schema, so it is created in one transaction
		needed = len(steps)
	}
	if err == nil && found.version < needed {
		found, err = upgrade(ctx, conn, steps[:needed], "0")
	}
	if code(err) != "" {
		err = fmt.Errorf("%w: %s", err, remedy(err))
	}
	if err != nil {
		return fmt.Errorf("cannot migrate the schema sluice: %w", err)
	}
	if found.oldest > len(steps) {
		return fmt.Errorf("a later release of Sluice has changed the schema to version %d, and this enforcer knows only version %d: upgrade it",
			found.version, len(steps))
	}
	return nil
}

// inTransaction runs f with the usual timeouts. Under a stricter isolation, it would not see what the previous holder of a lock has done.
func inTransaction(ctx context.Context, conn *pgx.Conn, f func(pgx.Tx) error) error {
	return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, setLocally); err != nil {
			return err
		}
		return f(tx)
	})
}

// upgrade waits for other enforcers that migrate, and applies the steps that are still missing. They take turns by a lock on
// the version, because any role could hold an advisory lock.
func upgrade(ctx context.Context, conn *pgx.Conn, steps []string, lockTimeout string) (found schemaVersion, err error) {
	err = inTransaction(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "SET LOCAL lock_timeout = '"+lockTimeout+"'"); err != nil {
			return err
		}
		found, err = readVersion(ctx, tx, " FOR UPDATE")
		if err != nil || found.version >= len(steps) {
			return err
		}
		script := strings.Join(steps[found.version:], "\n;\n") // for a large table, it may need longer than the usual timeout
		_, err = tx.Exec(ctx, fmt.Sprintf("SET LOCAL statement_timeout = 0;\n%s\n;\nUPDATE sluice.schema_version SET version = %d", script, len(steps)))
		return err
	})
	return found, err
}

// createVersionTable avoids IF NOT EXISTS, which needs the privilege to create even if the object exists.
func createVersionTable(ctx context.Context, tx pgx.Tx) error {
	var hasSchema, hasTable bool
	err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'sluice'),
		EXISTS (SELECT FROM pg_tables WHERE schemaname = 'sluice' AND tablename = 'schema_version')`,
		pgx.QueryExecModeExec).Scan(&hasSchema, &hasTable)
	if err != nil || hasTable {
		return err
	}
	if !hasSchema {
		if _, err := tx.Exec(ctx, "CREATE SCHEMA sluice"); code(err) == insufficientPrivilege {
			return errors.New("the role may not create it: as the owner of the database, run GRANT role_name TO CURRENT_USER, and CREATE SCHEMA sluice AUTHORIZATION role_name")
		} else if err != nil {
			return err
		}
	}
	_, err = tx.Exec(ctx, `CREATE TABLE sluice.schema_version (
			single  boolean PRIMARY KEY DEFAULT true CHECK (single),
			version integer NOT NULL,
			oldest  integer NOT NULL
		);
		INSERT INTO sluice.schema_version (version, oldest) VALUES (0, 1)`)
	return err
}
