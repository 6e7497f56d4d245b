package decide

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// The estimate of a sliding window can be a token or two too high, which is a large part of a small quota. A small count needs
// few bits, so such a window uses the others for the times of the first and the last token of each sub-window. It assumes that
// the other tokens were used evenly in between. A token leaves a period after its time, or when the estimate of sliding.go
// drops it, whichever comes first. So the times never make a window stricter, and a state that loses them keeps its counts.
//
// In a timed state, the first word has timedMark above the number of the sub-window, and each count is replaced by these bits:
//
//	timedFlag 1 | first 11 | last 11 | count 9
//
// State.Words has to recognize such a state without knowing the algorithm. No bucket or strict window has timedMark in its
// first word, and no fixed window has the highest bit of its second word.
const (
	maxTimedRequests = 63 // above it, two tokens are at most 3 % of the quota

	tickBits = 11
	ticks    = 1 << tickBits // in a sub-window

	countBits     = 9 // leaves room for an overdraft
	maxTimedCount = 1<<countBits - 1
	timedFlag     = 1 << 31

	numberBits = 45 // enough for all sub-windows of MinPer
	timedMark  = 1<<(64-numberBits) - 2
)

// useTimes says how many whole ticks before the end of a sub-window its first and its last token were used. The zero value is
// the latest possible time, so it also stands for unknown times.
type useTimes struct{ first, last uint64 }

// ticksLeft returns the whole ticks that follow the current one, when passed/per of a sub-window is over.
func (p *Params) ticksLeft(passed uint64) uint64 { return ticks - 1 - partOf(ticks, passed, p.per) }

// passedAt returns how much of a sub-window is over when its last n ticks begin.
func (p *Params) passedAt(n uint64) uint64 { return p.per - partOf(p.per, n, ticks) }

// of returns the time of the token that has so many newer ones, among count tokens.
func (t useTimes) of(newer, count uint64) uint64 {
	if newer == 0 {
		return t.last
	}
	return t.last + (t.first-t.last)*newer/(count-1)
}

// since returns how many of count tokens were used at the given time or later. Count must not be 0.
func (t useTimes) since(time, count uint64) uint64 {
	switch {
	case time < t.last:
		return 0
	case time >= t.first:
		return count
	case count == 1: // after a refund, either token may be the one that is left
		return 1
	}
	return ceilDiv((time-t.last+1)*(count-1), t.first-t.last)
}

// keepsTimes reports whether a sliding window notes the times of new tokens.
func (p *Params) keepsTimes() bool { return p.requests <= maxTimedRequests }

func (s State) isTimed() bool { return s.first>>numberBits == timedMark && s.second>>32&timedFlag != 0 }

func (s State) withoutTimes() State {
	const counts = maxTimedCount<<32 | maxTimedCount
	if !s.isTimed() {
		return s
	}
	return State{s.first & (1<<numberBits - 1), s.second & counts, s.third & counts}
}

// timesOf returns the times of the sub-window with the given number.
func (s State) timesOf(number int64) useTimes {
	age := int64(s.first&(1<<numberBits-1)) - number
	if !s.isTimed() || age < 0 || age > subWindows {
		return useTimes{}
	}
	packed := [...]uint64{s.second >> 32, s.second, s.third >> 32, s.third}[age] >> countBits
	return useTimes{first: packed >> tickBits % ticks, last: packed % ticks}
}

// timedSlide is a decoded state with its times. Large windows use a plain slide, which is faster.
type timedSlide struct {
	slide
	times [subWindows + 1]useTimes
}

// withTimesOf returns w with the times of the state that it was decoded from.
func (w slide) withTimesOf(s State) timedSlide {
	timed := timedSlide{slide: w}
	for age := range timed.times {
		timed.times[age] = s.timesOf(w.number - int64(age))
	}
	return timed
}

// add adds tokens to one sub-window.
func (w *timedSlide) add(age int, n uint64, t useTimes) {
	if n == 0 {
		return
	}
	if w.counts[age] > 0 {
		t.first = max(t.first, w.times[age].first)
		t.last = min(t.last, w.times[age].last)
	}
	w.times[age] = t
	w.counts[age] += min(n, math.MaxUint32-w.counts[age])
}

// state encodes w. It drops the times if a count needs their bits.
func (w *timedSlide) state() State {
	packed := w.slide
	hasTimes := false
	for age, count := range w.counts {
		if count > maxTimedCount {
			return w.slide.state()
		}
		packed.counts[age] |= timedFlag
		if t := w.times[age]; count > 0 && t != (useTimes{}) {
			packed.counts[age] |= (t.first<<tickBits | t.last) << countBits
			hasTimes = true
		}
	}
	if !hasTimes {
		return w.slide.state()
	}
	s := packed.state()
	s.first |= timedMark << numberBits
	return s
}

// hasValidTimes reports whether no sub-window has its last token before its first.
func (s State) hasValidTimes() bool {
	for _, t := range slideOf(s.withoutTimes()).withTimesOf(s).times {
		if t.last > t.first {
			return false
		}
	}
	return true
}

func (p *Params) usedTimed(s State, now limit.Instant) uint64 {
	w, passed := p.slideAt(s, now)
	whole := w.counts[0] + w.counts[1] + w.counts[2]
	if w.counts[3] == 0 {
		return whole
	}
	oldest := s.timesOf(w.number-subWindows).since(p.ticksLeft(passed), w.counts[3])
	return min(whole+oldest, p.used(w, passed))
}

// addTimed also serves a window that has been raised too far to keep times, until they have left. Dropping them at once
// would make tokens count again that have already returned.
func (p *Params) addTimed(s State, now limit.Instant, n uint64) State {
	w, passed := p.slideAt(s, now)
	var t useTimes
	if p.keepsTimes() {
		t.first = p.ticksLeft(passed)
		t.last = t.first
	}
	timed := w.withTimesOf(s)
	timed.add(0, n, t)
	return timed.state()
}
