package dbsync

import (
	"context"
	"time"

	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// cleanupTimeout bounds one step of the cleanup, and is also the pause after an error.
const cleanupTimeout = time.Minute

// cleanUp keeps the tables small until ctx ends. A step may take seconds, so it has a connection of its own. Only the
// owner of the first partition opens one.
func (s *Syncer) cleanUp(ctx context.Context) {
	c := postgres.Connection{Source: s.Source}
	defer c.Close()
	for delay := postgres.MaintainInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		}
		delay = postgres.MaintainInterval
		if owner, _ := s.engine.Members().Table.At(0); owner != pool.Self || !s.inSync() {
			c.Close()
			continue
		}
		if err := s.cleanUpOnce(ctx, &c); err != nil && ctx.Err() == nil {
			s.Log.Warn("cannot clean up the database", "error", postgres.Describe(err))
			c.Close()
			delay = cleanupTimeout
		}
	}
}

func (s *Syncer) cleanUpOnce(ctx context.Context, c *postgres.Connection) error {
	if c.Conn == nil {
		if err := c.Connect(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	return postgres.Maintain(ctx, c.Conn, s.Now().Time())
}

func (s *Syncer) inSync() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.stored.Behind
}
