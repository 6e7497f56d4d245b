package dbsync

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/postgres"
)

// The pause after a failed migration doubles between these bounds, because each attempt blocks the queries of users for a moment.
const (
	minMigrationPause = 10 * time.Second
	maxMigrationPause = 5 * time.Minute
)

// checkSchema wakes migrate if the schema lacks a migration. Otherwise it clears the problem, which another enforcer may have solved.
func (s *Syncer) checkSchema(ctx context.Context) error {
	var current bool
	b := &pgx.Batch{}
	postgres.QueueIsCurrent(b, &current)
	if err := s.tender.Send(ctx, b); err != nil {
		return err
	}
	if current {
		s.noteMigration(nil)
		return nil
	}
	select {
	case s.outdated <- struct{}{}:
	default:
	}
	return nil
}

// migrate updates the schema whenever it is outdated, until ctx ends. A restored dump can outdate it again.
func (s *Syncer) migrate(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.outdated:
			s.retryMigration(ctx, s.Source.Migrate)
		}
	}
}

// retryMigration calls attempt until it succeeds or ctx ends.
func (s *Syncer) retryMigration(ctx context.Context, attempt func(context.Context) error) {
	for pause := minMigrationPause; ; pause = min(2*pause, maxMigrationPause) {
		err := attempt(ctx)
		if ctx.Err() != nil {
			return
		}
		s.noteMigration(err)
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// noteMigration reports the result of a migration, and logs each change once.
func (s *Syncer) noteMigration(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil && s.status.Migration != "":
		s.status.Migration = ""
		s.Log.Info("the schema sluice is up to date")
	case err != nil && s.status.Migration != err.Error():
		s.status.Migration = err.Error()
		s.Log.Warn("cannot migrate the schema sluice; the enforcer uses the older one and will retry", "error", err)
	}
}

func (s *Syncer) migrationFailed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status.Migration != ""
}
