package enforcer

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"iter"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/enforcer/internal/clock"
	"github.com/sluice-dev/sluice/enforcer/internal/counts"
	"github.com/sluice-dev/sluice/enforcer/internal/inspector"
	"github.com/sluice-dev/sluice/enforcer/internal/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// storage keeps what clients use at this enforcer, and charges it again after a restart of the pool. A nil
// storage does nothing.
type storage struct {
	store    *counts.Store
	recovery *counts.Recovery // set by attach
}

func openStorage(o *Options) *storage {
	if o.Storage == "" {
		return nil
	}
	return &storage{store: counts.Open(o.Storage, o.MaxKeys, o.Log)}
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
func (s *storage) load(now limit.Instant, e *engine.Engine) {
	if s != nil {
		s.store.Attach(now, e)
	}
}

// attach connects the storage with the engine.
func (s *storage) attach(e *engine.Engine, hasPeers bool) {
	if s != nil {
		s.recovery = counts.NewRecovery(counts.RecoveryOptions{Store: s.store, Engine: e, Feed: usage.NewFeed(e, s.store), HasPeers: hasPeers})
	}
}

// restore reports whether the engine has the stored counts. Call it until it does.
func (s *storage) restore(now limit.Instant) bool { return s == nil || s.recovery.Start(now) }

// run stores new counts until ctx ends.
func (s *storage) run(ctx context.Context, c *clock.Clock) {
	if s != nil {
		s.recovery.Run(ctx, lifecycle.PollInterval, c.Now)
	}
}

// stop writes the last counts, and closes the file.
func (s *storage) stop(now limit.Instant) error {
	if s == nil {
		return nil
	}
	return s.recovery.Stop(now)
}

// close closes the file of an enforcer that was not run.
func (s *storage) close() error {
	if s == nil {
		return nil
	}
	return s.store.Close()
}

// list returns the stored counts for operators.
func (s *storage) list(i *inspector.Inspector) iter.Seq[*inspect.Stored] {
	if s == nil {
		return nil
	}
	return i.Stored(s.store)
}
