package decide

import "github.com/sluice-dev/sluice/internal/limit"

// NextAfter returns the time until the next token of a counter without tokens left. The argument
// is the time until the counter is full, which is all that a node knows of a counter it does not
// own. For a sliding window the result is an upper bound.
func (p *Params) NextAfter(now limit.Instant, reset limit.Span) limit.Span {
	switch p.algorithm {
	case Bucket: // when the next token arrives, all others are still missing
		return max(0, reset-limit.Span(p.spanOf(p.burst-1).ns))
	case Sliding: // the last sub-window leaves the window evenly
		if p.keepsTimes() { // it may be full again before that sub-window ends
			number, _ := p.subWindowAt(now.Add(reset - 1))
			next := p.subWindowTime(number, ceilDiv(p.per, p.burst))
			return max(0, min(reset, next.Sub(now)))
		}
		last := p.per / subWindows
		return max(0, reset-limit.Span(last-last/p.burst))
	case Strict: // all tokens may return at once
		return reset
	}
	return min(reset, p.WindowEnd(now).Sub(now))
}

// DescribeNext is like Describe. In addition, if no token is left, RetryAfter is the time until
// the next one.
func (p *Params) DescribeNext(s State, now limit.Instant) Reading {
	r := p.Describe(s, now)
	if r.Remaining == 0 {
		r.RetryAfter = p.RetryAfter(s, now, 1)
	}
	return r
}
