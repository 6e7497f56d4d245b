package decide

import (
	"math"
	"math/bits"

	"github.com/sluice-dev/sluice/internal/limit"
)

// A sliding window has three sub-windows. The first word of its state is the number of the
// current sub-window. The other words have four counts of 32 bits, for the current sub-window and
// the three before it. The window that ends now contains the first three completely, and a part
// of the oldest one. The estimate assumes that the oldest one was used evenly, and rounds up:
//
//	used(now) = c0 + c1 + c2 + ⌈c3 · (1 - passed part of the current sub-window)⌉
//
// A small window also knows when its tokens were used, see timed.go.
const subWindows = 3

// slide is a decoded state: the counts of the current sub-window and those before it. A count is
// at most 2^32-1, which is above any quota.
type slide struct {
	number int64
	counts [subWindows + 1]uint64
}

// slideOf decodes a state without times.
func slideOf(s State) slide {
	return slide{int64(s.first), [4]uint64{
		s.second >> 32, s.second & math.MaxUint32, s.third >> 32, s.third & math.MaxUint32,
	}}
}

// slideAt returns the state at now, and the time since the current sub-window began: passed/per
// of its length. If the clock steps back, it returns the beginning of the newest sub-window that
// has a count.
func (p *Params) slideAt(s State, now limit.Instant) (w slide, passed uint64) {
	number, passed := p.subWindowAt(now)
	s = s.withoutTimes()
	switch newest := int64(s.first); {
	case s.second|s.third == 0:
		return slide{number: number}, passed
	case number == newest:
		return slideOf(s), passed
	case number < newest:
		return slideOf(s), 0
	}
	return slideOf(s).forward(number), passed
}

// forward returns w moved to a later sub-window.
func (w slide) forward(number int64) slide {
	moved := slide{number: number}
	if by := number - w.number; by <= subWindows {
		copy(moved.counts[by:], w.counts[:])
	}
	return moved
}

func (w slide) state() State {
	if w.counts == [4]uint64{} {
		return State{}
	}
	return State{first: uint64(w.number), second: w.counts[0]<<32 | w.counts[1], third: w.counts[2]<<32 | w.counts[3]}
}

// used returns the estimate when passed/per of the current sub-window is over.
func (p *Params) used(w slide, passed uint64) uint64 {
	hi, lo := bits.Mul64(w.counts[3], p.per-passed)
	part, rest := bits.Div64(hi, lo, p.per)
	if rest > 0 {
		part++
	}
	return w.counts[0] + w.counts[1] + w.counts[2] + part
}

// subWindowAt returns the number of the sub-window that contains now, and the time since it
// began: passed/per of its length. Sub-windows are a third of per long, which may not be a whole
// number of nanoseconds.
func (p *Params) subWindowAt(now limit.Instant) (number int64, passed uint64) {
	n := uint64(max(0, now))
	windows := n / p.per
	rest := n % p.per * subWindows
	return int64(windows*subWindows + rest/p.per), rest % p.per
}

// subWindowTime returns the first instant when passed/per of a sub-window is over, or the highest
// instant.
func (p *Params) subWindowTime(number int64, passed uint64) limit.Instant {
	windows := uint64(number) / subWindows
	sub := uint64(number) % subWindows
	hi, lo := bits.Mul64(windows, p.per)
	rest := (sub*p.per + passed + subWindows - 1) / subWindows
	if hi > 0 || lo > math.MaxInt64-rest {
		return limit.Never
	}
	return limit.Instant(lo + rest)
}

func (p *Params) usedSliding(s State, now limit.Instant) uint64 {
	if s.isTimed() {
		return p.usedTimed(s, now)
	}
	return p.used(p.slideAt(s, now))
}

func (p *Params) addSliding(s State, now limit.Instant, n uint64) State {
	if p.keepsTimes() || s.isTimed() {
		return p.addTimed(s, now, n)
	}
	w, _ := p.slideAt(s, now)
	w.counts[0] += min(n, math.MaxUint32-w.counts[0])
	return w.state()
}

func (p *Params) mergeSliding(s State, now limit.Instant, other State) State {
	w, _ := p.slideAt(s, now)
	more, _ := p.slideAt(other, now)
	number := max(w.number, more.number) // they differ if the clock has stepped back
	sum := w.forward(number).withTimesOf(s)
	for age, n := range more.forward(number).counts {
		sum.add(age, n, other.timesOf(number-int64(age)))
	}
	return sum.state()
}

