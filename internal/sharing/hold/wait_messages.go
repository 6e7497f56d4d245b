package hold

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file has the messages of Asks that wait, see the package comment.

// waits is the state of the waiting Asks between this node and one peer.
type waits struct {
	// As the owner.
	queueEpoch uint32    // grows when this node forgets the peer's Asks
	calls      []*queued // Asks whose Turn the peer has not answered, the oldest first
	notices    seenNotices
	heardAt    limit.Instant // of the peer's last frame

	// As the asker.
	parked   map[uint64]*pendingAsk // Asks in the peer's queues, by number
	heard    uint32                 // the peer's queueEpoch
	polledAt limit.Instant
	polling  bool     // the last Poll has no answer yet
	toRepeat [][]byte // notices that have been sent once
}

// mayRepeat reports whether a Turn, a Poll or a notice may have to be sent to the peer again.
func (w *waits) mayRepeat() bool {
	needsPollAnswer := w.polling && len(w.parked) > 0
	return len(w.calls) > 0 || needsPollAnswer || len(w.toRepeat) > 0
}

// call tells the node that sent a queued Ask to send it again, to collect the answer. The Ask's status becomes why, which says
// whether its turn has come or it has lost its place.
func (n *Node) call(now limit.Instant, e *queued, why status) {
	n.setStatus(e, why)
	e.calledAt = now
	if p := n.peers[e.asker]; p != nil {
		p.calls = append(p.calls, e)
		e.sentAt = now
		n.send(p, appendTurn(n.message[:0], e.ask.Number, e.round))
	} else if !n.receiveTurn(e.ask.Number, e.round) {
		n.dequeue(e)
	}
}

// repeatCalls resends the Turns that a peer has not answered. If a Turn stays unanswered for too long, all the peer's Asks
// lose their places, so that a crashed node cannot tie up slots or tokens.
func (n *Node) repeatCalls(now limit.Instant, p *peer) {
	p.calls = slices.DeleteFunc(p.calls, func(e *queued) bool { return e.status == gone })
	if len(p.calls) > 0 && now.Sub(p.calls[0].calledAt) > callTime {
		n.dropSilentAskers(p)
		return
	}
	for _, e := range p.calls {
		if now.Sub(e.sentAt) >= max(p.backoff.Timeout(now, resendAfter), now.Sub(e.calledAt)/4) {
			e.sentAt = now
			n.send(p, appendTurn(n.message[:0], e.ask.Number, e.round))
		}
	}
}

// dropSilentAskers forgets the waiting Asks of a peer that has missed a Turn, and of all peers that have sent nothing since that
// Turn. A running asker would have polled. Otherwise each of several nodes that crash together would keep a slot idle in turn.
func (n *Node) dropSilentAskers(missed *peer) {
	calledAt := missed.calls[0].calledAt
	for _, p := range n.sorted {
		if p == missed || p.queueEpoch > 0 && p.heardAt <= calledAt {
			n.dequeueAsksOf(p.Number)
			n.beginEpoch(p)
		}
	}
}

// dequeueAsksOf forgets the waiting Asks of one asker.
func (n *Node) dequeueAsksOf(asker int32) {
	var all []*queued
	for _, e := range n.byHold {
		if e.asker == asker {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b *queued) int { return cmp.Compare(a.ask.Number, b.ask.Number) }) // for repeatable simulations
	for _, e := range all {
		n.dequeue(e)
	}
}

// beginEpoch tells a peer that this node may have forgotten the peer's queued Asks, so that it sends them again. The signal is a
// new epoch number. If the message is lost, the peer learns that number from its next Poll.
func (n *Node) beginEpoch(p *peer) {
	p.calls = slices.DeleteFunc(p.calls, func(e *queued) bool { return n.byHold[e.ask.Hold] != e })
	if p.queueEpoch > 0 {
		p.queueEpoch = 0
		n.send(p, appendQueued(n.message[:0], 0, 0, n.epochOf(p)))
	}
}

