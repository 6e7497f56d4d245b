package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

func TestUsageThatALeapHasEndedReturnsWithTheRightTime(t *testing.T) {
	for name, rule := range map[string]*Rule{"a window": monthly(100), "a bucket": bucket(100, 30*day)} {
		t.Run(name, func(t *testing.T) {
			n := lone(0)
			n.take(start, rule, 90)
			n.sweepAt(start)
			ahead := start.Add(40 * day)
			for i := range limit.Span(12) {
				n.sweepAt(ahead.Add(i * 5 * minute))
				n.take(ahead.Add(i*5*minute+minute), rule, 1)
			}
			expectUsed(t, afterCorrection(t, start, n), start, rule, 90)
		})
	}
}

func TestARecordThatALeapHasEndedStaysForADay(t *testing.T) {
	n := lone(0)
	n.take(start, monthly(100), 90)
	later := start.Add(40 * day)
	n.NoteGap(start, later)
	for since := limit.Span(0); since < leapGrace+hour; since += 5 * minute {
		now := later.Add(since)
		n.sweepAt(now)
		folded, err := n.Fold(now, nil, 0, Parts)
		if stays := since < leapGrace; err != nil || (n.Len() == 1) != stays || (len(folded) == 1) != stays {
			t.Fatalf("after %v, the node has %d records and a checkpoint %d: %v", since.Duration(), n.Len(), len(folded), err)
		}
	}
}
