package postgres

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// connectTimeout applies to each address of the server, unless the URL has a connect_timeout.
	connectTimeout = 10 * time.Second

	// migrateTimeout ends a migration on a server that does not answer, if the caller's context has no deadline.
	migrateTimeout = 10 * time.Minute

	// oldestServer is the first version with the type xid8, as a server_version_num.
	oldestServer = 13_0000
)

// keepAlive notices after 30 s that the server of an idle connection is gone.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}

// startSession makes the server end the statements, transactions and locks of a lost client after about 30 s.
// Connection poolers reject these settings as startup parameters. Settings in the URL have priority.
// Upserts of the same row would fail under a stricter isolation, which may be the default of the database.
const startSession = `
SELECT current_setting('server_version_num'), current_setting('transaction_read_only'), pg_backend_pid(), count(set_config(name, value, false))
FROM pg_settings JOIN (VALUES
	('statement_timeout', '30s'),
	('idle_in_transaction_session_timeout', '30s'),
	('idle_session_timeout', '0'),
	('client_encoding', 'UTF8'),
	('tcp_keepalives_idle', '15'),
	('tcp_keepalives_interval', '5'),
	('tcp_keepalives_count', '3'),
	('tcp_user_timeout', '30s'),
	('default_transaction_isolation', 'read committed')
) AS wanted (name, value) USING (name)
WHERE source <> 'client'`

// Connect reads the files, connects with a server that accepts writes, and migrates the schema.
// It refuses a pooler that is not in session mode. The server cancels each statement of the connection after 30 s.
func (s Source) Connect(ctx context.Context) (*pgx.Conn, error) {
	config, err := s.config()
	if err != nil {
		return nil, err
	}
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, timeoutOfEachHost(ctx, config))
	dialer, err := takeClientParameters(config.RuntimeParams)
	if err != nil {
		return nil, err
	}
	config.DialFunc = dialer.DialContext
	delete(config.RuntimeParams, "client_encoding") // Go's strings are UTF-8, see startSession
	config.ValidateConnect = prepare                // after an error, pgx tries the next host
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, &connectError{err}
	}
	ctx, cancel := context.WithTimeout(ctx, migrateTimeout)
	defer cancel()
	if err = checkPooler(ctx, conn.PgConn(), &config.Config); err == nil {
		err = migrate(ctx, conn, migrations())
	}
	if err != nil {
		_ = conn.Close(ctx)
		return nil, err
	}
	return conn, nil
}

// timeoutOfEachHost divides the caller's time among the hosts, so that a silent one leaves time for the next.
func timeoutOfEachHost(ctx context.Context, config *pgx.ConnConfig) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return connectTimeout
	}
	hosts := map[pgconn.FallbackConfig]bool{{Host: config.Host, Port: config.Port}: true}
	for _, f := range config.Fallbacks {
		hosts[pgconn.FallbackConfig{Host: f.Host, Port: f.Port}] = true
	}
	return min(connectTimeout, time.Until(deadline)/time.Duration(len(hosts)))
}

// prepare sets up the session and checks the server, in one round trip.
func prepare(ctx context.Context, conn *pgconn.PgConn) error {
	results, err := conn.Exec(ctx, startSession).ReadAll()
	if err != nil {
		return err
	}
	if len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) != 4 {
		return unsuitableError("the server does not answer like PostgreSQL")
	}
	row := results[0].Rows[0]
	conn.CustomData()[pooledKey] = string(row[2]) != fmt.Sprint(conn.PID()) // a pooler makes up the process ID
	version, _ := strconv.Atoi(string(row[0]))
	return checkServer(version, string(row[1]) == "on")
}

func checkServer(version int, readOnly bool) error {
	switch {
	case version < oldestServer:
		return unsuitableError(fmt.Sprintf("the server is PostgreSQL %d: use %d or later", version/1_0000, oldestServer/1_0000))
	case readOnly:
		return unsuitableError("the database is read-only, like a replica: connect to the primary")
	}
	return nil
}
