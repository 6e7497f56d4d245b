package hold

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Op is what an Ask wants.
type Op uint8

// The operations.
const (
	Reserve Op = iota + 1 // keep the charges in Parts
	Settle                // end a hold with its real cost; 0 cancels it or returns a slot
	Renew                 // let a hold end after Timeout from now, but not earlier than before
	Take                  // take a slot if fewer than Most are in use
	Count                 // report whether fewer than Most are in use; with Ask.Wait it means Keep
	Keep                  // wait for a slot or for tokens, which the owner then keeps for a Take or Reserve with the same ID
)

// Remark tells the owner why an Ask was sent.
type Remark uint8

// The remarks. The first three change only the order of waiting requests.
const (
	Unanswered  Remark = iota + 1 // in the Settle of a slot: the caller has left before its response began
	Withdrawn                     // in a Settle: the request is not lost, but continues elsewhere
	Moved                         // in an Ask that may wait: the request has left another queue, because this limit is now busiest
	stillWanted                   // in a Take that was answered with Settled: a request is waiting, so this is not a late frame
	Abandoned                     // like Unanswered, and the work may go on, see SetKeepAbandoned

	lastRemark = Abandoned
)

// Ask is an operation on one hold, which the hold's owner performs. The Number identifies the Ask, so that repeating it
// has no further effect.
type Ask struct {
	Op      Op
	Hold    ID
	Number  uint64       // above 1; random, or derived from what the caller does
	Cost    limit.Amount // of a Settle
	Timeout limit.Span   // of a Reserve, Renew or Take
	Most    limit.Amount // slots, for a Take, Keep or Count; with 0 none can be free, so the Ask only learns InUse
	Parts   []Part       // at most MaxParts
	Terms   Terms        // of a Reserve
	Remark  Remark

	// Wait is how long a Take, Keep or Reserve may wait in the queue of its limit, see the package comment. The first half
	// of Hold must be that of the counter, and the second half random.
	Wait limit.Span

	// These fields are only for an Ask that may wait. round grows whenever the asker has to repeat a queued Ask, so that
	// both sides can tell late messages from new ones. age is the time since its request arrived.
	round uint32
	age   limit.Span

	couldWait limit.Span // see CouldWait
	doubtsFor limit.Span // see AwaitReturn; it is not sent

	keepsEstimate, leavesNoTrace bool // see KeepEstimate and WithoutMemory
}

// CouldWait sets how long a Take at a shadow limit would be allowed to wait if the limit were enforced. The owner uses that to
// simulate the queue.
func (a *Ask) CouldWait(d limit.Span) { a.couldWait = d }

// HasWaited sets how long the request of an Ask has waited before, which gives it an earlier place. Set Wait first.
func (a *Ask) HasWaited(d limit.Span) {
	if a.Wait > 0 {
		a.age = d
		a.Wait += d
	}
}

// KeepEstimate returns a Settle that ends a hold and leaves the reserved tokens charged. The caller must set Ask.Hold and
// Ask.Number.
func KeepEstimate() Ask { return Ask{Op: Settle, Cost: 1, keepsEstimate: true} }

// WithoutMemory returns a copy of a Settle or Renew that leaves no trace at an owner without the hold. So the owner still accepts
// the hold if it arrives later.
func (a *Ask) WithoutMemory() Ask {
	marked := *a
	marked.leavesNoTrace = true
	return marked
}

// Result is the answer to an Ask.
type Result uint8

// The results.
const (
	Waiting   Result = iota // the owner has not answered yet
	Done                    // the hold is made, settled or renewed, or the slot is taken or free
	Full                    // Most slots are in use, or the owner has no memory for the hold; for a Renew: try again
	Settled                 // the hold was settled before, so the Ask had no effect
	Expired                 // it was not settled in time, so the Ask had no effect
	Unknown                 // it never existed, or ended long ago
	NoAnswer                // no owner can be reached
	Queued                  // the caller has given up an Ask that was waiting in the owner's queue
	PushedOut               // the queue has no place for the Ask
)

// isAnswer reports whether an owner may send r in an Answer. The other results describe an Ask that has no answer.
func (r Result) isAnswer() bool {
	switch r {
	case Done, Full, Settled, Expired, Unknown, PushedOut:
		return true
	default:
		return false
	}
}

// pendingAsk tracks an Ask of this node that could not be answered at once. It stays briefly after the answer, so that the
// woken callers can fetch the result.
type pendingAsk struct {
	Ask
	waiters []Waiter
	began   limit.Instant
	sentTo  *peer // nil: it is not in the window of any peer
	sentAt  limit.Instant
	sends   int
	doneAt  limit.Instant
	result  Result
	inUse   int  // slots, according to the answer
	doubted bool // it has got Full, but is repeated, see overtaken.go

	// Only for an Ask that may wait.
	parkedIn  map[uint64]*pendingAsk // nil unless it is in the owner's queue
	unlisted  bool                   // it is not in asks.list
	wasQueued bool
	alerted   bool // its callers know that the owner is unreachable
}

