// Package stall measures when the machine did not run a check in real time, and gives that check its verdict.
//
// A wrong count always fails, so it needs nothing from this package. A missed goal of time, rate or availability goes to
// Meter.Missed or Meter.Judge. It fails too, unless the machine stalled beyond Threshold during the measurement. Then the
// measurement is void: the check prints a line with "VOID: ", which the soak reports, and does not fail.
package stall

import (
	"fmt"
	"time"
)

// A measurement is void if its stalls add up to more than Threshold within any Window. That is a tenth of the shortest
// period for which a check judges a rate, and well below the half second after which enforcers give up on a peer.
const (
	Threshold = 200 * time.Millisecond
	Window    = 2 * time.Second
)

// MaxExcused is the largest share of a measurement's calls that stalls below Threshold may excuse.
const MaxExcused = 0.01

// Interval is the time of one stall.
type Interval struct{ From, To time.Duration }

// Stalls are in order, and do not overlap.
type Stalls []Interval

// Between returns the parts of the stalls that lie between two times.
func (s Stalls) Between(from, to time.Duration) Stalls {
	var parts Stalls
	for _, in := range s {
		if in.To > from && in.From < to {
			parts = append(parts, Interval{From: max(in.From, from), To: min(in.To, to)})
		}
	}
	return parts
}

// Total returns the sum of the stalls.
func (s Stalls) Total() time.Duration {
	var total time.Duration
	for _, in := range s {
		total += in.To - in.From
	}
	return total
}

// Worst returns the highest sum of the stalls within a Window.
func (s Stalls) Worst() time.Duration {
	var worst time.Duration
	for i, in := range s {
		worst = max(worst, s[i:].Between(in.From, in.From+Window).Total())
	}
	return worst
}

// Void reports whether the stalls exceed Threshold.
func (s Stalls) Void() bool { return s.Worst() > Threshold }

// String describes the stalls.
func (s Stalls) String() string {
	return fmt.Sprintf("the machine stalled for %v in total, and for up to %v within %v (the threshold is %v)",
		s.Total().Round(time.Millisecond), s.Worst().Round(time.Millisecond), Window, Threshold)
}
