package engine

import (
	"errors"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/ring"
)

// The reasons why a pool takes no records from a backup.
var (
	ErrMixedPool = errors.New("the pool has enforcers or guests of an earlier release, so it keeps no usage records: finish the upgrade first")
	ErrOtherSeed = errors.New("the pool hashes its keys with another seed than the backup: restore it again")
)

// Members is the pool as one node sees it.
type Members struct {
	Self     pool.Member
	Peers    []pool.Member // do not change them
	Expected int           // nodes that the pool should have, with guests
	Minority bool
	Table    *ring.Table

	MovingRecords bool // see record.Node.HandingOver
}

// Members returns the present view of the pool.
func (e *Engine) Members() Members {
	e.mu.Lock()
	defer e.mu.Unlock()
	v := e.protocols.View
	return Members{Self: v.Self, Peers: v.Peers, Expected: v.Expected, Minority: v.Minority, Table: v.Table(), MovingRecords: e.records.HandingOver()}
}

// AdoptSeed makes the pool use the hash seed of a backup, see gossip.Node.AdoptSeed. If the seed is new, all nodes
// delete their counters, records and holds.
func (e *Engine) AdoptSeed(now limit.Instant, seed match.Seed) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.upgrade.Mixed {
		return ErrMixedPool
	}
	e.gossip.AdoptSeed(now, seed)
	e.updateViewLocked(now)
	e.requestTick()
	return nil
}

// RestoreRecords merges rows from a backup with a hash seed, see record.Node.Restore. The pool keeps them even if
// their policies come later.
func (e *Engine) RestoreRecords(now limit.Instant, seed match.Seed, rows []byte) (changed int, err error) {
	e.mu.Lock() // the seed must not change meanwhile
	defer e.mu.Unlock()
	if err := e.acceptRecordsLocked(now, seed); err != nil {
		return 0, err
	}
	return e.records.Restore(now, rows)
}

// acceptRecordsLocked prepares for rows from outside the pool, unless it cannot use them.
func (e *Engine) acceptRecordsLocked(now limit.Instant, seed match.Seed) error {
	switch {
	case e.upgrade.Mixed:
		return ErrMixedPool
	case seed != e.gossip.Seed().Value:
		return ErrOtherSeed
	}
	e.protocols.Start(now, record.Version)
	return nil
}
