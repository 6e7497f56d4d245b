package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// The tokens of a sliding window return when their sub-window slides out of it. So the next
// owner needs the usage of each sub-window, and not only the level. If it cannot use a Window, it
// takes a coarser copy from the hand-over: fractions of all usage, in subWindows numbers of
// pastBits bits each, the oldest first.
//
// For example, 300 tokens are used: 100 in the oldest sub-window, 150 in the next, and 50
// since. The fractions are 1/3, 1/2 and 1/6.

// subWindowAt returns the length of a sub-window, and the time left of the current one.
func subWindowAt(p *decide.Params, now limit.Instant) (length, left limit.Span) {
	length = p.Per() / subWindows
	return length, length - limit.Span(now)%p.Per()%length
}

// encodePast returns when the usage of a sliding window happened. It returns 0 for other
// limits.
func encodePast(p *decide.Params, s decide.State, now limit.Instant) (past uint16) {
	used := float64(p.Burst()) - p.Level(s, now)
	if p.Algorithm() != decide.Sliding || used < 1 {
		return 0
	}
	length, left := subWindowAt(p, now)
	from := now
	until := now.Add(left)
	for range subWindows {
		returned := p.Level(s, until) - p.Level(s, from)
		past = past<<pastBits | uint16(math.Round(pastUnit*returned/used))
		from = until
		until = until.Add(length)
	}
	return past
}

// decodePast returns the state of a sliding window with the same past. It contains only
// finished sub-windows: the caller charges the rest of the used tokens as of now.
func decodePast(p *decide.Params, used float64, past uint16, now limit.Instant) (s decide.State) {
	length, left := subWindowAt(p, now)
	// A part of the oldest sub-window had returned before it was encoded.
	whole := float64(length) / float64(left)
	for ago := limit.Span(subWindows); ago > 0; ago-- {
		fraction := float64(past>>((ago-1)*pastBits)&pastUnit) / pastUnit
		tokens := min(used*fraction*whole, float64(p.Burst()))
		latest := p.StepEnd(now.Add(-ago*length)) - 1 // with an earlier time, a small window could return tokens too soon
		s = p.Debit(s, latest, limit.Amount(tokens))
		whole = 1
	}
	return s
}