func (p *Params) newestSliding(s State, now limit.Instant, n uint64) State {
	w, _ := p.slideAt(s, now)
	newest := w.withTimesOf(s)
	for age, count := range w.counts {
		kept := min(n, count)
		n -= kept
		newest.counts[age] = kept
		if kept > 0 {
			newest.times[age].first = newest.times[age].of(kept-1, count)
		}
	}
	return newest.state()
}

// refundSliding subtracts tokens from the newest counts first, because these would stay the
// longest.
func (p *Params) refundSliding(s State, now limit.Instant, n uint64) State {
	w, _ := p.slideAt(s, now)
	for i := range w.counts {
		back := min(n, w.counts[i])
		w.counts[i] -= back
		n -= back
	}
	if !s.isTimed() {
		return w.state()
	}
	timed := w.withTimesOf(s)
	return timed.state()
}

// retrySliding returns the first instant when the estimate allows cost. The estimate falls evenly
// within a sub-window. At its end the next count becomes the oldest one.
func (p *Params) retrySliding(s State, now limit.Instant, cost uint64) limit.Span {
	w, passed := p.slideAt(s, now)
	if p.used(w, passed)+cost <= p.requests {
		return 0
	}
	for range subWindows + 1 {
		whole := w.counts[0] + w.counts[1] + w.counts[2]
		if whole+cost <= p.requests {
			room := p.requests - cost - whole
			passed = p.passedWhen(w.counts[3], room, s.timesOf(w.number-subWindows))
			return max(0, p.subWindowTime(w.number, passed).Sub(now))
		}
		w = w.forward(w.number + 1)
	}
	return max(0, p.subWindowTime(w.number, 0).Sub(now))
}

// passedWhen returns how much of a sub-window must be over so that at most room of the oldest
// count are still in the window.
func (p *Params) passedWhen(count, room uint64, t useTimes) uint64 {
	if count <= room {
		return 0
	}
	hi, lo := bits.Mul64(room, p.per)
	keep, _ := bits.Div64(hi, lo, count)
	if t == (useTimes{}) {
		return p.per - keep
	}
	return min(p.per-keep, p.passedAt(t.of(room, count)))
}

func (p *Params) idleSliding(s State) limit.Instant {
	w := slideOf(s.withoutTimes())
	for age, count := range w.counts {
		if count == 0 {
			continue
		}
		number := w.number - int64(age)
		if s.isTimed() {
			return p.subWindowTime(number+subWindows, p.passedAt(s.timesOf(number).last))
		}
		return p.subWindowTime(number+subWindows+1, 0)
	}
	return 0
}

// timeOfUseSliding estimates when the token was used that has so many newer ones.
func (p *Params) timeOfUseSliding(s State, now limit.Instant, newer uint64) limit.Instant {
	w, passed := p.slideAt(s, now)
	age := 0
	for newer >= w.counts[age] {
		newer -= w.counts[age]
		age++
		passed = p.per - subWindows // the last instant of a sub-window
	}
	count := w.counts[age]
	number := w.number - int64(age)
	if t := s.timesOf(number); t != (useTimes{}) {
		return p.subWindowTime(number, p.passedAt(t.of(newer, count))) - 1
	}
	return p.subWindowTime(number, partOf(passed, count-newer, count))
}

// countOldestInFull corrects a state that was built only from tokens that still count. The estimate assumes that a part of the
// oldest sub-window has left, so this adds that part. Beyond a whole quota, it moves tokens to the next sub-window instead.
func (p *Params) countOldestInFull(s State, now limit.Instant) State {
	w, passed := p.slideAt(s, now)
	tokens := w.counts[3]
	if tokens == 0 {
		return s
	}
	left := p.per - passed
	kept := min(tokens, partOf(p.requests, left, p.per)+1)
	w.counts[3] = partOf(kept-1, p.per, left) + 1
	moved := p.addSliding(State{}, p.subWindowTime(w.number-2, 0), tokens-kept)
	timed := w.withTimesOf(s)
	return p.mergeSliding(timed.state(), now, moved)
}
