package dbsync

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/enforcer/internal/guard"
	"github.com/sluice-dev/sluice/enforcer/internal/postgres"
)

// connection connects when it is first used. It is not safe for concurrent use.
type connection struct {
	source   postgres.Source
	settings string // more SQL for a new connection
	conn     *pgx.Conn
	timer    *time.Timer // of the running call
}

// commonSettings plan each statement anew. Tables grow from nothing to millions of rows within minutes, and a
// cached plan would go on scanning them.
const commonSettings = "SET plan_cache_mode = force_custom_plan; SET jit = off;"

// do calls f with a timeout. The end of ctx does not interrupt f, because that would close the connection.
func (c *connection) do(ctx context.Context, f func(context.Context, *pgx.Conn) error) error {
	if c.conn == nil {
		if err := c.connect(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	c.timer = time.AfterFunc(timeout, guard.Func(cancel))
	defer c.timer.Stop()
	err := f(ctx, c.conn)
	if err != nil && ctx.Err() != nil {
		return context.DeadlineExceeded
	}
	return err
}

// extend begins the timeout of do again, because a long result is still arriving.
func (c *connection) extend() { c.timer.Reset(timeout) }

func (c *connection) connect(ctx context.Context) (err error) {
	if c.conn, err = c.source.Connect(ctx); err != nil {
		return err
	}
	return c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, commonSettings+c.settings)
		return err
	})
}

// send runs a batch as one transaction, in one round trip.
func (c *connection) send(ctx context.Context, b *pgx.Batch) error {
	return c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error { return conn.SendBatch(ctx, b).Close() })
}

func (c *connection) close() {
	if c.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		_ = c.conn.Close(ctx) // it closes the socket in any case
		c.conn = nil
	}
}
