package loader

import (
	"context"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
)

// maxSleep bounds how late an override ends if the clock is set forward.
const maxSleep = 10 * time.Second

// endOverrides applies the newest document again whenever an override in force ends, until ctx ends.
func (l *Loader) endOverrides(ctx context.Context) {
	for {
		var due <-chan time.Time
		if next := l.endDueOverrides(); next != limit.Never {
			due = time.After(min(next.Sub(l.Now()).Duration(), maxSleep))
		}
		select {
		case <-ctx.Done():
			return
		case <-l.applied:
		case <-due:
		}
	}
}

// endDueOverrides returns when the next override ends, or limit.Never.
func (l *Loader) endDueOverrides() (next limit.Instant) {
	l.applying.Lock()
	defer l.applying.Unlock()
	if l.newest == nil {
		return limit.Never
	}
	if end := l.Engine.Snapshot().NextEnd; end <= l.Now() {
		if err := l.applyLocked(l.newest); err != nil {
			l.Log.Error("an override could not be ended", "error", err)
			return limit.Never
		}
		l.Log.Info("an override has ended", "until", end.Time().UTC())
	}
	return l.Engine.Snapshot().NextEnd
}
