package dbsync

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/enforcer/internal/process/guard"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/postgres"
)

// connection connects when it is first used. It is not safe for concurrent use.
type connection struct {
	source postgres.Source
	conn   *pgx.Conn
	timer  *time.Timer // of the running call
}

// connect does nothing if there is a connection.
func (c *connection) connect(ctx context.Context) (err error) {
	if c.conn == nil {
		c.conn, err = c.source.Connect(ctx)
	}
	return err
}

// send runs a batch as one transaction, with a timeout. The end of ctx does not interrupt it, because that would close the connection.
func (c *connection) send(ctx context.Context, b *pgx.Batch) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	c.timer = time.AfterFunc(timeout, guard.Func(cancel))
	defer c.timer.Stop()
	err := postgres.Send(ctx, c.conn, b)
	if err != nil && ctx.Err() != nil {
		return context.DeadlineExceeded
	}
	return err
}

// exec is send for one statement.
func (c *connection) exec(ctx context.Context, sql string, arguments ...any) error {
	return c.send(ctx, &pgx.Batch{QueuedQueries: []*pgx.QueuedQuery{{SQL: sql, Arguments: arguments}}})
}

// extend begins the timeout of send again, because a long result is still arriving.
func (c *connection) extend() { c.timer.Reset(timeout) }

func (c *connection) close() {
	if c.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		_ = c.conn.Close(ctx) // it closes the socket in any case
		c.conn = nil
	}
}
