package counts

import (
	"context"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// Run calls Step in real time until ctx ends. It writes in the background, so that the engine is
// still drained while the disk is slow. For poll, see NextStep.
func (s *Store) Run(ctx context.Context, poll time.Duration, now func() limit.Instant) {
	due := make(chan struct{}, 1)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer close(due)
	writer.Go(panics.Func(func() {
		for range due {
			s.Write(now())
		}
	}))
	timer := time.NewTimer(poll)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		if s.Step(now()) {
			select {
			case due <- struct{}{}:
			default: // a write is already queued
			}
		}
		sleep := s.NextStep(now(), limit.Span(poll))
		timer.Reset(sleep.Duration())
	}
}
