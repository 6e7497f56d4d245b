package lease

import (
	"math"
	"sync/atomic"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Waiter is a request that waits for the owner's answer.
type Waiter interface {
	// Wake says that Take should be called again. It runs under a lock, so it must not block
	// and must not call the Node. Additional calls do no harm.
	Wake()
}

// GivesUp is the Waiter of a request whose caller leaves before the owner can answer. If
// only the owner could decide, OnUnreachable does.
type GivesUp struct{}

// Wake does nothing, because a request that gives up is not waiting.
func (GivesUp) Wake() {}

// canWait reports whether a request is prepared to wait for another node.
func canWait(w Waiter) bool { return w != nil && w != Waiter(GivesUp{}) }

// holder is the lease of one counter at a node that does not own it.
//
// Invariant: settled + returned <= granted. The difference is what the node holds.
type holder struct {
	id     estimate.ID
	params *decide.Params
	rule   *record.Rule // nil: the counter has no record

	owner      int32  // node with which the lease is registered
	generation uint32 // of the lease, see Ask; 0 before it is registered
	// Cumulative counts of this generation, as in Ask.
	carried, granted, settled, returned, refunded, owed uint64

	// Costs of work that is done (see chargeDone): tokens in owed that no Grant has confirmed yet,
	// and those of them that are in the last Ask.
	unconfirmed, unconfirmedAsked uint64

	expiresAt  limit.Instant // end of the lease; not before the generation began
	denyUntil  limit.Instant // until then, requests for more tokens are denied without an Ask
	retryAt    limit.Instant // when the owner expects to have tokens again
	answeredAt limit.Instant // time of the last Grant
	left       limit.Amount  // tokens at the owner, according to the last Grant
	resetAt    limit.Instant // when the counter will be in its initial state

	// burst is the limit's burst at the time of the last Ask; left and denyUntil are relative to it. It can differ from the
	// burst in params, because requests of one client may come with different plans.
	burst limit.Amount

	waiters     []Waiter
	waitingCost limit.Amount // of all waiters
	leastCost   limit.Amount // of the cheapest one; it stays when they are woken
	askedCost   limit.Amount // of the cheapest waiter at the last Ask, or 0
	deniedCost  limit.Amount // the same for the Ask that has set denyUntil

	demand     demandMeter
	usedAt     limit.Instant // time of the last request
	askedAt    limit.Instant // time of the last Ask
	attempts   uint8         // Asks since the last Grant
	long       bool          // the lease is a long one, see long.go
	needsLease bool          // a waiter cannot use an allowance
	unsent     uint8         // tokens that requests of cost 0 have returned since the last Ask
	epoch      uint32        // of the view at the last Ask
	reported   uint64        // settled, as of the last Ask
	confirmed  uint64        // settled, as of the last Ask with an answer
	stamp      uint64        // identifies the cells in the last Ask, to mark them as delivered
	mustAsk    bool          // the next round sends an Ask
	queued     bool          // is in queues.asks
	urgent     bool          // is in queues.urgent
	active     bool          // is in queues.active

	newBurst  bool   // an unanswered Ask may have had another burst than the last one
	ownerFull bool   // the owner had no space for the counter, so denyUntil is set
	limitGone bool   // the owner has a newer policy without the limit, or lacks the record
	forgone   uint8  // waiters that another limit has denied meanwhile, see Node.Forgo
	retries   uint16 // requests that have waited, and will come again

	standalone *standalone // nil while the owner can be reached
}

// held returns how many leased tokens this node has neither used nor returned.
func (h *holder) held() limit.Amount {
	return limit.Amount(h.granted - h.settled - h.returned)
}

// expire gives up unused tokens when the lease has ended. The owner need not know: it
// counts them as used.
func (h *holder) expire(now limit.Instant) {
	if now >= h.expiresAt {
		h.settled += uint64(h.held())
		h.carried = 0
	}
}

// covers reports whether the node holds enough tokens for a cost.
func (h *holder) covers(now limit.Instant, cost limit.Amount) bool {
	h.expire(now)
	return h.held() >= max(1, cost)
}

// take decides with the leased tokens. Pending means that only the owner can decide.
func (h *holder) take(now limit.Instant, cost limit.Amount) Outcome {
	h.expire(now)
	hasWaited := h.countRequest(now, cost)
	switch {
	case cost < 0:
		if h.rule == nil { // otherwise the Ask carries the refund in a cell
			h.refunded += refund(cost)
		}
		h.mustAsk = true
		if !h.ownerFull {
			h.denyUntil = 0
		}
		return Admitted
	case h.held() > 0 && h.aboveOwnBurst() > 0 && h.leftInAll() < max(1, cost):
		if hasWaited || cost > h.params.Burst() {
			return Denied
		}
		return Pending // the owner may have had the lower burst already, and then more is left
	case h.held() >= max(1, cost):
		h.settled += uint64(cost)
		if cost == 0 && (h.params.ChargesAlways() || h.demand.rate(now) == 0) { // the owner granted the token only for this answer
			h.returned++
			h.unsent++
			h.left++ // so that the answer counts it as remaining
			h.mustAsk = true
		}
		return Admitted
	case cost > h.params.Burst() || now < h.denyUntil && !h.mayGetLess(cost) && (h.ownerFull || h.aboveOwnBurst() >= 0):
		return Denied
	}
	return Pending
}

// countRequest adds a request to the demand, and reports whether it has presumably waited before.
func (h *holder) countRequest(now limit.Instant, cost limit.Amount) (hasWaited bool) {
	h.usedAt = now
	// A request that has waited counts twice for a bucket, so that its node gets a share of a scarce refill.
	hasWaited = h.retries > 0
	counted := hasWaited && h.params.Algorithm() != decide.Bucket
	h.retries -= min(1, h.retries)
	if !counted && !h.params.ChargesAlways() { // such a limit leases no tokens ahead
		h.demand.count(now, max(0, cost))
	}
	return hasWaited
}

// aboveOwnBurst returns by how many tokens the client's burst has shrunk since the last Ask, for example after a move to a
// cheaper subscription. The last Grant then overstates what is left. The number is negative if the burst has grown.
func (h *holder) aboveOwnBurst() limit.Amount { return h.burst - h.params.Burst() }

// leftInAll returns the tokens at this node and at the owner that the current request may use, as of the last Grant.
func (h *holder) leftInAll() limit.Amount {
	return max(0, h.left.Add(h.held())-max(0, h.aboveOwnBurst()))
}

// followBurst adjusts the lease before an Ask if the client's burst has changed since the previous Ask. After a decrease it
// gives back the tokens that the client may no longer use. After an increase it lifts a denial for lack of tokens.
func (h *holder) followBurst() {
	if above := h.aboveOwnBurst(); above != 0 && h.burst != 0 {
		h.newBurst = true
		h.returned += uint64(max(0, h.held()-h.leftInAll()))
		h.left = max(0, h.left-above)
		if above < 0 && !h.ownerFull {
			h.denyUntil = 0
		}
	}
	h.burst = h.params.Burst()
}

// refund returns the number of tokens that a negative cost refunds, at most
// decide.MaxFixedRequests.
func refund(cost limit.Amount) uint64 { return uint64(-max(cost, -decide.MaxFixedRequests)) }

// undo reverses a charge or refund that take admitted in the given generation of the lease. It does nothing if the generation
// has changed. Tokens already reported to the owner stay used: refill may have replaced them, so refunding them would admit
// them twice.
func (h *holder) undo(now limit.Instant, generation uint32, cost limit.Amount) {
	switch {
	case generation != h.generation:
	case cost < 0:
		h.refunded -= min(h.refunded, refund(cost))
	default:
		h.settled -= min(h.settled-min(h.settled, h.reported), uint64(cost))
		h.expire(now)
	}
}

// mayGetLess reports whether a request should ask the owner although the last Grant says to deny, because that denial may
// apply only to a higher cost. For example, an owner with 3 tokens left denies a cost of 10, but would grant a cost of 2.
func (h *holder) mayGetLess(cost limit.Amount) bool {
	needed := max(1, cost)
	switch {
	case h.ownerFull:
		return false
	case h.rule != nil && !h.params.ChargesAlways() && needed < h.deniedCost:
		return true // even if all is leased, because retryAt may be weeks too late for this request
	}
	isCheaper := h.params.ChargesAlways() || cost < max(h.leastCost, h.deniedCost)
	return isCheaper && needed <= h.left.Add(h.held())
}

// wait registers a request that lacks leased tokens. The next Ask includes its cost, and the owner's answer wakes w.
func (h *holder) wait(w Waiter, cost limit.Amount) {
	if len(h.waiters) == 0 || cost < h.leastCost {
		h.leastCost = max(1, cost) // a request with cost 0 is admitted if a token is left
	}
	h.waiters = append(h.waiters, w)
	h.retries = min(h.retries, math.MaxUint16-1) + 1
	h.waitingCost = h.waitingCost.Add(max(1, cost))
	h.mustAsk = true
}

// giveUp notes that a request will not wait for the owner any longer, so that no tokens are leased for it.
func (h *holder) giveUp(cost limit.Amount) {
	h.waitingCost = max(0, h.waitingCost-max(1, cost))
}

// wake tells all requests that wait for the owner's answer to try again, and forgets them.
func (h *holder) wake() {
	for i, w := range h.waiters {
		w.Wake()
		h.waiters[i] = nil
	}
	h.waiters = h.waiters[:0]
	h.waitingCost = 0
	h.needsLease = false
}

// shouldAsk reports whether it is time to send the owner an Ask: to get tokens, to report usage, or to repeat an unanswered
// one.
func (h *holder) shouldAsk(now limit.Instant, poolSize limit.Amount) bool {
	sinceLast := now.Sub(h.askedAt)
	switch {
	case h.standalone != nil || h.limitGone: // soon, because the owner may grant what this node admits meanwhile
		return sinceLast >= firstRetry
	case h.attempts > 0:
		return sinceLast >= min(firstRetry<<(h.attempts-1), maxAskInterval)
	case h.long:
		return h.mustAsk
	}
	every := askInterval(h.params)
	return h.mustAsk || h.hasUnreported() && (h.held() == 0 || sinceLast >= every) || sinceLast >= every && h.usedAt > h.askedAt || sinceLast >= every/earlyAsks && h.reportDue(poolSize)
}

// unused reports whether this node has had no request for the counter for longer than a grant is meant to last.
func (h *holder) unused(now limit.Instant) bool {
	return now.Sub(h.usedAt) > prefetchTime(h.params)+minStretch
}

// holdsOnlyAFraction reports whether a counter with a record is nearly used up, and the node holds less than its requests
// cost. If each node kept such a fraction, none could admit the last request.
func (h *holder) holdsOnlyAFraction() bool {
	return h.rule != nil && h.denyUntil != 0 && h.leastCost > 1 && h.held() < h.leastCost
}

// reportDue reports whether many tokens were used since the last Ask. Until the owner knows,
// refill cannot replace them.
func (h *holder) reportDue(poolSize limit.Amount) bool {
	unreported := limit.Amount(h.settled - min(h.settled, h.reported))
	return !h.long && unreported > h.params.Burst()/(reportFraction*poolSize)
}

// registerWith starts a new generation of the lease if necessary, which resets its cumulative counts but keeps its unused
// tokens. That is necessary when the owner has changed or may soon forget the lease, or when the counts grow too large for a
// frame. It is also the only way to lower a count, when unacknowledged standalone usage has expired. owner is the node number
// of the current owner, and generations supplies the new generation's number.
func (h *holder) registerWith(now limit.Instant, owner int32, generations *atomic.Uint32) {
	if s := h.standalone; s != nil && s.reported > s.stillCounting(now) {
		s.reported = s.stillCounting(now)
		h.generation = 0
	}
	if h.owner == owner && h.generation != 0 && max(h.granted, h.refunded, h.owed) < maxCount/2 && !h.outlivesBalance(now) {
		return
	}
	h.expire(now)
	held := uint64(h.held())
	h.owner = owner
	h.generation = generations.Add(1)
	h.expiresAt = max(h.expiresAt, now)
	h.carried = held
	h.granted = held
	h.settled = 0
	h.returned = 0
	h.unsent = 0
	h.refunded = 0
	h.owed = h.unconfirmed
	if h.standalone != nil {
		h.owed += uint64(h.standalone.reported)
	}
	h.denyUntil = 0
	h.attempts = 0
	h.askedAt = 0
	h.reported = 0
	h.confirmed = 0
	h.mustAsk = h.mustAsk || held > 0 || len(h.waiters) > 0 || h.unconfirmed > 0
}

// outlivesBalance reports whether the lease has been over for so long that the owner may soon forget its counts. The owner
// could then not tell new refunds from repeated ones, so the node must start a new generation. That drops an unanswered
// refund rather than risk counting it twice.
func (h *holder) outlivesBalance(now limit.Instant) bool {
	if h.refunded > 0 && now.Sub(h.expiresAt) > refundPatience {
		return true
	}
	settled := h.askedAt != 0 && h.attempts == 0 && !h.mustAsk && h.standalone == nil
	return settled && now >= h.expiresAt && now.Sub(h.askedAt) > Term
}

// reportStandalone adds the standalone usage to the next Ask. The node goes on standalone
// until the owner answers.
func (h *holder) reportStandalone(now limit.Instant) {
	if h.standalone == nil {
		return
	}
	owed := h.standalone.owed(now)
	h.owed += uint64(owed)
	h.standalone.reported = h.standalone.reported.Add(owed)
	h.standalone.unreported = 0
}

// newAsk returns the next message to the owner, and notes it as sent. The Ask gives back the tokens that the node no longer
// needs, including the rest of a long lease.
func (h *holder) newAsk(now limit.Instant) Ask {
	h.expire(now)
	h.endLong(now)
	demand := h.demand.rate(now)
	if h.unused(now) || h.holdsOnlyAFraction() {
		demand = 0
		h.returned += uint64(h.held())
	}
	h.followBurst()
	h.askedAt = now
	h.mustAsk = false
	h.unsent = 0
	h.reported = h.settled
	h.unconfirmedAsked = h.unconfirmed
	h.attempts = min(h.attempts+1, maxAttempts)
	h.askedCost = min(h.leastCost, h.waitingCost)
	return Ask{
		Life: h.generation, Carried: h.carried, Granted: h.granted, Settled: h.settled, Returned: h.returned,
		Refunded: h.refunded, Owed: h.owed, Want: max(0, h.waitingCost-h.held()), Least: max(0, h.askedCost-h.held()),
		Demand: demand, Stamp: stampOf(now),
	}
}

// receiveGrant applies the owner's answer and wakes the waiting requests.
func (h *holder) receiveGrant(now limit.Instant, g *Grant) {
	if g.Life != h.generation {
		return
	}
	h.limitGone = g.ownerFull() && g.Left == 0 && h.params.Burst() > 0 && (!h.unused(now) || g.ownerLacks())
	if h.limitGone { // OnUnreachable decides until this node has that policy too, or the owner has the record
		h.attempts = 0
		h.wake()
		return
	}
	if g.ownerFull() {
		h.receiveFull(now, g)
		return
	}
	h.expire(now)
	h.carried = 0
	h.unsent = 0 // the Grant may count them as gone
	askedAt := timeOf(g.Stamp, now)
	bringsTokens := g.Granted > h.granted // so no newer Grant has arrived
	h.granted = max(h.granted, g.Granted)
	// The owner already counts these tokens as used or returned, so this node must not use
	// them.
	if gone := h.settled + h.returned; gone < g.Gone {
		h.settled += min(g.Gone, h.granted) - gone
	}
	outdated := askedAt < timeOf(stampOf(h.askedAt), now) // there is a later Ask without an answer
	term := g.Term
	if outdated {
		term = min(term, Term) // the view of its Ask is unknown
	}
	h.long = h.long || term > Term
	h.expiresAt = max(h.expiresAt, askedAt.Add(term-term/clockMargin))
	h.expire(now)
	if h.standalone != nil { // any answer proves that the owner can be reached
		h.reportStandalone(now)
		h.standalone = nil
		h.mustAsk = true
	}
	if outdated {
		if bringsTokens && !h.newBurst { // the waiting requests tell their clients what remains
			h.left = g.Left
			h.resetAt = now.Add(g.Reset)
		}
		h.wake()
		return
	}
	h.unconfirmed -= h.unconfirmedAsked
	h.unconfirmedAsked = 0
	h.confirmed = h.reported
	h.attempts = 0
	h.denyUntil = 0
	h.ownerFull = false
	h.newBurst = false
	if g.Deny > 0 {
		h.denyUntil = max(askedAt.Add(g.Deny), now.Add(minDenial))
		h.deniedCost = h.askedCost
	}
	h.retryAt = now.Add(g.Retry)
	h.answeredAt = now
	h.left = g.Left
	h.resetAt = now.Add(g.Reset)
	h.wake()
}

// receiveFull handles a Grant from an owner that has no room for the counter. It wakes the waiting requests, and starts a
// denial that lasts for g.Deny. The owner has not registered the lease, so the next Ask reports the same counts again.
func (h *holder) receiveFull(now limit.Instant, g *Grant) {
	h.reportStandalone(now)
	h.standalone = nil
	h.attempts = 0
	h.ownerFull = true
	h.denyUntil = now.Add(g.Deny)
	h.retryAt = h.denyUntil
	h.wake()
}

// reading returns the remaining tokens and the reset and retry times to report to a client, based on the last Grant. A
// negative cost adds its refund to the remaining tokens. If denied is set, only tokens held at this node count as remaining,
// and a cost above the burst gets the retry time limit.Forever.
func (h *holder) reading(now limit.Instant, denied bool, cost limit.Amount) decide.Reading {
	left := h.leftInAll().Sub(min(0, cost)) // the owner has not got a refund yet
	r := decide.Reading{Remaining: min(left, h.params.Burst()), ResetAfter: max(0, h.resetAt.Sub(now))}
	switch {
	case denied && cost > h.params.Burst():
		r.Remaining = h.held()
		r.RetryAfter = limit.Forever
	case denied && h.held() > r.Remaining: // the lease is for a higher burst
		r.RetryAfter = max(minDenial, h.params.NextAfter(now, r.ResetAfter))
	case denied:
		r.Remaining = h.held()
		r.RetryAfter = max(minDenial, h.retryAt.Sub(now))
	case r.Remaining == 0:
		r.RetryAfter = h.params.NextAfter(now, r.ResetAfter)
	}
	return r
}

// idle reports whether the holder can be forgotten: it holds nothing, the owner knows all counts, and there has been no recent
// request.
func (h *holder) idle(now limit.Instant) bool {
	h.expire(now)
	return h.held() == 0 && !h.mustAsk && h.attempts == 0 && len(h.waiters) == 0 && !h.long &&
		now.Sub(h.usedAt) > holderTTL && now >= h.denyUntil && h.standalone == nil && h.unconfirmed == 0
}

// stampOf encodes the send time of an Ask as a 32-bit count of microseconds, which wraps around after 71 minutes. The Grant
// echoes it, so that the node can tell which Ask was answered.
func stampOf(t limit.Instant) uint32 { return uint32(limit.Span(t) / microsecond) }

// timeOf decodes the send time of an Ask, which its Grant echoes as a 32-bit count of microseconds. The Ask must be less than
// 71 minutes old. The time is accurate to a microsecond.
func timeOf(stamp uint32, now limit.Instant) limit.Instant {
	return now.Add(-limit.Span(stampOf(now)-stamp) * microsecond)
}
