package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// MaintainInterval is the time between two steps of the cleanup, for all enforcers together.
	MaintainInterval = 2 * time.Second

	// roundTime is the time in which the cleanup visits all counters. Larger: more obsolete rows. Smaller: more reads.
	roundTime = 10 * time.Minute

	// allHashes is the width of a step that visits all counters.
	allHashes = 1 << 16

	// maxStepRows bounds the records of a step, apart from those of its first and last counter. So a round takes
	// longer than roundTime above 12 million rows. Larger: a step holds its locks longer.
	maxStepRows = 40_000
)

// step is the size of a step of the cleanup.
type step struct {
	width   int // in 1/allHashes of the counters
	maxRows int
}

// Maintain takes one step of the cleanup, unless another enforcer has just done so. It sums up old records, and deletes
// obsolete rows, see the migrations. Call it every MaintainInterval, outside of a transaction.
//
// Each statement is a transaction, so a slow or lost connection holds no locks. If now is ahead of the database's clock, that
// clock applies.
func Maintain(ctx context.Context, conn *pgx.Conn, now time.Time) error {
	return step{allHashes/int(roundTime/MaintainInterval) + 1, maxStepRows}.take(ctx, conn, now)
}

func (s step) take(ctx context.Context, conn *pgx.Conn, now time.Time) error {
	const sql = "SELECT sluice.clean_up($1, $2, $3, $4), sluice.delete_expired($1, $4), sluice.delete_old_denials($1, $4)"
	if _, err := conn.Exec(ctx, sql, now, MaintainInterval, s.width, s.maxRows); err != nil {
		return fmt.Errorf("cleaning up: %w", err)
	}
	found, err := readVersion(ctx, conn, "")
	if err != nil || found.version < periodsVersion {
		return err
	}
	if _, err := conn.Exec(ctx, "SELECT sluice.separate_periods()"); err != nil { // on its own, because writes may wait for its locks
		return fmt.Errorf("separating the periods of clients: %w", err)
	}
	return nil
}
