package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// A pooler may let its clients take turns on a session of the server, and none tells whether it does. So behind a pooler,
// each transaction brings its own settings, and leaves nothing in the session.

// pooledKey is the key of PgConn.CustomData that is true behind a pooler.
const pooledKey = "pooled"

// transactionSettings end the statements and locks of a lost client after 30 s, and plan each statement anew: tables grow
// from nothing to millions of rows within minutes, and a cached plan would go on scanning them.
const transactionSettings = `('statement_timeout', '30s'), ('idle_in_transaction_session_timeout', '30s'),
	('plan_cache_mode', 'force_custom_plan'), ('jit', 'off')`

// setLocally applies transactionSettings until the end of the transaction.
const setLocally = "SELECT count(set_config(name, value, true)) FROM (VALUES " + transactionSettings + ") AS wanted (name, value)"

// startSession returns the SQL that describes the server, and sets up a session that has the process ID which the client was
// told. A pooler makes that ID up. Settings in the URL have priority. Upserts of the same row would fail under a stricter isolation.
func startSession(pid uint32) string {
	return fmt.Sprintf(`
SELECT current_setting('server_version_num'), current_setting('transaction_read_only'), pg_backend_pid() <> %[1]d, count(set_config(name, value, false))
FROM pg_settings JOIN (VALUES %[2]s, ('default_transaction_isolation', 'read committed'), ('idle_session_timeout', '0'),
	('tcp_keepalives_idle', '15'), ('tcp_keepalives_interval', '5'), ('tcp_keepalives_count', '3'), ('tcp_user_timeout', '30s')
) AS wanted (name, value) USING (name)
WHERE source <> 'client' AND pg_backend_pid() = %[1]d`, pid, transactionSettings)
}

// Send runs a batch as one transaction, in one round trip. Use it for all statements, and close the connection after an error.
func Send(ctx context.Context, conn *pgx.Conn, b *pgx.Batch) error {
	if conn.PgConn().CustomData()[pooledKey] == true {
		begin := []*pgx.QueuedQuery{{SQL: "BEGIN ISOLATION LEVEL READ COMMITTED"}, {SQL: setLocally}}
		b = &pgx.Batch{QueuedQueries: slices.Concat(begin, b.QueuedQueries, []*pgx.QueuedQuery{{SQL: "COMMIT"}})}
	}
	return conn.SendBatch(ctx, b).Close()
}
