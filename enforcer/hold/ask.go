package hold

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Op is what an Ask wants.
type Op uint8

// The operations.
const (
	Reserve Op = iota + 1 // keep the charges in Parts
	Settle                // end a hold with its real cost; 0 cancels it or returns a slot
	Renew                 // let a hold end after Timeout from now, but not earlier than before
	Take                  // take a slot if fewer than Most are in use
	Count                 // report whether fewer than Most are in use
)

// Ask is a question about one hold to its owner. The Number identifies it: the same Ask has an
// effect once.
type Ask struct {
	Op      Op
	Hold    ID
	Number  uint64 // above 1; random, or derived from what the caller does
	Cost    limit.Amount
	Timeout limit.Span
	Most    limit.Amount
	Parts   []Part // at most MaxParts
}

// Result is the answer to an Ask.
type Result uint8

// The results.
const (
	Waiting  Result = iota // the owner has not answered yet
	Done                   // the hold is made, settled or renewed, or the slot is taken or free
	Full                   // Most slots are in use, or the owner has no memory for the hold
	Settled                // the hold was settled before, so the Ask had no effect
	Expired                // it was not settled in time, so the Ask had no effect
	Unknown                // it never existed, or ended long ago
	NoAnswer               // no owner can be reached
)

// waitingAsk is an Ask of this node.
type waitingAsk struct {
	Ask
	waiters []Waiter
	began   limit.Instant
	sentAt  limit.Instant
	doneAt  limit.Instant
	result  Result
	inUse   uint64 // slots, according to the answer
}

// asks are the Asks of this node, in their order.
type asks struct {
	list     []*waitingAsk
	byNumber map[uint64]*waitingAsk
}

func newAsks() asks { return asks{byNumber: map[uint64]*waitingAsk{}} }

// Do performs an Ask. If another node has to answer first, the result is Waiting, and w is woken
// when Do should be called again with the same Ask. With a nil w the caller gives up: the result is
// then NoAnswer, but the node goes on asking.
func (n *Node) Do(now limit.Instant, a Ask, w Waiter) Result {
	n.lastAsk = now
	waiting := n.asks.byNumber[a.Number]
	if waiting == nil {
		if n.owns(a.Hold) {
			if result := n.apply(now, a, self); result != Waiting {
				return result
			}
		}
		waiting = &waitingAsk{Ask: a, began: now, sentAt: -limit.Never}
		n.asks.list = append(n.asks.list, waiting)
		n.asks.byNumber[a.Number] = waiting
	}
	switch {
	case waiting.result != Waiting:
	case w == nil:
		return NoAnswer
	default:
		waiting.waiters = append(waiting.waiters, w)
	}
	return waiting.result
}

// Drop stops asking. Use it before the hold is settled, so that a late Ask does not make it again.
func (n *Node) Drop(number uint64) {
	if waiting := n.asks.byNumber[number]; waiting != nil && waiting.result == Waiting {
		waiting.result = NoAnswer // sendAsks forgets it
	}
}

// InUse returns how many slots of a counter were in use, according to the answer to an Ask.
func (n *Node) InUse(a Ask) limit.Amount {
	if waiting := n.asks.byNumber[a.Number]; waiting != nil && !n.owns(a.Hold) {
		return limit.Amount(waiting.inUse)
	}
	return limit.Amount(n.unavailable(a.Hold, a.Parts))
}

// Counters calls f for each counter with slots in use whose owner is this node.
func (n *Node) Counters(f func(limit uint64)) {
	seen := map[uint64]bool{}
	for id, r := range n.records {
		if r.slot && r.endedBy == 0 && len(r.parts) > 0 && !seen[id.Hi] && n.owns(id) {
			seen[id.Hi] = true
			f(r.parts[0].Counter.Limit)
		}
	}
}

// ReturnSlots ends all slots of a client, if this node is their owner.
func (n *Node) ReturnSlots(now limit.Instant, counter limit.Key) {
	for id, r := range n.records {
		client, _ := clientOf(id, r.parts)
		if r.slot && r.endedBy == 0 && (id.Hi == counter.Hi || client.Key == counter) && n.owns(id) {
			n.end(now, r, 0, expired)
		}
	}
}

