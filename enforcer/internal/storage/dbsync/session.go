package dbsync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// errChanged ends a session without a fault.
var errChanged = errors.New("the hash seed or the Global limits have changed")

// session is described in the package comment.
type session struct {
	*Syncer
	filter
	seed  [16]byte
	began limit.Instant

	// The times before which the loops have written and read all changes, and when the written rows of long limits expire.
	wroteAt, polledAt, expiresAt atomic.Int64

	storedExpiry atomic.Int64 // the value of expiresAt that storeFirstExpiry has written

	compared atomic.Bool // the first comparison has ended

	cursor string // of poll: the snapshot of the last one

	notifier // of write

	// The rest belongs to tend.
	table            *ring.Table
	owned, sentOwned *record.Partitions
	comparison       *comparison // nil: none is running
	snapshot         *policy.Snapshot
	versions         map[uint64]limitVersion // of its Global limits
	heartbeat        int64                   // in the database; 0 before the first one
	history          string                  // the value of postgres.HistorySQL at that heartbeat

	writtenUntil, poolWrittenUntil limit.Instant
	others                         progress
	left                           space     // see previousSpace
	lastCopiedName                 limit.Key // see copyNames
	strangersSince                 limit.Instant
	heartbeatAt                    limit.Instant // when the next one is due
}

func newSession(s *Syncer) *session {
	seed := s.engine.Seed().Value
	globals := slices.Sorted(maps.Keys(s.engine.GlobalLimits()))
	return &session{
		Syncer: s, filter: newFilter(s.Pool, seed, globals), seed: seed, began: s.Now(), owned: new(record.Partitions),
		notifier: notifier{watched: s.engine.Snapshot()}, // the first comparison applies its thresholds
	}
}

// begin sends the first heartbeat. That sets the cursor, so polls have all that the comparison misses.
func (s *session) begin(ctx context.Context) error {
	if err := s.tender.Connect(ctx); err != nil { // names depend on the encoding of the database
		return err
	}
	s.setStored(func(st *record.Stored) {
		st.Lists = true
		st.GlobalLimits = s.globals
	})
	s.followOwners()
	s.engine.Names().Repeat()
	s.engine.Records().RepeatVoided()
	return s.sendHeartbeat(ctx, false)
}

// run syncs until an error, or until ctx ends. It returns nil if it has written the last changes.
func (s *session) run(ctx context.Context) error {
	defer s.setStored(func(st *record.Stored) {
		st.Lists = false
		st.Behind = true
	})
	if err := s.begin(ctx); err != nil {
		return err
	}
	if err := s.checkSchema(ctx); err != nil { // after the first heartbeat, so a later restore ends the session
		return err
	}
	var loops errgroup.Group
	var fault atomic.Pointer[error] // errChanged must not hide it
	running, stop := context.WithCancel(ctx)
	defer stop()
	for _, step := range []func(context.Context) (bool, error){s.write, s.poll, s.tend} {
		loops.Go(func() error {
			defer panics.Recover()
			defer stop()
			err := repeat(running, step)
			if err != nil && !errors.Is(err, errChanged) {
				fault.CompareAndSwap(nil, &err)
			}
			return err
		})
	}
	if err := loops.Wait(); fault.Load() != nil {
		return *fault.Load()
	} else if err != nil {
		return err
	}
	return s.finish(ctx)
}

// repeat calls step every syncInterval, or at once if it has more to do.
func repeat(ctx context.Context, step func(context.Context) (more bool, err error)) error {
	ticker := time.NewTicker(syncInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		more, err := step(ctx)
		if err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
		if !more {
			select {
			case <-ctx.Done():
			case <-ticker.C:
			}
		}
	}
	return nil
}

// finish calls writeRest with a timeout, although ctx has ended.
func (s *session) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	return s.writeRest(ctx)
}

// writeRest writes the last changes, and tells other pools not to wait for this enforcer.
func (s *session) writeRest(ctx context.Context) error {
	for more := true; more; {
		var err error
		if more, err = s.write(ctx); err != nil {
			return err
		}
	}
	if s.comparison != nil { // in a pool that stops as a whole, the keys have no owner
		s.comparison = &comparison{}
		for i := range s.comparison.partitions {
			s.comparison.partitions[i] = 0xff
		}
	}
	for more := true; more && ctx.Err() == nil; {
		var err error
		more = s.comparison != nil
		if more {
			err = s.compare(ctx)
		} else {
			more, err = s.writeNames(ctx)
		}
		if err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		s.Log.Warn(incompleteStop, "error", "writing them took more than "+timeout.String())
	}
	return s.sendHeartbeat(ctx, ctx.Err() == nil)
}

// write writes the changes of all parts. It stops early when ctx ends, and leaves the rest listed.
func (s *session) write(ctx context.Context) (more bool, _ error) {
	began := s.Now()
	if s.writer.Conn == nil { // before it takes any changes, because ctx interrupts this
		return true, s.writer.Connect(ctx)
	}
	if err := s.watchNewThresholds(ctx); err != nil {
		return false, err
	}
	var rows []record.Row
	w := &record.Watch{Now: began, Thresholds: s.watched.Thresholds}
	for part := range record.Parts {
		rows = s.engine.Records().TakeChanges(rows, part, w)
		if len(rows)+len(w.Found) < batchRows && part < record.Parts-1 {
			continue
		}
		if err := s.writeRows(ctx, &s.writer, rows); err != nil {
			return false, err
		}
		if err := s.writeNewCrossings(ctx, w); err != nil {
			return false, err
		}
		rows = rows[:0]
		if ctx.Err() != nil {
			return false, nil
		}
	}
	s.wroteAt.Store(int64(began))
	s.noteProgress()
	return false, nil
}

// noteProgress passes on the time of the last complete sync.
func (s *session) noteProgress() {
	if at := min(s.wroteAt.Load(), s.polledAt.Load()); at != 0 && s.compared.Load() {
		s.noteSync(limit.Instant(at))
	}
}

// tend does one step of the work that is not urgent.
func (s *session) tend(ctx context.Context) (more bool, err error) {
	if s.engine.Seed().Value != s.seed || !maps.Equal(s.engine.GlobalLimits(), s.globals) {
		return false, errChanged
	}
	// Polls need the new partitions before the comparison reads them.
	if s.followOwners() || s.Now() >= s.heartbeatAt {
		if err := s.sendHeartbeat(ctx, false); err != nil {
			return false, err
		}
		if s.migrationFailed() {
			if err := s.checkSchema(ctx); err != nil {
				return false, err
			}
		}
	}
	if s.comparison != nil {
		return true, s.compare(ctx)
	}
	if err := s.copyNames(ctx); err != nil {
		return false, err
	}
	return s.writeNames(ctx)
}
