// Package clock provides the time by which an enforcer decides requests, and keeps it the same in a whole pool.
//
// A machine has two clocks. Its wall clock may be wrong, and may be set at any time. Its monotonic clock runs evenly, but stops
// while the machine is suspended. A Clock runs by the monotonic one, and an Agreement steers it by the wall clocks of the pool.
package clock

import (
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Clock tells the time. It never steps back, because counters and timers would then be in the future. If it is behind, it
// jumps, which is like a pause of the process. If it is ahead, it runs slower. It is safe for concurrent use. Make one with
// New, After or On.
type Clock struct {
	madeAt  time.Time // with the monotonic reading
	machine Machine   // nil for the real one
	course  atomic.Pointer[course]
	stored  limit.Span // by how much After has put it ahead of the wall clock
}

// Machine has the two clocks of a simulated machine.
type Machine interface {
	Wall() limit.Instant
	Monotonic() limit.Span
}

// course turns monotonic time into the time of a Clock. It is immutable.
type course struct {
	zero     limit.Instant // the time at monotonic 0, if it lost nothing
	lead     limit.Span    // that it is going to lose
	slowFrom limit.Span    // monotonic time at which it begins to
	stands   bool          // it stands still meanwhile, instead of running slower
}

const (
	// A Clock that is ahead loses 1/slowdown of the elapsed time. Larger: calendar windows begin too early for
	// longer. Smaller: buckets refill too slowly.
	slowdown = 16

	// notice is how long a Clock keeps its speed before it slows down. Readers may still have its last course meanwhile, and
	// must not get a later time from that.
	notice = 100 * limit.Millisecond
)

// New returns a Clock that starts now.
func New() *Clock { return After(0) }

// After returns a Clock that starts now, but not before an instant at which an earlier one was. So a window
// that has begun stays, although the wall clock was set back meanwhile. The Clock runs a little slower
// until it agrees with the wall clock. An instant that is ahead by more than Tolerance comes from a wrong clock, and has no effect.
func After(earlier limit.Instant) *Clock { return On(nil, earlier) }

// On is After on a simulated machine. Nil means the real one.
func On(m Machine, earlier limit.Instant) *Clock {
	c := &Clock{madeAt: time.Now(), machine: m}
	wall, elapsed := c.read()
	if ahead := earlier.Sub(wall); ahead > 0 && ahead <= Tolerance {
		c.stored = ahead
	}
	c.course.Store(&course{zero: wall.Add(c.stored - elapsed), lead: c.stored, slowFrom: elapsed})
	return c
}

// Now returns the current time.
func (c *Clock) Now() limit.Instant {
	elapsed := c.Monotonic()
	return c.course.Load().at(elapsed)
}

// Monotonic returns the time of the machine's monotonic clock.
func (c *Clock) Monotonic() limit.Span {
	if c.machine != nil {
		return c.machine.Monotonic()
	}
	return limit.Span(time.Since(c.madeAt))
}

// read returns both clocks of the machine.
func (c *Clock) read() (wall limit.Instant, elapsed limit.Span) {
	if c.machine != nil {
		return c.machine.Wall(), c.machine.Monotonic()
	}
	now := time.Now()
	return limit.InstantOf(now), limit.Span(now.Sub(c.madeAt))
}

func (k *course) at(elapsed limit.Span) limit.Instant { return k.zero.Add(elapsed - k.lost(elapsed)) }

// lost returns how much of its lead the course has lost at some monotonic time.
func (k *course) lost(elapsed limit.Span) limit.Span {
	switch slowFor := elapsed - k.slowFrom; {
	case k.lead == 0, slowFor <= 0:
		return 0
	case k.stands:
		return min(k.lead, slowFor)
	default:
		return min(k.lead, slowFor/slowdown)
	}
}

// leadAt returns how much the course has yet to lose.
func (k *course) leadAt(elapsed limit.Span) limit.Span { return k.lead - k.lost(elapsed) }

// steer makes the Clock jump to earliest if it is behind that, and lose the time by which it is ahead of latest. Both are as of
// the monotonic time elapsed. Calls must not overlap.
func (c *Clock) steer(elapsed limit.Span, earliest, latest limit.Instant, stands bool) {
	old := c.course.Load()
	now := max(old.at(elapsed), earliest)
	next := &course{zero: now.Add(-elapsed), lead: max(0, now.Sub(latest)), slowFrom: elapsed + notice, stands: stands}
	if isSlow := old.leadAt(elapsed) > 0 && (old.stands || !stands); isSlow {
		next.slowFrom = max(elapsed, old.slowFrom)
	}
	c.course.Store(next)
}
