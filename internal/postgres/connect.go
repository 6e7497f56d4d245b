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

	// supportedServer is the oldest major version that pgx supports. Older ones still work, so they are not refused.
	supportedServer = 15
)

// keepAlive notices after 30 s that the server of an idle connection is gone.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}

// Connect reads the files, connects with a server that accepts writes, and makes the schema usable. See also Migrate.
// The server cancels each statement of Send after 30 s.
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
	config.RuntimeParams["client_encoding"] = "UTF8"
	config.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe // a prepared statement would belong to the session
	config.ValidateConnect = prepare                             // after an error, pgx tries the next host
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, &connectError{err}
	}
	ctx, cancel := context.WithTimeout(ctx, migrateTimeout)
	defer cancel()
	if err := makeUsable(ctx, conn, migrations()); err != nil {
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
	results, err := conn.Exec(ctx, startSession(conn.PID())).ReadAll()
	if err != nil {
		return err
	}
	if len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) != 4 {
		return unsuitableError("the server does not answer like PostgreSQL")
	}
	row := results[0].Rows[0]
	conn.CustomData()[pooledKey] = string(row[2]) == "t"
	version, _ := strconv.Atoi(string(row[0]))
	return checkServer(version, string(row[1]) == "on")
}

const errReadOnly = unsuitableError("the database is read-only, like a replica: connect to the primary")

// QueueIsPrimary makes a batch fail if the server has become read-only since Connect. A connection that only reads would
// otherwise stay with the old primary after a failover.
func QueueIsPrimary(b *pgx.Batch) {
	b.Queue("SELECT current_setting('transaction_read_only')::bool").QueryRow(func(row pgx.Row) error {
		var readOnly bool
		if err := row.Scan(&readOnly); err != nil || !readOnly {
			return err
		}
		return errReadOnly
	})
}

func checkServer(version int, readOnly bool) error {
	switch {
	case version < oldestServer:
		return unsuitableError(fmt.Sprintf("the server is PostgreSQL %d: use %d or later", version/1_0000, supportedServer))
	case readOnly:
		return errReadOnly
	}
	return nil
}
