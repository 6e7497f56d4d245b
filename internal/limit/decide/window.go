package decide

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// The state of a fixed or calendar window has the number of the newest counted window in the
// first word, and the tokens used in it in the second. A count above the quota is an overdraft.
// It is carried over to the following windows, and each repays at most its quota. So the average
// rate is exact. The upper bits of the first word belong to the tokens that are set aside.
const (
	windowBits = 44 // enough for all windows of MinPer
	windowMask = 1<<windowBits - 1
)

// window returns the number of the window that contains now, and the tokens used in it. If the
// clock steps back, it returns the newest counted window.
func (p *Params) window(s State, now limit.Instant) (number int64, used uint64) {
	last := int64(s.first & windowMask)
	used = s.second
	number = p.windowAt(now)
	switch passed := uint64(number - last); {
	case used == 0:
		return number, 0
	case number <= last:
		return last, used
	case passed > used/p.requests:
		return number, 0
	default:
		return number, used - min(used, passed*p.requests)
	}
}

// windowAt returns the number of the window that contains now.
func (p *Params) windowAt(now limit.Instant) int64 {
	now = max(0, now)
	if p.algorithm == CalendarFixed {
		if p.zone != nil {
			now = p.zone.Local(now)
		}
		return p.calendar.number(now, int(p.daysLate))
	}
	return int64(now) / int64(p.per)
}

// windowStart returns when a window begins, or the highest instant.
func (p *Params) windowStart(number int64) limit.Instant {
	if p.algorithm == CalendarFixed {
		start := p.calendar.start(number, int(p.daysLate))
		if p.zone != nil {
			return p.zone.instant(start)
		}
		return start
	}
	if number > math.MaxInt64/int64(p.per) {
		return limit.Never
	}
	return limit.Instant(number * int64(p.per))
}

// WindowEnd returns the end of the fixed or calendar window that contains now. It returns
// limit.Never for other algorithms.
func (p *Params) WindowEnd(now limit.Instant) limit.Instant {
	if !p.IsFixed() {
		return limit.Never
	}
	return p.windowStart(later(p.windowAt(now), 1))
}

// WindowStart returns the beginning of the fixed or calendar window that contains now. It returns 0 for other
// algorithms.
func (p *Params) WindowStart(now limit.Instant) limit.Instant {
	if !p.IsFixed() {
		return 0
	}
	return p.windowStart(p.windowAt(now))
}

// withWindow returns s with another count, and the same tokens set aside.
func (s State) withWindow(number int64, used uint64) State {
	if used == 0 {
		number = 0
	}
	return State{first: s.first&^windowMask | uint64(number), second: used, third: s.third}
}

func (p *Params) addWindow(s State, now limit.Instant, n uint64) State {
	number, used := p.window(s, now)
	return s.withWindow(number, min(used+n, math.MaxInt64))
}

func (p *Params) refundWindow(s State, now limit.Instant, n uint64) State {
	number, used := p.window(s, now)
	return s.withWindow(number, used-min(used, n))
}

func (p *Params) retryWindow(s State, now limit.Instant, cost uint64) limit.Span {
	number, used := p.window(s, now)
	if used+cost <= p.requests {
		return 0
	}
	windows := ceilDiv(used+cost-p.requests, p.requests)
	return max(0, p.windowStart(later(number, windows)).Sub(now))
}

func (p *Params) idleWindow(s State) limit.Instant {
	used := s.second
	if used == 0 {
		return 0
	}
	return p.windowStart(later(int64(s.first&windowMask), ceilDiv(used, p.requests)))
}

func ceilDiv(a, b uint64) uint64 { return (a-1)/b + 1 }

// later returns the number of the window n windows after the given one.
func later(number int64, n uint64) int64 {
	return number + int64(min(n, uint64(math.MaxInt64-number)))
}
