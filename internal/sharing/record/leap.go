package record

import "github.com/sluice-dev/sluice/internal/limit"

// When the time leaps ahead, the pool has been stopped or its clocks have become wrong, and a node cannot tell which. So it keeps
// the records that have ended within the leap for a while. They no longer count, but do again if the clocks are set back.

const (
	// minLeap is the shortest gap that is a leap. Larger: a clock that is ahead by less ends windows for good.
	minLeap = 10 * limit.Minute

	// leapGrace is how long operators have for the correction. Larger: after a long stop, ended records take memory for longer.
	leapGrace = limit.Day
)

// leap is a time in which the node has not run.
type leap struct{ from, to limit.Instant }

// NoteGap tells the node when its storage was last written, or 0. Call it before the stored records can be swept or folded.
func (n *Node) NoteGap(from, now limit.Instant) {
	if from != 0 && now.Sub(from) >= minLeap {
		n.leap.Store(&leap{from, now})
	}
}

// keptUntil returns when a record may be deleted that ends at some time.
func (n *Node) keptUntil(endsAt limit.Instant) limit.Instant {
	if l := n.leap.Load(); l != nil && l.from < endsAt && endsAt <= l.to {
		return l.to.Add(leapGrace)
	}
	return endsAt
}
