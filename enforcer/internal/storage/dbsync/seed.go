package dbsync

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// A new hash seed resets all counts of a pool. So a running pool takes one only in these cases:
//
//   - It has no counts of long limits, or Options.ResetToJoin. It takes the shared seed.
//   - It has made up a seed, because it began without the database. It returns to the stored one, see earlier.go.
//
// The shared seed is that of the first pool. Another pool replaces it if only that pool has counts.

// space is a row of sluice.spaces.
type space struct {
	id       int64
	pool     string
	seed     gossip.Seed
	globals  []uint64
	versions map[uint64]uint64 // of the Global limits; empty for release 0.3
	age      time.Duration     // since the last write
	existed  time.Duration     // since the first write
	expires  time.Time
}

func (sp *space) hasCounts(now limit.Instant) bool { return sp.expires.After(now.Time()) }

const spacesSQL = "SELECT id, pool, seed, born, global_limits, now() - written_at, now() - created_at, expires_at FROM sluice.spaces ORDER BY written_at DESC"

func (r *roster) readSpaces(rows pgx.Rows) (err error) {
	r.spaces, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (sp space, _ error) {
		var seed []byte
		var globals []int64
		err := row.Scan(&sp.id, &sp.pool, &seed, &sp.seed.Born, &globals, &sp.age, &sp.existed, &sp.expires)
		copy(sp.seed.Value[:], seed)
		sp.readGlobals(globals)
		return sp, err
	})
	return err
}

// queueSeeds reads the spaces and the shared seed. A database without a shared seed gets the proposal.
func (r *roster) queueSeeds(b *pgx.Batch, proposal [16]byte) {
	b.Queue(spacesSQL).Query(r.readSpaces)
	b.Queue("INSERT INTO sluice.shared_seed (seed) SELECT $1 WHERE NOT EXISTS (SELECT FROM sluice.shared_seed) ON CONFLICT DO NOTHING", proposal[:])
	b.Queue("SELECT seed FROM sluice.shared_seed").QueryRow(func(row pgx.Row) error {
		var seed []byte
		err := row.Scan(&seed)
		copy(r.sharedSeed[:], seed)
		return err
	})
}

// find returns the latest written space that is wanted, or the zero one.
func (r *roster) find(wanted func(space) bool) space {
	if i := slices.IndexFunc(r.spaces, wanted); i >= 0 {
		return r.spaces[i]
	}
	return space{}
}

func (r *roster) latestOf(pool string) space {
	return r.find(func(sp space) bool { return sp.pool == pool })
}

// hasCounts reports whether a space has records of long limits, or its running enforcers other counts of such limits.
func (r *roster) hasCounts(now limit.Instant, sp *space) bool {
	return sp.hasCounts(now) || slices.ContainsFunc(r.enforcers, func(e enforcer) bool { return e.space == sp.id && e.age < freshTime && e.counters > 0 })
}

func (r *roster) seedInUse(now limit.Instant, seed [16]byte) bool {
	return slices.ContainsFunc(r.spaces, func(sp space) bool { return sp.seed.Value == seed && r.hasCounts(now, &sp) })
}

// findSeed chooses the seed for a start: that of the pool's counts, or else the shared one.
func (s *Syncer) findSeed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var proposal [16]byte
	_, _ = rand.Read(proposal[:]) // never fails
	b := &pgx.Batch{}
	r := &roster{}
	r.queueSeeds(b, proposal)
	if err := s.tender.Send(ctx, b); err != nil {
		return err
	}
	s.found = r.latestOf(s.Pool)
	if s.found.seed.Value != r.sharedSeed && !s.found.hasCounts(s.started) {
		s.found = space{seed: gossip.Seed{Value: r.sharedSeed, Born: s.started}}
	}
	return nil
}

// noteEarlierSeed reports it if the pool has left stored counts behind, unless an operator or chooseSeed has changed the seed.
func (s *session) noteEarlierSeed(rows pgx.Rows, seed gossip.Seed) error {
	var r roster
	err := r.readSpaces(rows)
	if last := r.latestOf(s.Pool); last.hasCounts(s.Now()) && last.seed.Value != seed.Value && !seed.AdoptedAfter(last.seed) {
		s.noteLoss(last.seed.Value, "the pool has another hash seed than its counts in the database, so those no longer apply")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.loss.seed == seed.Value {
		s.loss = loss{}
	}
	return err
}

func (s *Syncer) noteLoss(seed [16]byte, text string) {
	s.Log.Warn(text)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loss = loss{seed, text, s.Now().Add(lossTime)}
}

// chooseSeed changes the seed of the pool or the shared one, if the rules above allow it.
func (s *session) chooseSeed(ctx context.Context, r *roster, m *engine.Members) error {
	now := s.Now()
	apart := ""
	_, complete := s.heartbeatsOf(r, m)
	own := s.ownSpace(r)
	hasCounts := r.hasCounts(now, &own)
	written := s.poolWrittenUntil > s.began
	stored := s.olderCounts(r)
	state, wait := s.judgeEarlier(r)
	s.noteEarlier(state)
	switch {
	case state == report.Restoring && (written || now.Sub(s.began) > wait):
		return s.adopt(stored.seed.Value, hasCounts, "the pool has run without the database; it returns to its stored counts, "+
			"and what clients have used in the meantime no longer counts")
	case state == report.Undecided && !hasCounts && complete && written: // it has nothing to lose
		return s.adopt(stored.seed.Value, false, "")
	case state == report.Restoring || r.sharedSeed == s.seed:
	case !hasCounts && complete && written:
		return s.adopt(r.sharedSeed, false, "")
	case hasCounts && !r.seedInUse(now, r.sharedSeed):
		return s.shareSeed(ctx, r.sharedSeed)
	case s.ResetToJoin && complete && written:
		return s.adopt(r.sharedSeed, true, "the pool has reset its counts to join the other pools, as resetToJoin allows")
	case hasCounts && !s.ResetToJoin && len(s.globals) > 0:
		apart = "the pool has counts from before it joined the database, and sharing would reset them: " +
			"to allow that, set spec.storage.postgres.resetToJoin or --postgres-reset-to-join"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if apart != "" && s.status.Apart == "" {
		s.Log.Warn("the pool counts its Global limits apart from the other pools", "reason", apart)
	}
	s.status.Apart = apart
	return nil
}

// adopt gives the pool another seed, and ends the session.
func (s *session) adopt(seed [16]byte, losesCounts bool, why string) error {
	if s.engine.Seed().Value != s.seed { // another enforcer was first
		return errChanged
	}
	s.engine.AdoptSeed(s.Now(), seed)
	s.startedWithout = false
	if losesCounts {
		s.noteLoss(s.seed, why)
	} else {
		s.Log.Warn("the pool has no counts of long limits, and takes the hash seed in the database; its short limits reset once")
	}
	return errChanged
}

// shareSeed makes the seed of this pool the shared one, unless another pool was first.
func (s *session) shareSeed(ctx context.Context, old [16]byte) error {
	if err := s.tender.Exec(ctx, "UPDATE sluice.shared_seed SET seed = $1 WHERE seed = $2", s.seed[:], old[:]); err != nil {
		return fmt.Errorf("sharing the hash seed: %w", err)
	}
	return nil
}
