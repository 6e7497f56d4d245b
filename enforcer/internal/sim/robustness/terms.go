package robustness

import (
	"math/rand/v2"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file adds strict windows, time zones and large amounts to the limits of a script.

// hugeUnit is what one token of a Huge limit stands for. A doubled quota stays just below 10^15. The number is odd, so
// rounding would show.
const hugeUnit = 2_499_999_999_999

// The time zone of a Zoned limit, and how far it is ahead of UTC.
const zone, zoneOffset = "Asia/Kathmandu", 5*time.Hour + 45*time.Minute

// vary changes some limits of a seed. It has its own random numbers, so the seed keeps its other limits and its faults.
func vary(seed uint64, limits []Limit) {
	const stream = 0x7465726d73
	r := rand.New(rand.NewPCG(seed, stream))
	for i := range limits {
		switch l := &limits[i]; {
		case l.Algorithm == policy.SlidingWindow && (l.Kind == Rate || l.Kind == Quota):
			l.Strict = r.IntN(2) == 0
		case l.Kind == Quota && l.Algorithm == policy.FixedWindow, (l.Kind == Always || l.Kind == Budget) && r.IntN(2) == 0:
			l.Algorithm = policy.FixedWindow
			l.Zoned = r.IntN(2) == 0
			l.Huge = r.IntN(2) == 0 && !l.Large
		}
	}
}

// unit returns how many tokens the pool counts for each one in the history.
func (l Limit) unit() int {
	if l.Huge {
		return hugeUnit
	}
	return 1
}

// setTerms adds the terms of a limit to its policy. A fault of the kind Policy also moves the start of the month.
func (l Limit) setTerms(out *policy.Limit, factor float64) {
	out.Strict = l.Strict
	out.Rate.Requests *= int64(l.unit())
	if l.Zoned {
		out.Rate.Per = "Month"
		out.Rate.TimeZone = zone
		out.Rate.StartDay = 31
		if factor > 1 {
			out.Rate.TimeZone = "America/Los_Angeles"
			out.Rate.StartDay = 20
		}
	}
}

// Tokens returns the cost that the pool gets.
func (c *Call) Tokens() int64 { return int64(c.Cost) * int64(max(1, c.unit)) }

// inUnits converts what the pool has counted. It rounds away from the expected number, so that one wrong token shows.
func (l Limit) inUnits(counted, expected int) int {
	if counted > expected*l.unit() {
		counted += l.unit() - 1
	}
	return counted / l.unit()
}
