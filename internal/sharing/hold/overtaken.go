package hold

import "github.com/sluice-dev/sluice/internal/limit"

// A proxy answers its client before, or while, it reports the end of the request. So the client's next request can reach the
// owner before the slot has returned, and a first Full proves nothing. The asker then doubts that answer: it keeps it to
// itself, and asks again in each Tick, every doubtInterval, for a short time. A caller that gives up meanwhile gets the Full.

// AwaitReturn lets a Take or Count wait for a slot whose return it may have overtaken. The wait ends after ReturnTime, or at
// half of the caller's timeout; pass 0 for a caller without one. Use it only for a limit without a queue, and set Parts first.
func (a *Ask) AwaitReturn(timeout limit.Span) {
	a.doubtsFor = ReturnTime
	if timeout > 0 {
		a.doubtsFor = min(ReturnTime, timeout/2)
	}
}

// doubts has the doubted Asks that are open, or were refused within refusedTime. It bounds them, so that the rest of a flood is
// denied at once.
type doubts struct {
	open     int
	byClient map[limit.Key]int
	refused  []*pendingAsk // the oldest first
}

func clientKey(a *Ask) limit.Key { return a.Parts[0].Counter.Key }

// haveRoomFor reports whether an Ask may doubt. No more slots than the limit has can be on their way back.
func (d *doubts) haveRoomFor(a *Ask) bool {
	return a.doubtsFor > 0 && d.open+len(d.refused) < maxDoubts && limit.Amount(d.byClient[clientKey(a)]) < min(a.Most, maxDoubtsOfClient)
}

func (d *doubts) begin(a *pendingAsk) {
	if d.byClient == nil {
		d.byClient = map[limit.Key]int{}
	}
	a.doubted = true
	d.open++
	d.byClient[clientKey(&a.Ask)]++
}

// end makes room for another doubt when a doubted Ask has its result. If the client was really over its limit, forget does that later.
func (d *doubts) end(a *pendingAsk) {
	d.open--
	if a.result == Full {
		d.refused = append(d.refused, a)
	} else {
		addTo(d.byClient, clientKey(&a.Ask), -1)
	}
}

func (d *doubts) forget(now limit.Instant) {
	for len(d.refused) > 0 && now.Sub(d.refused[0].doneAt) >= refusedTime {
		addTo(d.byClient, clientKey(&d.refused[0].Ask), -1)
		d.refused = d.refused[1:]
	}
}

// answer finishes one of this node's Asks with the owner's answer, unless it doubts that answer.
func (n *Node) answer(now limit.Instant, a *pendingAsk, r Result, inUse int) {
	nextTickIsInTime := now.Sub(a.began)+doubtInterval <= a.doubtsFor
	if r != Full || !nextTickIsInTime || !a.doubted && !n.asks.doubts.haveRoomFor(&a.Ask) {
		n.finish(now, a, r, inUse)
		return
	}
	if !a.doubted {
		n.asks.doubts.begin(a)
	}
	a.inUse = inUse
	a.leaveWindow()
}

// Doubted returns how long a finished Ask has waited for the return of a slot.
func (n *Node) Doubted(number uint64) limit.Span {
	if a := n.asks.byNumber[number]; a != nil && a.doubted && a.result != Waiting {
		return min(a.doneAt.Sub(a.began), a.doubtsFor)
	}
	return 0
}

// doubtsInVain reports whether the time for a doubt has ended while the owner owes its next answer.
func (a *pendingAsk) doubtsInVain(now limit.Instant) bool {
	return a.doubted && a.sentTo != nil && now.Sub(a.began) >= a.doubtsFor
}
