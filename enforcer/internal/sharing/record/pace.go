package record

import "github.com/sluice-dev/sluice/enforcer/limit"

// A record keeps the pace of its client in one number, paceSecond. Each change moves it halfway to the present. So the time
// since then is the current pause, plus half of the one before, a quarter of the one before that, and so on. For a steady
// client that adds up to twice its pause.

// UsualPause returns about how long a client pauses between two requests, if it sends one now. Recent pauses count most.
func (n *Node) UsualPause(now limit.Instant, key limit.Key) limit.Span {
	pause := longestPause
	n.inspect(key, func(_ *shard, r *record) { pause = r.usualPause(now) })
	return pause
}

func (r *record) usualPause(now limit.Instant) limit.Span {
	return min(now.Sub(startOf(r.paceSecond))/2, longestPause)
}

// endPause notes that a request, at this node or another, has ended the client's pause between requests. It updates the average
// pause that UsualPause reports.
func (r *record) endPause(now limit.Instant) {
	r.paceSecond = secondOf(now.Add(-r.usualPause(now)))
}
