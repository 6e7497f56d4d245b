package overload

import (
	"sync/atomic"
	"time"
)

// Asking the kernel about each call would cost up to a twentieth of its CPU time. So only calls that may have waited are checked.
// A call may have waited during an overload, or after a gap in which the process has handled no call.
const (
	// shortestPause is the shortest such gap. Larger: it misses pauses after which nginx and HAProxy give up, which is at 150 ms.
	// Smaller: more calls of a quiet enforcer are checked.
	shortestPause = 100 * time.Millisecond

	// afterPause is how long calls are checked after a gap, a wait at the throttle, or a call that was given up.
	afterPause = 50 * time.Millisecond
)

// pauses notices that calls may have waited. Its times are durations since the Throttle was created.
type pauses struct{ lastCall, checkUntil atomic.Int64 }

// note records that a call has waited, so that those which follow are checked too.
func (p *pauses) note(now time.Duration) { p.checkUntil.Store(int64(now + afterPause)) }

// mayHaveWaited reports whether a call that is handled now needs a check.
func (p *pauses) mayHaveWaited(now time.Duration) bool {
	gap := now - time.Duration(p.lastCall.Load())
	if gap > shortestPause {
		p.note(now) // before lastCall changes, so that a concurrent call sees one or the other
	}
	if gap > time.Millisecond { // busy cores would otherwise fight over the cache line
		p.lastCall.Store(int64(now))
	}
	return now < time.Duration(p.checkUntil.Load())
}
