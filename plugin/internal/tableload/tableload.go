// Package tableload replaces the rows of a table in a pool's database by those of a file, for kubectl sluice table load.
package tableload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/sluice-dev/sluice/internal/format/tablefile"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/postgres"
)

// Options say what to load, and where.
type Options struct {
	// URL is a connection string of libpq. Its environment variables supply what it lacks. No error quotes it.
	URL string

	Namespace, Table string

	// Path is a file with CSV or JSON lines, or "-" for Stdin.
	Path  string
	Stdin io.Reader

	// KeyColumn is "key" by default, or else the first column.
	KeyColumn string

	// Force allows a file that looks like a failed export: it ends within a row, lacks more than half of the rows or a column
	// that a policy reads, or exceeds the budget.
	Force bool

	// Note receives lines for the user: warnings, the end of the file, and notices of the database. It may be nil.
	Note func(string)

	// Progress receives the bytes read so far, and the size of the file, which is 0 for a pipe. It may be nil.
	Progress func(read, size int64)
}

// Result counts the rows of the file, and those that have changed in the table.
type Result struct {
	Rows      int    `json:"rows"`
	KeyColumn string `json:"keyColumn"`
	Added     int64  `json:"added"`
	Changed   int64  `json:"changed"`
	Deleted   int64  `json:"deleted"`
}

// Load makes the table equal to the file, in one transaction. If the file has a bad row, it writes nothing, and its error
// has a line for each.
func Load(ctx context.Context, o Options) (r Result, _ error) {
	if o.Note == nil {
		o.Note = func(string) {}
	}
	if o.URL+os.Getenv("PGHOST")+os.Getenv("PGDATABASE")+os.Getenv("PGSERVICE") == "" {
		return r, errors.New("name the database of the pool: add --postgres-url, or set PGHOST, PGDATABASE, PGUSER and PGPASSWORD")
	}
	in, err := openInput(&o)
	if err != nil {
		return r, err
	}
	defer func() { _ = in.Close() }() // it was only read
	conn, err := postgres.Source{URL: cmp.Or(o.URL, "fallback_application_name=sluice")}.ConnectAsTeam(ctx, o.Note)
	if err != nil {
		return r, fmt.Errorf("connect to the database: %w", err)
	}
	defer func() { _ = conn.Close(ctx) }() // rolls back, unless the transaction has committed
	knowsReaders, err := begin(ctx, conn, &o)
	if err != nil {
		return r, err
	}
	summary, err := copyRows(ctx, conn, in, o.KeyColumn)
	if err != nil {
		return r, fmt.Errorf("%w\nNothing was written", err)
	}
	var reads table.Reads
	if knowsReaders {
		if reads, err = checkFile(ctx, conn, &o, in.name, summary); err != nil {
			return r, fmt.Errorf("%w\nNothing was written", err)
		}
	} else {
		o.Note("Warning: the schema is that of an earlier release, so the columns, the size and the end of the file are not checked. " +
			"Upgrade the enforcers, or see their log for why the migration fails.")
	}
	if summary.Rows == 0 {
		o.Note(fmt.Sprintf("Warning: %s has no rows, so every client is unknown", in.name))
	}
	for _, warning := range summary.Warnings(reads) {
		o.Note("Warning: " + warning)
	}
	o.Note(fmt.Sprintf("Read %s. Comparing the table with the file.", summary))
	r.Rows = summary.Rows
	r.KeyColumn = summary.Key
	err = conn.QueryRow(ctx, "SELECT added, changed, deleted FROM sluice.replace_rows($1, $2, $3)", o.Namespace, o.Table, o.Force).Scan(&r.Added, &r.Changed, &r.Deleted)
	if err != nil {
		return Result{}, fmt.Errorf("%w\nNothing was written", explain(err))
	}
	if _, err := conn.Exec(ctx, "COMMIT"); err != nil {
		return Result{}, fmt.Errorf("commit: %w\nThe rows may or may not be written: it is safe to load the file again", explain(err))
	}
	return r, nil
}

// input is a file that reports how much of it has been read.
type input struct {
	io.ReadCloser
	name       string
	read, size int64
	progress   func(read, size int64)
}

func openInput(o *Options) (*input, error) {
	if o.Path == "-" && o.Stdin != nil {
		return &input{ReadCloser: io.NopCloser(o.Stdin), name: "standard input", progress: o.Progress}, nil
	}
	file, err := os.Open(o.Path)
	if err != nil {
		return nil, err
	}
	in := &input{ReadCloser: file, name: o.Path, progress: o.Progress}
	if info, err := file.Stat(); err == nil {
		in.size = info.Size()
	}
	return in, nil
}

func (in *input) Read(p []byte) (int, error) {
	n, err := in.ReadCloser.Read(p)
	in.read += int64(n)
	if in.progress != nil {
		in.progress(in.read, in.size)
	}
	return n, err
}

