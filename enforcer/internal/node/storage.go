package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"iter"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/inspector"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/counts"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/dbsync"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// storage keeps what clients have used in a folder, a database or both, and brings it back after a restart of the
// pool. A nil storage does nothing.
type storage struct {
	store  *counts.Store
	syncer *dbsync.Syncer // nil without a database
}

func (o *Options) validateKeepCounts(wrong func(format string, args ...any)) {
	switch choice := counts.Choice(o.KeepCounts); {
	case choice == "":
	case choice != counts.KeepCurrent && choice != counts.KeepEarlier:
		wrong("--keep-counts %q: write Current or Earlier", choice)
	case o.Storage == "" && !o.Postgres.on():
		wrong("--keep-counts has no effect without storage: add --storage or --postgres-url, or remove it")
	}
}

func openStorage(ctx context.Context, o *Options) *storage {
	switch {
	case o.Storage != "":
		store := counts.Open(o.Storage, o.MaxKeys, o.Log)
		store.Choose(counts.Choice(o.KeepCounts))
		if o.StorageIsDefault {
			o.Log.Info("the counts go to the default folder; --storage names another, or off", "storage", o.Storage)
		}
		return &storage{store: store}
	case o.Postgres.on():
		return &storage{store: counts.OpenDatabase(ctx, o.Postgres.source(), o.Postgres.Pool, o.MaxKeys, o.Log)}
	case o.NoStorageReason != "":
		o.Log.Warn(counts.CannotStore, "error", o.NoStorageReason)
	}
	return nil
}

// missingStorage is Options.NoStorageReason in the state.
type missingStorage string

// Report describes the storage to operators.
func (reason missingStorage) Report() *report.Storage {
	return &report.Storage{Problem: string(reason)}
}

// openDatabase prepares the sync of the records, and looks up the hash seed of the pool.
func (s *storage) openDatabase(ctx context.Context, o *Options, c *clock.Clock) {
	if !o.Postgres.on() {
		return
	}
	s.syncer = dbsync.Open(ctx, dbsync.Options{
		Source: o.Postgres.source(), Pool: o.Postgres.Pool, Node: o.Node, Retention: o.Postgres.Retention, ResetToJoin: o.Postgres.ResetToJoin,
		MaxRecords: o.MaxKeys, Now: c.Now, Log: o.Log, Counters: s.store.LongCounts, Keep: counts.Choice(o.KeepCounts),
	})
	if seed := s.syncer.Seed(); seed != (gossip.Seed{}) {
		s.store.ProposeSeed(seed)
	}
}

// newClock returns a clock that does not start before the last stored change.
func (s *storage) newClock() *clock.Clock {
	if s == nil {
		return clock.New()
	}
	return clock.After(s.store.Latest())
}

// configure adds what the storage needs to the options of the engine.
func (s *storage) configure(o *engine.Options) {
	if s != nil {
		var random [8]byte
		_, _ = rand.Read(random[:]) // never fails
		s.store.Configure(o, binary.BigEndian.Uint64(random[:]))
	}
}

// load gives the stored records to a new engine.
func (s *storage) load(ctx context.Context, now limit.Instant, e engine.Storage) {
	if s == nil {
		return
	}
	s.store.Attach(now, e)
	if s.syncer == nil {
		return
	}
	onVolume := e.Records().Len() > 0
	s.syncer.Load(ctx, e)
	if onVolume { // the enforcer has a folder beside its database
		e.NoteStoredRecords(e.Seed().Value)
	}
}

// wasUsed reports whether a pool has stored counts here before.
func (s *storage) wasUsed() bool { return s != nil && s.store.Seed() != gossip.Seed{} }

// expectPeers tells the storage that the enforcer is not the whole pool.
func (s *storage) expectPeers() {
	if s != nil {
		s.store.ExpectPeers()
	}
}

// restore reports whether the engine has the stored counts. Call it until it does.
func (s *storage) restore(now limit.Instant) bool {
	return s == nil || (s.syncer == nil || s.syncer.Ready()) && s.store.Start(now)
}

// run stores new counts until ctx ends.
func (s *storage) run(ctx context.Context, c *clock.Clock) {
	if s == nil {
		return
	}
	var syncing sync.WaitGroup
	defer syncing.Wait()
	if s.syncer != nil {
		syncing.Go(panics.Func(func() { s.syncer.Run(ctx) }))
	}
	s.store.Run(ctx, lifecycle.PollInterval, c.Now)
}

// flush writes all changes so far to the folder. Call it until it returns true.
func (s *storage) flush(now limit.Instant) bool { return s == nil || s.store.Flush(now) }

// stop writes the last counts, and closes the file.
func (s *storage) stop(now limit.Instant) error {
	if s == nil {
		return nil
	}
	return s.store.Stop(now)
}

// close closes the file of an enforcer that was not run.
func (s *storage) close() error {
	if s == nil {
		return nil
	}
	if s.syncer != nil {
		s.syncer.Close()
	}
	return s.store.Close()
}

// Report describes the storage to operators.
func (s *storage) Report() *report.Storage {
	r := s.store.Report()
	if s.syncer != nil {
		s.syncer.Describe(r)
	}
	if r.EarlierCounts == report.Undecided && r.Problem == "" { // the alert lasts until the choice
		r.Problem = counts.ChoiceIsDue
		r.Lost = true
	}
	return r
}

// list returns the stored counts for operators.
func (s *storage) list(i *inspector.Inspector) iter.Seq[*inspect.Stored] {
	if s == nil {
		return nil
	}
	return i.Stored(s.store.All())
}