// asks has the Asks of this node that await an answer, or have just got one.
type asks struct {
	list     []*pendingAsk
	byNumber map[uint64]*pendingAsk
	examined int // sendAsks has seen the list up to here
	open     int // without a result

	parked map[uint64]*pendingAsk // in the queues of this node
	doubts doubts
}

// relist puts an Ask back on the list of those to send or clean up. Asks are kept off that list while they wait in an owner's
// queue, because there may be thousands.
func (s *asks) relist(a *pendingAsk) {
	delete(a.parkedIn, a.Number)
	a.parkedIn = nil
	if a.unlisted {
		a.unlisted = false
		s.list = append(s.list, a)
	} else if a.result == Waiting {
		s.examined = 0
	}
}

// Do performs an Ask. If another node has to answer first, the result is Waiting, and w is woken
// when Do should be called again with the same Ask. With a nil w the caller gives up: the result is
// then NoAnswer or Queued, but the node goes on asking. A caller also gives up if it repeats an Ask that may wait without its Wait.
func (n *Node) Do(now limit.Instant, a Ask, w Waiter) Result {
	n.lastAsk = now
	pending := n.asks.byNumber[a.Number]
	if pending == nil {
		result := n.doAtOnce(now, &a)
		mayDoubt := result == Full && w != nil && n.asks.doubts.haveRoomFor(&a)
		if result != Waiting && result != Queued && !mayDoubt {
			return result
		}
		pending = &pendingAsk{Ask: a, began: now.Add(-a.age)}
		n.asks.list = append(n.asks.list, pending)
		n.asks.byNumber[a.Number] = pending
		n.asks.open++
		if result == Queued {
			n.park(pending, nil)
		} else if mayDoubt {
			n.answer(now, pending, Full, n.unavailableTo(&a))
		}
	}
	pending.doubtsFor = min(pending.doubtsFor, a.doubtsFor) // callers with different timeouts may share a Count
	givesUp := w == nil || a.Wait == 0 && pending.Wait > 0
	switch {
	case pending.result != Waiting:
	case givesUp && pending.doubted:
		n.finish(now, pending, Full, pending.inUse)
	case givesUp && pending.wasQueued && !n.Unreachable(now, a.Hold):
		return Queued
	case givesUp, now.Sub(pending.began) > askTime+pending.Wait:
		return NoAnswer
	default:
		pending.waiters = append(pending.waiters, w)
	}
	return pending.result
}

// doAtOnce tries to answer a new Ask without waiting for another node. It returns Waiting if the Ask has to be sent or
// retried later, and Queued if it has joined a queue at this node.
func (n *Node) doAtOnce(now limit.Instant, a *Ask) Result {
	result := Waiting
	switch {
	case n.owns(a.Hold):
		result = n.apply(now, a, self)
	case n.settleAlone(now, a):
		result = Done
	case n.withoutOwner(a.Hold) && a.Op != Settle && a.Op != Renew && a.Wait == 0:
		result = NoAnswer
	}
	if result == Waiting && len(n.asks.list) >= maxAsks {
		return NoAnswer
	}
	return result
}

// Drop stops repeating the Ask with the given number, and forgets its result. Call it before settling the hold, so that a
// late Ask does not create the hold again.
func (n *Node) Drop(number uint64) {
	if a := n.asks.byNumber[number]; a != nil {
		if a.result == Waiting {
			n.finish(0, a, NoAnswer, 0)
		}
		delete(n.asks.byNumber, number)
	}
}

// Cancel undoes a Take, or an Ask that may wait, whose request is not admitted after all. It stops asking and settles the
// hold, even after Full: the owner may have granted the slot to a repeated frame.
//
// Pass as result what Do returned for take, or Done if any earlier call returned Done. number is the Ask.Number for the
// Settle, which also gets the Remark of take.
func (n *Node) Cancel(now limit.Instant, take Ask, result Result, number uint64) {
	asked := n.asks.byNumber[take.Number]
	n.Drop(take.Number)
	if asked == nil && result != Done && n.holds[take.Hold] == nil {
		return
	}
	settle := Ask{Op: Settle, Hold: take.Hold, Number: number, Remark: take.Remark}
	refused := result == Full || result == PushedOut
	resent := asked != nil && asked.sends > 1
	if refused && !resent {
		// This node sent the Take at most once, so only the network can duplicate it. The owner need not store an ended hold to
		// guard against that, see canceled.
		settle = settle.WithoutMemory()
	}
	n.Do(now, settle, nil)
}

// InUse returns how many slots of a counter were in use, according to the answer to an Ask.
func (n *Node) InUse(a Ask) limit.Amount {
	pending := n.asks.byNumber[a.Number]
	if pending == nil || pending.result == Waiting {
		return limit.Amount(n.unavailableTo(&a))
	}
	inUse := limit.Amount(pending.inUse)
	if pending.result == Full && inUse >= pending.Most { // all of them, even if the limit has been raised since
		return max(inUse, a.Most)
	}
	return inUse
}

