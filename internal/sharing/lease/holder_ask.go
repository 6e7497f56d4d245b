package lease

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// lastAsk is what this node has last told the owner.
//
// Invariant: settled <= lease.settled, so reported tokens stay used. Only the Grant for the latest Ask confirms its counts. An
// earlier one may still bring tokens.
type lastAsk struct {
	at                   limit.Instant // 0 before the first Ask of a generation
	settled, unconfirmed uint64        // as in the lease at that time
	leastCost            limit.Amount  // of the cheapest waiter, or 0
	cellStamp            uint64        // identifies the cells in it, to mark them as delivered

	// burst is that of the limit at that time, to which the answer is relative. It can differ from the burst in holder.params,
	// because requests of one client may come with different plans.
	burst limit.Amount

	epoch    uint32 // of the view
	attempts uint8  // Asks since the last answer
	newBurst bool   // the burst has changed since an earlier Ask, whose answer may still arrive
}

// isOpen reports whether the node waits for an answer, and so repeats its Ask.
func (a *lastAsk) isOpen() bool { return a.attempts > 0 }

// answer is what the owner has last told this node. It serves for denials and headers, and has no tokens.
type answer struct {
	at      limit.Instant // of its arrival
	left    limit.Amount  // tokens at the owner
	resetAt limit.Instant // when the counter will be in its initial state
	retryAt limit.Instant // when the owner expects to have tokens again

	denyUntil  limit.Instant // until then, requests for more tokens are denied without an Ask
	deniedCost limit.Amount  // lastAsk.leastCost of the Ask that has set denyUntil

	// roundTrip is the time from the Ask to its Grant, in microseconds. The counter may reset that much before resetAt. It has 32
	// bits, because each lease stores it.
	roundTrip uint32

	deferrals uint8 // answers in a row that have deferred the decision, see recall.go; a Recall counts as one
	doubts    uint8 // so many further denials last only Patience, see doubtsAfterRaise

	ownerFull bool // the owner had no space for the counter, so denyUntil is set
	limitGone bool // the owner has a newer policy without the limit, or lacks the record
}

// shorten returns how long a denial lasts, and counts it against the doubts.
func (a *answer) shorten(denial limit.Span) limit.Span {
	if a.doubts == 0 {
		return denial
	}
	a.doubts--
	return min(denial, Patience)
}

// shouldAsk reports whether it is time to send the owner an Ask: to get tokens, to report usage, or to repeat an unanswered
// one.
func (h *holder) shouldAsk(now limit.Instant, poolSize limit.Amount) bool {
	sinceLast := now.Sub(h.lastAsk.at)
	switch {
	case h.recalled:
		return true
	// Ask again soon. Until the owner hears from this node, it may grant the tokens that this node is admitting on its own.
	case h.standalone != nil || h.answer.limitGone:
		return sinceLast >= firstRetry
	case h.lastAsk.isOpen():
		return sinceLast >= min(firstRetry<<(h.lastAsk.attempts-1), maxAskInterval)
	case h.lease.long:
		return h.mustAsk
	}
	every := askInterval(h.params)
	isTime := sinceLast >= every
	staysBusy := isTime && h.usedAt > h.lastAsk.at
	mustReport := h.hasUnreported() && (isTime || h.lease.held() == 0 || isAtEdge(h.params, now))
	losesRefill := sinceLast >= every/earlyAsks && h.reportDue(poolSize) || isTime && h.delaysRefill(poolSize)
	return h.mustAsk || staysBusy || mustReport || losesRefill
}

// hasReport reports whether the node has used tokens that it must report soon, even if no further request arrives.
func (h *holder) hasReport(poolSize limit.Amount) bool {
	return h.hasUnreported() || h.reportDue(poolSize) || h.delaysRefill(poolSize)
}

// unreported returns the tokens that were used since the last Ask. It is 0 for a long lease, which reports only when it ends.
func (h *holder) unreported() limit.Amount {
	if h.lease.long {
		return 0
	}
	return limit.Amount(excess(h.lease.settled, h.lastAsk.settled))
}

// reportDue reports whether many tokens were used since the last Ask. Until the owner knows,
// refill cannot replace them.
func (h *holder) reportDue(poolSize limit.Amount) bool {
	return h.unreported() > h.params.Burst()/(reportFraction*poolSize)
}

// delaysRefill reports whether a bucket should learn of the used tokens before the lease ends. It begins to refill them only
// then, so the client's next burst would lack them. A few tokens of a client far below its limit are not worth a message.
func (h *holder) delaysRefill(poolSize limit.Amount) bool {
	unreported := h.unreported()
	isEmpty := h.answer.denyUntil != 0 // the owner is denying, so the bucket is empty and a late report costs no refill
	if unreported == 0 || isEmpty || h.params.Algorithm() != decide.Bucket {
		return false
	}
	return !isFarBelow(h.params, h.answer.left) || unreported > max(1, lateTokens(h.params)/poolSize)
}

