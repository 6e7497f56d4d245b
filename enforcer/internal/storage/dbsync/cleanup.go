package dbsync

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/postgres"
)

// cleanupTimeout bounds one step of the cleanup, and is also the pause after an error.
const cleanupTimeout = time.Minute

// migrationInterval is the time between two attempts at a migration that is blocked. Each blocks the queries of users for a moment.
const migrationInterval = 10 * time.Second

// cleanUp keeps the tables small until ctx ends. A step may take seconds, so it has a connection of its own. Only the
// owner of the first partition opens one.
func (s *Syncer) cleanUp(ctx context.Context) {
	c := postgres.Connection{Source: s.Source}
	defer c.Close()
	warnOfMigration := sync.OnceFunc(func() { s.Log.Warn(postgres.ErrOutdated.Error()) })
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
		err := s.cleanUpOnce(ctx, &c)
		switch {
		case errors.Is(err, postgres.ErrOutdated):
			warnOfMigration()
			c.Close()
			delay = migrationInterval
		case err != nil && ctx.Err() == nil:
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
