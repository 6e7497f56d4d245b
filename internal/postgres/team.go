package postgres

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ConnectAsTeam connects with a role that does not own the schema. Unlike Connect, it migrates nothing, and leaves the
// timeouts of the role alone. Notice receives the notices of the server.
func (s Source) ConnectAsTeam(ctx context.Context, notice func(string)) (*pgx.Conn, error) {
	config, err := s.config()
	if err != nil {
		return nil, err
	}
	dialer, err := takeClientParameters(config.RuntimeParams)
	if err != nil {
		return nil, err
	}
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout)
	config.DialFunc = dialer.DialContext
	config.RuntimeParams["client_encoding"] = "UTF8"
	config.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe // as in Connect
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.SeverityUnlocalized == "WARNING" {
			notice("Warning: " + n.Message)
		} else {
			notice(n.Message)
		}
	}
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, &connectError{err}
	}
	return conn, nil
}
