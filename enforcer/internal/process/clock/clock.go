// Package clock provides the time by which an enforcer decides requests.
package clock

import (
	"time"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Clock returns the wall clock time at its start plus the time since then, measured by the
// monotonic clock. So it never steps back or jumps, even if the wall clock is changed. Calendar
// windows follow the wall clock as it was at the start. It is safe for concurrent use. Make one
// with New or After.
type Clock struct {
	start limit.Instant
	at    time.Time  // start, with the monotonic reading
	ahead limit.Span // of the wall clock, at the start
}

// A Clock that is ahead loses 1/slowdown of the elapsed time. Larger: calendar windows begin too early for
// longer. Smaller: buckets refill too slowly.
const slowdown = 16

// maxAhead is the longest time by which a Clock may be ahead. If the wall clock is further behind, an
// earlier start had a wrong time.
const maxAhead = 25 * limit.Hour

// New returns a Clock that starts now.
func New() *Clock { return After(0) }

// After returns a Clock that starts now, but not before an instant at which an earlier one was. So a window
// that has begun stays, although the wall clock was set back meanwhile. The Clock runs a little slower
// until it agrees with the wall clock.
func After(earlier limit.Instant) *Clock {
	now := time.Now()
	c := &Clock{start: limit.InstantOf(now), at: now}
	if ahead := earlier.Sub(c.start); ahead > 0 && ahead <= maxAhead {
		c.start = earlier
		c.ahead = ahead
	}
	return c
}

// Now returns the current time.
func (c *Clock) Now() limit.Instant {
	elapsed := limit.Span(time.Since(c.at))
	return c.start.Add(elapsed - min(c.ahead, elapsed/slowdown))
}