// apply performs an Ask at the owner. The result is Waiting if the owner is new, or if the backup
// has to confirm a hold first.
func (n *Node) apply(now limit.Instant, a Ask, from int32) Result {
	r := n.records[a.Hold]
	switch {
	case r == nil && a.Op == Reserve:
		return n.grant(&record{id: a.Hold, parts: a.Parts, endsAt: now.Add(a.Timeout), asker: from, number: a.Number})
	case a.Op == Count || a.Op == Take && r == nil:
		return n.takeSlot(now, a, from)
	case r == nil && !n.decides(now, a.Hold):
		return Waiting // another node may have the hold
	case r == nil:
		return Unknown
	case a.Op == Take && r.endedBy != 0:
		return n.takeAgain(now, r, a, from)
	case r.endedBy == a.Number: // repeated
		return Done
	case r.endedBy == expired:
		return Expired
	case r.endedBy != 0:
		return Settled
	case a.Op == Take || a.Op == Reserve:
		return n.granted(r)
	case a.Op == Renew:
		r.endsAt = max(r.endsAt, now.Add(a.Timeout))
		r.revision++
		n.changed(r)
	default:
		n.end(now, r, a.Cost, a.Number)
	}
	return Done
}

// takeSlot counts the slots in use, and takes a free one for Take.
func (n *Node) takeSlot(now limit.Instant, a Ask, from int32) Result {
	switch {
	case !n.decides(now, a.Hold):
		return Waiting
	case !n.admits(a):
		return Full
	case a.Op == Count:
		return Done
	}
	return n.grant(&record{id: a.Hold, slot: true, parts: a.Parts, endsAt: now.Add(a.Timeout), asker: from, number: a.Number})
}

// takeAgain takes a slot whose number was used before: callers may repeat a request with its ID. It
// first waits until no late frame of the last one can arrive.
func (n *Node) takeAgain(now limit.Instant, r *record, a Ask, from int32) Result {
	if now.Sub(r.endsAt.Add(-endedTime)) < 2*resendAfter {
		return Waiting
	}
	revision := r.revision
	n.remove(r)
	result := n.takeSlot(now, a, from)
	if again := n.records[a.Hold]; again != nil {
		again.revision = revision + 1
	}
	return result
}

// grant adds a new hold, unless the node has too many.
func (n *Node) grant(r *record) Result {
	if len(n.records) >= n.maxHolds {
		return Full
	}
	r.revision = 1
	n.records[r.id] = r
	n.count(r, 1)
	n.changed(r)
	return n.granted(r)
}

// granted returns Done when the backup has a hold, or if there is no backup.
func (n *Node) granted(r *record) Result {
	if backup, _ := n.target(r.id); n.peers[backup] != nil && (r.sentTo != backup || r.confirmed < r.revision) {
		return Waiting
	}
	return Done
}

// sendAsks sends the Asks whose answer is missing, and forgets old ones. It performs an Ask for a
// hold that this node owns now.
func (n *Node) sendAsks(now limit.Instant, out Outbox) {
	n.asks.list = slices.DeleteFunc(n.asks.list, func(a *waitingAsk) bool {
		over := a.result != Waiting && now.Sub(a.doneAt) > answerTime
		if over {
			delete(n.asks.byNumber, a.Number)
		}
		return over
	})
	for _, a := range n.asks.list {
		switch p := n.peers[n.owner(a.Hold)]; {
		case a.result != Waiting:
		case now.Sub(a.began) > askTime:
			a.finish(now, NoAnswer)
		case n.owns(a.Hold):
			if result := n.apply(now, a.Ask, self); result != Waiting {
				a.finish(now, result)
			}
		case p != nil && now.Sub(a.sentAt) >= resendAfter:
			a.sentAt = now
			p.Add(n.header, appendAsk(nil, &a.Ask))
		}
	}
}

// finish stores the result, and wakes the callers.
func (a *waitingAsk) finish(now limit.Instant, r Result) {
	a.result, a.doneAt = r, now
	for _, w := range a.waiters {
		w.Wake()
	}
	a.waiters = nil
}
