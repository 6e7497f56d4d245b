package decide

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Words returns the state as numbers for a file or a frame. Their meaning is part of those formats. They have the
// counts of a small sliding window but not its times.
func (s State) Words() [3]uint64 { return s.withoutTimes().TimedWords() }

// TimedWords is like Words, but keeps the times of a small sliding window.
func (s State) TimedWords() [3]uint64 { return [3]uint64{s.first, s.second, s.third} }

// StateOf reverses State.Words and State.TimedWords. It returns false if p could not have made such a state.
func (p *Params) StateOf(words [3]uint64) (State, bool) {
	s := State{words[0], words[1], words[2]}
	switch p.algorithm {
	case Bucket:
		return s, s.first <= latest && s.second < p.requests
	case Sliding:
		number, _ := p.subWindowAt(limit.Never)
		return s, s.withoutTimes().first <= uint64(number) && s.hasValidTimes()
	case Strict:
		h := historyOf(s)
		return s, h.step <= p.stepAt(limit.Never) && h.valid()
	}
	return s, s.first&windowMask <= uint64(p.windowAt(limit.Never)) && s.second <= math.MaxInt64
}

// Period returns how long an empty counter takes to refill. For a calendar window it is the usual length.
func (p *Params) Period() limit.Span {
	if p.algorithm == Bucket {
		return limit.Span(p.fill.ns)
	}
	return p.Per()
}

// StepEnd returns until when a window adds tokens to the same count as at now: the end of a fixed
// window, or of the sub-window or step of a sliding one. For a bucket it returns limit.Never.
func (p *Params) StepEnd(now limit.Instant) limit.Instant {
	switch p.algorithm {
	case Sliding:
		number, _ := p.subWindowAt(now)
		return p.subWindowTime(number+1, 0)
	case Strict:
		return p.stepStart(p.stepAt(now) + 1)
	}
	return p.WindowEnd(now)
}