// isAtEdge reports whether a sliding window is about to begin its next sub-window, in which a late report would count. A short
// window needs no extra report, because its Asks are frequent anyway.
func isAtEdge(p *decide.Params, now limit.Instant) bool {
	return p.Algorithm() == decide.Sliding && askInterval(p) > edgeTime && p.StepEnd(now).Sub(now) < edgeTime
}

// registerWith starts a new generation of the lease if necessary, which resets its cumulative counts but keeps its unused
// tokens. That is necessary when the owner has changed or may soon forget the lease, or when the counts grow too large for a
// frame. It is also the only way to lower a count, when unacknowledged standalone usage has expired. owner is the node number
// of the current owner, and generations supplies the new generation's number.
func (h *holder) registerWith(now limit.Instant, owner int32, generations *atomic.Uint32) {
	if s := h.standalone; s != nil && s.reported > s.stillCounting(now) {
		s.reported = s.stillCounting(now)
		h.lease.generation = 0
	}
	isRegistered := h.lease.owner == owner && h.lease.generation != 0
	countsFit := max(h.lease.granted, h.lease.refunded, h.lease.owed) < maxCount/2
	if isRegistered && countsFit && !h.outlivesBalance(now) {
		return
	}
	h.lease.begin(now, owner, generations.Add(1))
	if h.standalone != nil {
		h.lease.owed += uint64(h.standalone.reported)
	}
	h.answer.denyUntil = 0
	h.lastAsk.attempts = 0
	h.lastAsk.at = 0
	h.lastAsk.settled = 0
	h.mustAsk = h.mustAsk || h.lease.held() > 0 || !h.waiters.empty() || h.lease.unconfirmed > 0
}

// outlivesBalance reports whether the lease has been over for so long that the owner may soon forget its counts. The owner
// could then not tell new refunds from repeated ones, so the node must start a new generation. That drops an unanswered
// refund rather than risk counting it twice.
func (h *holder) outlivesBalance(now limit.Instant) bool {
	if h.lease.refunded > 0 && now.Sub(h.lease.expiresAt) > refundPatience {
		return true
	}
	settled := h.lastAsk.at != 0 && !h.lastAsk.isOpen() && !h.mustAsk && h.standalone == nil
	return settled && now >= h.lease.expiresAt && now.Sub(h.lastAsk.at) > Term
}

// reportStandalone adds the standalone usage to the next Ask. The node goes on standalone
// until the owner answers.
func (h *holder) reportStandalone(now limit.Instant) {
	if h.standalone == nil {
		return
	}
	owed := h.standalone.owed(now)
	h.lease.owed += uint64(owed)
	h.standalone.reported = h.standalone.reported.Add(owed)
	h.standalone.unreported = 0
}

// followBurst adjusts the lease before an Ask if the client's burst has changed since the previous Ask. After a decrease it
// gives back the tokens that the client may no longer use. After an increase it lifts a denial for lack of tokens.
func (h *holder) followBurst() {
	if above := h.aboveOwnBurst(); above != 0 && h.lastAsk.burst != 0 {
		h.lastAsk.newBurst = true
		h.lease.returned += uint64(max(0, h.lease.held()-h.leftInAll()))
		h.answer.left = max(0, h.answer.left-above)
		if above < 0 && !h.answer.ownerFull {
			h.answer.denyUntil = 0
			h.answer.doubts = doubtsAfterRaise
		}
	}
	h.lastAsk.burst = h.params.Burst()
}

// newAsk returns the next message to the owner, and notes it as sent. The Ask gives back the tokens that the node no longer
// needs, including the rest of a long lease.
func (h *holder) newAsk(now limit.Instant) Ask {
	h.lease.expire(now)
	h.endLong(now)
	demand := h.demand.rate(now)
	if h.unused(now) || h.holdsOnlyAFraction() {
		demand = 0
		h.lease.returnAll()
	}
	h.followBurst()
	h.lastAsk.at = now
	h.mustAsk = false
	h.recalled = false
	h.lease.unsent = 0
	h.lastAsk.settled = h.lease.settled
	h.lastAsk.unconfirmed = h.lease.unconfirmed
	h.lastAsk.attempts = min(h.lastAsk.attempts+1, maxAttempts)
	h.lastAsk.leastCost = min(h.waiters.leastCost, h.waiters.cost)
	return Ask{
		Life: h.lease.generation, Carried: h.lease.carried, Granted: h.lease.granted, Settled: h.lease.settled, Returned: h.lease.returned,
		Refunded: h.lease.refunded, Owed: h.lease.owed, Want: max(0, h.waiters.cost-h.lease.held()), Least: max(0, h.lastAsk.leastCost-h.lease.held()),
		Demand: demand, Stamp: stampOf(now),
	}
}

