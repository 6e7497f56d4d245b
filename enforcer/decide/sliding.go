package decide

import (
	"math"
	"math/bits"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// A sliding window has three sub-windows. The first word of its state is the number of the
// current sub-window. The other words have four counts of 32 bits, for the current sub-window and
// the three before it. The window that ends now contains the first three completely, and a part
// of the oldest one. The estimate assumes that the oldest one was used evenly, and rounds up:
//
//	used(now) = c0 + c1 + c2 + ⌈c3 · (1 - passed part of the current sub-window)⌉
const subWindows = 3

// slide is a decoded state: the counts of the current sub-window and those before it. A count is
// at most 2^32-1, which is above any quota.
type slide struct {
	number int64
	counts [subWindows + 1]uint64
}

// slideAt returns the state at now, and the time since the current sub-window began: passed/per
// of its length. If the clock steps back, it returns the beginning of the newest sub-window that
// has a count.
func (p *Params) slideAt(s State, now limit.Instant) (w slide, passed uint64) {
	number, passed := p.subWindowAt(now)
	w = slide{int64(s.first), [4]uint64{
		s.second >> 32, s.second & math.MaxUint32, s.third >> 32, s.third & math.MaxUint32,
	}}
	if w.counts == [4]uint64{} {
		return slide{number: number}, passed
	}
	if number < w.number {
		return w, 0
	}
	return w.forward(number), passed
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
	return p.used(p.slideAt(s, now))
}

func (p *Params) addSliding(s State, now limit.Instant, n uint64) State {
	w, _ := p.slideAt(s, now)
	w.counts[0] += min(n, math.MaxUint32-w.counts[0])
	return w.state()
}

func (p *Params) mergeSliding(s State, now limit.Instant, other State) State {
	w, _ := p.slideAt(s, now)
	more, _ := p.slideAt(other, now)
	number := max(w.number, more.number) // they differ if the clock has stepped back
	w, more = w.forward(number), more.forward(number)
	for i, n := range more.counts {
		w.counts[i] = min(w.counts[i]+n, math.MaxUint32)
	}
	return w.state()
}

func (p *Params) newestSliding(s State, now limit.Instant, n uint64) State {
	w, _ := p.slideAt(s, now)
	for i := range w.counts {
		w.counts[i] = min(n, w.counts[i])
		n -= w.counts[i]
	}
	return w.state()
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
	return w.state()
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
			return max(0, p.subWindowTime(w.number, p.passedWhen(w.counts[3], room)).Sub(now))
		}
		w = w.forward(w.number + 1)
	}
	return max(0, p.subWindowTime(w.number, 0).Sub(now))
}

// passedWhen returns how much of a sub-window must be over so that ⌈count·(1-passed)⌉ is at most
// room.
func (p *Params) passedWhen(count, room uint64) uint64 {
	if count <= room {
		return 0
	}
	hi, lo := bits.Mul64(room, p.per)
	keep, _ := bits.Div64(hi, lo, count)
	return p.per - keep
}

func (p *Params) idleSliding(s State) limit.Instant {
	w := slide{int64(s.first), [4]uint64{
		s.second >> 32, s.second & math.MaxUint32, s.third >> 32, s.third & math.MaxUint32,
	}}
	for age, count := range w.counts {
		if count > 0 {
			return p.subWindowTime(w.number+int64(subWindows+1-age), 0)
		}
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
	return p.subWindowTime(w.number-int64(age), partOf(passed, count-newer, count))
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
	return p.mergeSliding(w.state(), now, moved)
}