// epochOf returns the epoch to send to a peer in a Queued message, and assigns one if the peer has none. Each new epoch is
// higher than all earlier ones, which tells the peer that its queued Asks were forgotten and must be repeated.
func (n *Node) epochOf(p *peer) uint32 {
	if p.queueEpoch == 0 {
		n.lastEpoch++
		p.queueEpoch = n.lastEpoch
	}
	return p.queueEpoch
}

// park stops resending an Ask that is waiting in the queue of the owner p. Pass nil for p if this node is the owner.
func (n *Node) park(a *pendingAsk, p *peer) {
	in := &n.asks.parked
	if p != nil {
		in = &p.parked
	}
	if *in == nil {
		*in = map[uint64]*pendingAsk{}
	}
	a.leaveWindow()
	a.parkedIn = *in
	a.wasQueued = true
	a.Remark = 0 // the owner has it
	a.alerted = false
	a.parkedIn[a.Number] = a
}

// WakeQueued wakes the callers of all Asks that may wait in a queue, oldest first, so that they notice a new policy.
func (n *Node) WakeQueued() {
	waiting := slices.DeleteFunc(slices.Collect(maps.Values(n.asks.byNumber)), func(a *pendingAsk) bool { return a.Wait == 0 })
	slices.SortFunc(waiting, compareAges)
	for _, a := range waiting {
		a.wake()
	}
}

// unpark schedules Asks that were waiting in an owner's queue to be sent again, oldest first.
func (n *Node) unpark(parked map[uint64]*pendingAsk) {
	for _, a := range slices.SortedFunc(maps.Values(parked), compareAges) {
		n.askAgain(a)
	}
}

func compareAges(a, b *pendingAsk) int {
	return cmp.Or(cmp.Compare(a.began, b.began), cmp.Compare(a.Number, b.Number))
}

// askAgain schedules a queued Ask to be sent again. It raises the Ask's round, so that the owner can tell it from a late
// duplicate.
func (n *Node) askAgain(a *pendingAsk) {
	a.leaveWindow()
	a.round++
	n.asks.relist(a)
}

// receiveTurn schedules the queued Ask with this number to be sent again, as its owner's Turn requests. Each such repeat raises
// Ask.round, so a Turn with another round is stale and ignored. It reports whether the Ask is still waiting.
func (n *Node) receiveTurn(number uint64, round uint32) bool {
	a := n.asks.byNumber[number]
	if a == nil || a.result != Waiting {
		return false
	}
	if a.round == round { // otherwise it is asking already
		n.askAgain(a)
	}
	return true
}

// receiveQueued handles an owner's Queued message, which answers an Ask or a Poll. It stops resending an Ask that now has a place
// in the queue. If the message has a new epoch, the owner has forgotten this node's waiting Asks, so they are sent again.
func (n *Node) receiveQueued(now limit.Instant, p *peer, e *entry) {
	if e.epoch > p.heard {
		p.heard = e.epoch
		n.unpark(p.parked)
	}
	a := n.asks.byNumber[e.ask.Number]
	answersPoll := e.ask.Number == 0 && p.polling
	answersLatestAsk := a != nil && a.result == Waiting && a.sentTo == p && a.round == e.ask.round
	switch {
	case answersPoll:
		p.polling = false
		p.backoff.Answered(now, p.polledAt)
	case answersLatestAsk && e.epoch == p.heard:
		p.backoff.Answered(now, a.sentAt)
		if len(p.parked) == 0 {
			p.polledAt = now
			p.polling = false
		}
		n.park(a, p)
	}
}

// poll asks a peer whether it still has the Asks of this node. One message does that for all of them.
func (n *Node) poll(now limit.Instant, p *peer) {
	pause := pollTime
	if p.polling {
		pause = p.backoff.Timeout(now, resendAfter)
	}
	switch {
	case len(p.parked) == 0:
	case n.stoppedAnswering(now, p):
		n.unpark(p.parked)
	case now.Sub(p.polledAt) >= pause:
		p.polledAt = now
		p.polling = true
		p.backoff.Sent(now)
		n.send(p, append(n.message[:0], byte(kindPoll)))
	}
}
