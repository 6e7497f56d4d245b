package postgres

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
)

// The file migrations/N.sql changes the schema from version N-1 to N. A released file never changes.
//
// Enforcers of earlier releases go on using the new schema, in a rollout and after a rollback. A migration that
// breaks them must lock them out with UPDATE sluice.schema_version SET oldest = N.
//
//go:embed migrations/*.sql
var migrationFiles embed.FS

// migrationLock is the key of the advisory lock for migrations: "sluice" and 1.
const migrationLock = 0x736c75696365_0001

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

// migrate applies the steps that the database lacks. If it lacks none, that takes one query.
func migrate(ctx context.Context, conn *pgx.Conn, steps []string) error {
	var found schemaVersion
	err := conn.QueryRow(ctx, selectVersion, pgx.QueryExecModeExec).Scan(&found.version, &found.oldest)
	if err != nil && code(err) != undefinedTable {
		return err
	}
	if found.version < len(steps) {
		// Under a stricter isolation, the transaction would not see what the previous holder of the lock has done.
		err := pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) (err error) {
			found, err = upgrade(ctx, tx, steps)
			return err
		})
		if err != nil {
			return fmt.Errorf("cannot migrate the schema sluice: %w", err)
		}
	}
	if found.oldest > len(steps) {
		return fmt.Errorf("a later release of Sluice has changed the schema to version %d, and this enforcer knows only version %d: upgrade it",
			found.version, len(steps))
	}
	return nil
}

// upgrade waits for other enforcers that migrate, and applies the steps that are still missing.
func upgrade(ctx context.Context, tx pgx.Tx, steps []string) (found schemaVersion, err error) {
	// The wait for the lock has the usual timeout. A migration of a large table may take longer.
	if _, err := tx.Exec(ctx, fmt.Sprintf("%s; SELECT pg_advisory_xact_lock(%d); SET LOCAL statement_timeout = 0", setLocally, int64(migrationLock))); err != nil {
		return found, err
	}
	if err := createVersionTable(ctx, tx); err != nil {
		return found, err
	}
	err = tx.QueryRow(ctx, selectVersion, pgx.QueryExecModeExec).Scan(&found.version, &found.oldest)
	if err != nil || found.version >= len(steps) {
		return found, err
	}
	script := strings.Join(steps[found.version:], "\n;\n")
	_, err = tx.Exec(ctx, fmt.Sprintf("%s\n;\nUPDATE sluice.schema_version SET version = %d", script, len(steps)))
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
			return errors.New("the role may not create it: run CREATE SCHEMA sluice AUTHORIZATION role_name as the owner of the database")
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