// accessSQL returns the role, whether the schema has tables, whether the role may write them and create a temporary one, and whether the
// schema knows the readers of tables. It reads only the catalog, because a role without any binding cannot look up a name in the schema.
const accessSQL = `
SELECT current_user::text, count(*) > 0, bool_and(has_schema_privilege(n.oid, 'USAGE') AND has_function_privilege(p.oid, 'EXECUTE')) IS TRUE,
    has_database_privilege(current_database(), 'TEMPORARY'), bool_or(p.proname = 'check_readers') IS TRUE
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace WHERE n.nspname = 'sluice' AND p.proname IN ('replace_rows', 'check_readers')`

// begin checks the schema and the role before a long file is read, and starts the transaction.
func begin(ctx context.Context, conn *pgx.Conn, o *Options) (knowsReaders bool, _ error) {
	var role string
	var exists, bound, hasTemporary bool
	switch err := conn.QueryRow(ctx, accessSQL).Scan(&role, &exists, &bound, &hasTemporary, &knowsReaders); {
	case err != nil:
		return false, explain(err)
	case !exists:
		return false, errors.New("the database has no function sluice.replace_rows: connect to the database of the pool, and start or upgrade its enforcers first, because they create the schema")
	case !bound:
		return false, fmt.Errorf("the role %q is not bound to the namespace %s: ask an administrator to run SELECT sluice.bind_role('%s', '%[2]s')",
			role, o.Namespace, strings.ReplaceAll(role, "'", "''"))
	case !hasTemporary:
		return false, fmt.Errorf("the role %q may not create the temporary table for the rows: ask an administrator to run GRANT TEMPORARY ON DATABASE %s TO %s",
			role, pgx.Identifier{conn.Config().Database}.Sanitize(), pgx.Identifier{role}.Sanitize())
	}
	if _, err := conn.Exec(ctx, "BEGIN; CREATE TEMPORARY TABLE sluice_rows (key text, data jsonb) ON COMMIT DROP"); err != nil {
		return false, explain(err)
	}
	return knowsReaders, nil
}

// checkFile returns what policies read of the table, or an error if the file may be cut short. A file without a final line end
// is valid, and only the last load tells whether its program writes one.
func checkFile(ctx context.Context, conn *pgx.Conn, o *Options, name string, file tablefile.Summary) (reads table.Reads, _ error) {
	var lastDid *bool // end within a line; nil if there was no load
	if err := conn.QueryRow(ctx, "SELECT sluice.note_file_end($1, $2, $3)", o.Namespace, o.Table, file.EndsWithinLine).Scan(&lastDid); err != nil {
		return reads, explain(err)
	}
	switch {
	case !file.EndsWithinLine:
	case lastDid == nil:
		o.Note(fmt.Sprintf("Warning: the last line of %s has no line end, so its row may be cut short", name))
	case !*lastDid && !o.Force:
		return reads, fmt.Errorf("%s ends within a row, unlike the last file: check that the export is complete and end its last line, or add --force", name)
	}
	var ofPool table.Reads
	rows, _ := conn.Query(ctx, "SELECT columns, numbers, days, dates FROM sluice.own_table_readers WHERE (namespace, name) = ($1, $2)", o.Namespace, o.Table)
	_, err := pgx.ForEachRow(rows, []any{&ofPool.Columns, &ofPool.Numbers, &ofPool.Days, &ofPool.Dates}, func() error {
		reads = reads.Union(ofPool)
		return nil
	})
	if err != nil {
		return reads, explain(err)
	}
	return reads, nil
}

var errCopyEnded = errors.New("the copy has ended")

// copyRows streams the file into the temporary table. All values become strings, so that numbers keep their digits.
func copyRows(ctx context.Context, conn *pgx.Conn, in *input, keyColumn string) (summary tablefile.Summary, fileErr error) {
	next, stop := iter.Pull(func(yield func([]any) bool) {
		summary, fileErr = tablefile.Read(ctx, in.name, in, keyColumn, func(key string, fields []table.Field) error {
			data := make(map[string]string, len(fields))
			for _, f := range fields {
				data[f.Column] = f.Value
			}
			if !yield([]any{key, data}) {
				return errCopyEnded
			}
			return nil
		})
	})
	_, err := conn.CopyFrom(ctx, pgx.Identifier{"pg_temp", "sluice_rows"}, []string{"key", "data"}, pgx.CopyFromFunc(func() ([]any, error) {
		row, _ := next()
		return row, nil
	}))
	stop()
	if err != nil {
		return summary, explain(err)
	}
	return summary, fileErr
}

// explain returns an error of the database in the terms of the command.
func explain(err error) error {
	if server, ok := errors.AsType[*pgconn.PgError](err); ok {
		return errors.New(strings.Replace(server.Message, "pass force => true", "add --force", 1))
	}
	return errors.New(postgres.Describe(err))
}
