package gossip

import "github.com/sluice-dev/sluice/internal/limit"

// This file decides when the next Tick is due. Waking a process costs more than deciding a request, so a node whose counters
// are all far from their limits sleeps until it has a frame to send.

// pace is what a node remembers for that decision.
type pace struct {
	alertUntil  limit.Instant // until then, a late Tick could change decisions
	requestedAt limit.Instant // of the last Tick after requests
	sweptAt     limit.Instant
}

// alert makes the node tick in each Interval for a while.
func (p *pace) alert(now limit.Instant) { p.alertUntil = now.Add(alertTime) }

// tableSize returns the number of ledgers or of shared counters, whichever is larger.
func (n *Node) tableSize() int { return max(len(n.ledgers.list), n.counters.Shared()) }

// isCalm reports whether the node may skip Intervals.
func (n *Node) isCalm(now limit.Instant) bool {
	if now < n.pace.alertUntil || n.leaving || !n.join.joined || n.probes > 0 {
		return false
	}
	size := n.tableSize()
	return size == 0 || size <= maxCalm && !n.hasChecksLeft()
}

// hasChecksLeft reports whether a change of the pool, a report or a lost frame has left work for the next Ticks.
func (n *Node) hasChecksLeft() bool {
	return n.fullSweeps+n.backlog+n.ledgers.unchecked+len(n.ledgers.dirty) > 0
}

// isSweepDue reports whether this Tick should sweep. A calm node sweeps early if it is awake anyway, but not after a request, whose
// caller may need the same core to read its answer.
func (n *Node) isSweepDue(now limit.Instant) bool {
	pause := calmInterval
	if n.unchanged {
		pause /= 2
	}
	return now.Sub(n.pace.sweptAt) >= pause || n.hasChecksLeft() || !n.isCalm(now)
}

// nextTick returns the time until the next Tick if no request or frame comes. Requested is the number of counters that have had
// requests since the last Tick.
func (n *Node) nextTick(now limit.Instant, requested int) limit.Span {
	isCalm := n.isCalm(now)
	if requested > 0 {
		isDense := requested > 1 || now.Sub(n.pace.requestedAt) < denseGap
		n.pace.requestedAt = now
		if isDense || !isCalm {
			return Urgent
		}
	}
	if !isCalm {
		return Interval
	}
	next := Idle
	if n.tableSize() > 0 {
		next = n.pace.sweptAt.Add(calmInterval).Sub(now)
	}
	for _, p := range n.peers {
		if p != nil {
			next = min(next, p.untilDue(now))
		}
	}
	return max(next, Interval)
}

// untilDue returns the time until this node has to send the peer an acknowledgement, counts or pages, at most Idle.
func (p *peer) untilDue(now limit.Instant) limit.Span {
	if p.serving.hasPages() {
		return 0
	}
	next := Idle
	if p.out.entries > 0 {
		next = p.sendAt.Sub(now)
	}
	if p.ackAt != 0 {
		next = min(next, p.ackAt.Sub(now))
	}
	return next
}
