package hold

import (
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file rebuilds the queues after a change of the view.
//
// The bucket of a shared rate may have saved up tokens for a costly request. If its queue were emptied, those tokens would go to
// whichever Asks are repeated first, and the costly request would have to start saving again at each step of a rollout. So the
// queue of a shared rate is kept as long as its owner stays the same. A new owner puts the repeated Asks in line during its
// takeover, and serves none of them before the takeover ends.

// restartWaits drops this node's queues, except those of the shared rates that it still decides, and resends its own queued
// Asks. All nodes do that after a change of the view, which rebuilds the queues at the current owners. stayed has the peers
// that are in both views, and have not restarted.
func (n *Node) restartWaits(now limit.Instant, oldPeers map[int32]*peer, stayed []*peer) {
	n.dropQueuesIf(func(q *queue) bool { return q.SharedRate == nil || !n.decides(now, ID(Capacity(q.limit))) })
	for _, number := range slices.Sorted(maps.Keys(oldPeers)) {
		p := oldPeers[number]
		if !p.Reachable || !slices.Contains(stayed, p) {
			n.dequeueAsksOf(number)
		}
		n.unpark(p.parked)
		p.heard = 0
	}
	for _, a := range n.asks.list {
		a.alerted = false
	}
}

// dropQueues forgets all waiting Asks, which their askers then repeat.
func (n *Node) dropQueues() { n.dropQueuesIf(func(*queue) bool { return true }) }

// dropQueuesIf forgets the Asks in some queues. The askers repeat those of all queues.
func (n *Node) dropQueuesIf(drops func(*queue) bool) {
	for id, q := range n.byLimit {
		if drops(q) {
			n.withdrawPromises(q)
			delete(n.byLimit, id)
		}
	}
	maps.DeleteFunc(n.byHold, func(_ ID, e *queued) bool { return n.byLimit[e.client().Limit] == nil })
	n.noteRefills(limit.Never) // the next dispatch schedules those of the remaining queues again
	n.unpark(n.asks.parked)
	for _, p := range n.sorted {
		n.beginEpoch(p)
	}
}

// hasQueuedAtSharedRate reports whether an Ask wants tokens of a shared rate, and has had a place in its queue.
func (n *Node) hasQueuedAtSharedRate(a *Ask) bool {
	if a.round == 0 || a.Wait == 0 || len(a.Parts) == 0 || a.Parts[0].Tokens == 0 {
		return false
	}
	rule := n.queueRules[a.Parts[0].Counter.Limit]
	return rule.SharedRate != nil && !rule.Shadow
}

// returnsToLine reports whether an Ask may stand in line before its new owner decides.
func (n *Node) returnsToLine(a *Ask) bool {
	e := n.byHold[a.Hold]
	return n.hasQueuedAtSharedRate(a) && (e == nil || e.status == inLine)
}

// resendBeforeConfirm repeats the Asks that a new owner may put in line, so that it has them when its takeover ends. It has
// ignored those that arrived before its new view.
func (n *Node) resendBeforeConfirm(owner *peer) {
	for _, a := range n.asks.list {
		if a.sentTo == owner && n.hasQueuedAtSharedRate(&a.Ask) {
			a.leaveWindow()
			n.asks.examined = 0
		}
	}
}

// awaitsTakeover reports whether this node still lacks the holds or the bucket of a shared rate. A bucket that it does not
// know yet has the level 0, and cannot even cover a cost of 0.
func (n *Node) awaitsTakeover(now limit.Instant, q *queue, level limit.Amount) bool {
	lacksBucket := level == 0 && n.buckets.TimeUntil(now, q.counter, 0, 0) > 0
	return lacksBucket || !n.decides(now, ID(q.counter.Key))
}