// Unanswered reports whether no owner has answered or queued the Ask with the given number yet.
func (n *Node) Unanswered(number uint64) bool {
	a := n.asks.byNumber[number]
	return a != nil && a.result == Waiting && !a.wasQueued
}

// forgetAsks removes the Asks that were answered some time ago.
func (n *Node) forgetAsks(now limit.Instant) {
	n.asks.doubts.forget(now)
	n.asks.list = slices.DeleteFunc(n.asks.list, func(a *pendingAsk) bool {
		a.unlisted = a.parkedIn != nil
		if a.unlisted { // thousands may wait, so they are not visited
			return true
		}
		over := a.result != Waiting && now.Sub(a.doneAt) > answerTime
		if over && n.asks.byNumber[a.Number] == a {
			delete(n.asks.byNumber, a.Number)
		}
		return over
	})
	n.asks.examined = 0
}

// sendAsks sends the unanswered Asks, as far as the peers' windows allow, and performs those whose holds this node now owns.
// To keep Flush cheap it continues where it last stopped. Each Tick makes it start over, so that lost Asks are repeated.
func (n *Node) sendAsks(now limit.Instant) {
	for n.asks.examined < len(n.asks.list) {
		a := n.asks.list[n.asks.examined]
		n.asks.examined++
		if a.result != Waiting || a.parkedIn != nil {
			continue
		}
		if a.doubtsInVain(now) {
			n.finish(now, a, Full, a.inUse)
			continue
		}
		owner, _ := n.keepers(a.Hold)
		p := n.peers[owner]
		if a.sentTo != nil && (a.sentTo != p || now.Sub(a.sentAt) >= p.backoff.Timeout(now, resendAfter) || a.outlastedLateTime(now)) {
			a.leaveWindow()
		}
		callerMayWait := a.Wait > 0 || a.Op == Take || a.Terms.fromQueue
		if callerMayWait && !a.alerted && n.Unreachable(now, a.Hold) { // its caller may decide without the owner
			a.alerted = true
			a.wake()
		} else if now.Sub(a.began) > askTime+a.Wait {
			a.wake()
		}
		a.age = now.Sub(a.began)
		switch {
		case now.Sub(a.began) > a.timeout():
			n.finish(now, a, NoAnswer, 0)
		case n.owns(a.Hold):
			n.applyOwn(now, a)
		case p != nil && !n.minority && a.sentTo == nil && p.asks < askWindow:
			a.sentTo = p
			a.sentAt = now
			a.sends++
			p.asks++
			p.backoff.Sent(now)
			n.send(p, appendAsk(n.message[:0], &a.Ask))
		}
	}
}

// applyOwn performs an Ask of this node for a hold that it owns.
func (n *Node) applyOwn(now limit.Instant, a *pendingAsk) {
	switch result := n.apply(now, &a.Ask, self); result {
	case Waiting:
	case Queued:
		n.park(a, nil)
	default:
		n.answer(now, a, result, n.unavailableTo(&a.Ask))
	}
}

// timeout returns how long the node repeats an unanswered Ask. A Settle gets a long time of its own, because losing it would
// leave the hold open until it expires.
func (a *pendingAsk) timeout() limit.Span {
	if a.Op == Settle {
		return settleAskTime
	}
	return askTime + a.Wait
}

// outlastedLateTime reports whether a Take was last sent while the owner could take it for a late frame, and that time is over.
// It is then repeated at once: after the usual backoff, its caller would have given up.
func (a *pendingAsk) outlastedLateTime(now limit.Instant) bool {
	return a.Op == Take && a.sentAt.Sub(a.began) < lateTime && now.Sub(a.began) >= lateTime
}

func (a *pendingAsk) leaveWindow() {
	if a.sentTo != nil {
		a.sentTo.asks--
		a.sentTo = nil
	}
}

func (n *Node) receiveAnswer(now limit.Instant, p *peer, e *entry) {
	if a := n.asks.byNumber[e.ask.Number]; a != nil && a.result == Waiting {
		p.backoff.Answered(now, a.sentAt)
		if r := n.holds[a.Hold]; e.result == Unknown && r != nil && r.alone && r.open() && !r.slot {
			return // the Ask has overtaken the hold, so it is repeated
		}
		if a.Op == Take && e.result == Settled { // an earlier request had the same ID
			a.Remark = stillWanted
			a.leaveWindow()
			n.asks.examined = 0
			return
		}
		n.answer(now, a, e.result, int(e.inUse))
	}
}

// finish completes one of this node's Asks: it saves the answer r and the number of slots in use, and wakes the callers waiting
// for them.
func (n *Node) finish(now limit.Instant, a *pendingAsk, r Result, inUse int) {
	a.leaveWindow()
	a.result = r
	a.doneAt = now
	a.inUse = inUse
	n.asks.open--
	if a.doubted {
		n.asks.doubts.end(a)
	}
	n.asks.relist(a)
	a.wake()
}

func (a *pendingAsk) wake() {
	for _, w := range a.waiters {
		w.Wake()
	}
	a.waiters = nil
}
