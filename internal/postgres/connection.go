package postgres

import (
	"context"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// CallTimeout bounds each call of a Connection. Larger: a silent database delays the start and the next attempt for
// longer. Smaller: calls fail while it is busy.
const CallTimeout = 5 * time.Second

// A poll reads the rows whose transaction, in the column tx, was not visible in the snapshot $1: it began later, or it was
// still running. A timestamp or a sequence would miss a late commit.
const (
	// BeganLaterSQL is a condition. It has an upper bound because the rows of a dump may have transaction IDs from the future.
	BeganLaterSQL = "tx >= pg_snapshot_xmax($1::text::pg_snapshot) AND tx < pg_snapshot_xmax(pg_current_snapshot())"

	// RunningSQL is a set of transaction IDs.
	RunningSQL = "pg_snapshot_xip($1::text::pg_snapshot)"
)

// HistorySQL returns an expression whose text changes when a table may have lost commits. After a failover or a physical
// restore the server has another start time, and after pg_restore the rows are in another file. A client's connection
// can survive both: pg_restore closes none, and a pooler hides a new server.
func HistorySQL(table string) string {
	return "extract(epoch FROM pg_postmaster_start_time()) || '/' || pg_relation_filenode('" + table + "')"
}

// Connection connects when it is first used. Close it after an error. It is not safe for concurrent use.
type Connection struct {
	Source Source
	Conn   *pgx.Conn // nil while it is closed

	timer *time.Timer // of the running call
}

// Connect does nothing if there is a connection.
func (c *Connection) Connect(ctx context.Context) (err error) {
	if c.Conn == nil {
		c.Conn, err = c.Source.Connect(ctx)
	}
	return err
}

// Send runs a batch as one transaction, with a timeout. The end of ctx does not interrupt it, because that would close the connection.
func (c *Connection) Send(ctx context.Context, b *pgx.Batch) error {
	if err := c.Connect(ctx); err != nil {
		return err
	}
	return c.Read(context.WithoutCancel(ctx), b)
}

// Read is Send for a batch that the end of ctx interrupts.
func (c *Connection) Read(ctx context.Context, b *pgx.Batch) error {
	if err := c.Connect(ctx); err != nil {
		return err
	}
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	c.timer = time.AfterFunc(CallTimeout, panics.Func(cancel))
	defer c.timer.Stop()
	err := Send(call, c.Conn, b)
	if err != nil && call.Err() != nil && ctx.Err() == nil {
		return context.DeadlineExceeded
	}
	return err
}

// Exec is Send for one statement.
func (c *Connection) Exec(ctx context.Context, sql string, arguments ...any) error {
	return c.Send(ctx, &pgx.Batch{QueuedQueries: []*pgx.QueuedQuery{{SQL: sql, Arguments: arguments}}})
}

// Extend restarts the timeout of the running call, because a long result is still arriving.
func (c *Connection) Extend() { c.timer.Reset(CallTimeout) }

// Close closes the connection, if there is one. The next call opens another.
func (c *Connection) Close() {
	if c.Conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		_ = c.Conn.Close(ctx) // it closes the socket in any case
		c.Conn = nil
	}
}

// Text replaces what the database does not accept, because one such character would make a whole batch fail. It needs an open connection.
func (c *Connection) Text(value string) string {
	value = strings.ReplaceAll(strings.ToValidUTF8(value, "\uFFFD"), "\x00", "\uFFFD")
	highest := unicode.MaxASCII
	switch c.Conn.PgConn().ParameterStatus("server_encoding") {
	case "UTF8", "SQL_ASCII": // which stores any bytes
		return value
	case "LATIN1":
		highest = unicode.MaxLatin1
	}
	var b strings.Builder
	for _, r := range value {
		if r <= highest {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return b.String()
}
