package counts

import (
	"context"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/process/panics"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Run calls Step in real time until ctx ends. It writes in the background, so that the engine is
// still drained while the disk is slow.
func (s *Store) Run(ctx context.Context, interval time.Duration, now func() limit.Instant) {
	due := make(chan struct{}, 1)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer close(due)
	writer.Go(panics.Func(func() {
		for range due {
			s.Write(now())
		}
	}))
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if s.Step(now()) {
			select {
			case due <- struct{}{}:
			default: // a write is already queued
			}
		}
	}
}