// receiveGrant applies the owner's answer and wakes the waiting requests.
func (h *holder) receiveGrant(now limit.Instant, g *Grant) {
	if g.Life != h.lease.generation {
		return
	}
	cannotDecide := g.ownerFull() && g.Left == 0 && h.params.Burst() > 0
	// An unused holder of a deleted limit need not ask again.
	h.answer.limitGone = cannotDecide && (g.ownerLacks() || !h.unused(now))
	if h.answer.limitGone { // OnUnreachable decides until this node has that policy too, or the owner has the record
		h.lastAsk.attempts = 0
		h.waiters.wake()
		return
	}
	if g.ownerFull() {
		h.receiveFull(now, g)
		return
	}
	h.lease.expire(now)
	h.lease.carried = 0
	h.lease.unsent = 0 // the Grant may count these tokens as gone, so KeepForRetry must not take them back
	askedAt := timeOf(g.Stamp, now)
	bringsTokens := g.Granted > h.lease.granted // so no newer Grant has arrived
	h.lease.granted = max(h.lease.granted, g.Granted)
	// The owner already counts these tokens as used or returned, so this node must not use
	// them.
	if gone := h.lease.settled + h.lease.returned; gone < g.Gone {
		h.lease.settled += min(g.Gone, h.lease.granted) - gone
	}
	outdated := askedAt < timeOf(stampOf(h.lastAsk.at), now) // there is a later Ask without an answer
	term := g.Term
	if outdated {
		// A long lease is valid only in the view in which it was asked for, and this node remembers only the view of its latest
		// Ask.
		term = min(term, Term)
	}
	h.lease.long = h.lease.long || term > Term
	h.lease.expiresAt = max(h.lease.expiresAt, askedAt.Add(term-term/clockMargin))
	h.lease.expire(now)
	if h.standalone != nil { // any answer proves that the owner can be reached
		h.reportStandalone(now)
		h.standalone = nil
		h.mustAsk = true
	}
	if outdated {
		if bringsTokens && !h.lastAsk.newBurst { // the waiting requests tell their clients what remains
			h.answer.left = g.Left
			h.answer.noteReset(now, askedAt, g.Reset)
		}
		h.waiters.wake()
		return
	}
	h.lease.unconfirmed -= h.lastAsk.unconfirmed
	h.lastAsk.unconfirmed = 0
	h.lease.confirmed = h.lastAsk.settled
	h.lastAsk.attempts = 0
	h.answer.denyUntil = 0
	h.answer.ownerFull = false
	h.lastAsk.newBurst = false
	switch {
	case g.defers():
		h.answer.deferrals = min(h.answer.deferrals, quickDeferrals) + 1
	case g.Deny == 0:
		h.answer.deferrals = 0
	default:
		h.answer.deferrals = 0
		h.answer.denyUntil = max(askedAt.Add(h.answer.shorten(g.Deny)), now.Add(minDenial))
		h.answer.deniedCost = h.lastAsk.leastCost
	}
	h.answer.retryAt = now.Add(g.Retry)
	h.answer.at = now
	h.answer.left = g.Left
	h.answer.noteReset(now, askedAt, g.Reset)
	h.waiters.wake()
}

func (a *answer) noteReset(now, askedAt limit.Instant, reset limit.Span) {
	a.resetAt = now.Add(reset)
	a.roundTrip = uint32(min(time.Duration(now.Sub(askedAt)).Microseconds()+1, math.MaxUint32))
}

// earliestReset returns when the counter resets if the owner answered as soon as it was asked.
func (a *answer) earliestReset() limit.Instant {
	return a.resetAt.Add(-limit.Span(a.roundTrip) * limit.Span(time.Microsecond))
}

// receiveFull handles a Grant from an owner that has no room for the counter. It wakes the waiting requests, and starts a
// denial that lasts for g.Deny. The owner has not registered the lease, so the next Ask reports the same counts again.
func (h *holder) receiveFull(now limit.Instant, g *Grant) {
	h.reportStandalone(now)
	h.standalone = nil
	h.lastAsk.attempts = 0
	h.answer.ownerFull = true
	h.answer.denyUntil = now.Add(g.Deny)
	h.answer.retryAt = h.answer.denyUntil
	h.waiters.wake()
}

// stampOf encodes the send time of an Ask as a 32-bit count of microseconds, which wraps around after 71 minutes. The Grant
// echoes it, so that the node can tell which Ask was answered.
func stampOf(t limit.Instant) uint32 { return uint32(limit.Span(t) / microsecond) }

// timeOf decodes the send time of an Ask, which its Grant echoes as a 32-bit count of microseconds. The Ask must be less than
// 71 minutes old. The time is accurate to a microsecond.
func timeOf(stamp uint32, now limit.Instant) limit.Instant {
	return now.Add(-limit.Span(stampOf(now)-stamp) * microsecond)
}
