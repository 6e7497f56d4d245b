package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// holder is the state of one counter at a node that does not own it. A request takes its tokens from the lease, or joins the
// waiters. An Ask tells the owner about both, and its answer refills the lease and wakes the waiters.
type holder struct {
	id     estimate.ID
	params *decide.Params
	rule   *record.Rule // nil: the counter has no record

	lease   lease
	waiters waiters
	lastAsk lastAsk
	answer  answer

	demand demandMeter
	usedAt limit.Instant // time of the last request

	recalled bool // the next Ask answers a Recall
	mustAsk  bool // the next round sends an Ask
	queued   bool // is in queues.asks
	urgent   bool // is in queues.urgent
	active   bool // is in queues.active

	standalone *standalone // nil while the owner can be reached
}

// take decides with the leased tokens. Pending means that only the owner can decide.
func (h *holder) take(now limit.Instant, cost limit.Amount) Outcome {
	h.lease.expire(now)
	hasWaited := h.countRequest(now, cost)
	switch {
	case cost < 0:
		if h.rule == nil { // otherwise the Ask carries the refund in a cell
			h.lease.refunded += refund(cost)
		}
		h.mustAsk = true
		if !h.answer.ownerFull {
			h.answer.denyUntil = 0
		}
		return Admitted
	case h.lease.held() > 0 && h.aboveOwnBurst() > 0 && h.leftInAll() < max(1, cost):
		if hasWaited && h.waiters.doubtBurst || cost > h.params.Burst() {
			return Denied
		}
		// The client's burst has shrunk, so too little seems to be left. But the owner may have applied the lower burst in its
		// last Grant already, and then more is left. Ask it, also if the request has waited under the higher burst.
		h.waiters.doubtBurst = true
		return Pending
	case h.lease.held() >= max(1, cost):
		h.lease.settled += uint64(cost)
		if cost == 0 && (h.params.ChargesAlways() || h.demand.rate(now) == 0) { // the owner granted the token only for this answer
			h.lease.returned++
			h.lease.unsent++
			h.answer.left++ // so that the answer counts it as remaining
			h.mustAsk = true
		}
		return Admitted
	case cost > h.params.Burst(), h.isStillDenied(now, cost):
		return Denied
	}
	return Pending
}

// isStillDenied reports whether the owner's last denial applies to a request too.
func (h *holder) isStillDenied(now limit.Instant, cost limit.Amount) bool {
	raiseMayHelp := h.aboveOwnBurst() < 0 && !h.answer.ownerFull
	return now < h.answer.denyUntil && !raiseMayHelp && !h.mayGetLess(cost)
}

// countRequest adds a request to the demand, and reports whether it has presumably waited before.
func (h *holder) countRequest(now limit.Instant, cost limit.Amount) (hasWaited bool) {
	h.usedAt = now
	// For a bucket, a request that has waited is counted a second time when it tries again. That raises this node's demand, so
	// that it gets a share of the refill when tokens are scarce.
	hasWaited = h.waiters.retries > 0
	h.waiters.doubtBurst = h.waiters.doubtBurst && hasWaited
	counted := hasWaited && h.params.Algorithm() != decide.Bucket
	h.waiters.retries -= min(1, h.waiters.retries)
	if !counted && !h.params.ChargesAlways() { // such a limit leases no tokens ahead
		h.demand.count(now, max(0, cost))
	}
	return hasWaited
}

// aboveOwnBurst returns by how many tokens the client's burst has shrunk since the last Ask, for example after a move to a
// cheaper subscription. The last Grant then overstates what is left. The number is negative if the burst has grown.
func (h *holder) aboveOwnBurst() limit.Amount { return h.lastAsk.burst - h.params.Burst() }

// leftInAll returns the tokens at this node and at the owner that the current request may use, as of the last Grant.
func (h *holder) leftInAll() limit.Amount {
	return max(0, h.answer.left.Add(h.lease.held())-max(0, h.aboveOwnBurst()))
}

// refund returns the number of tokens that a negative cost refunds, at most
// decide.MaxFixedRequests.
func refund(cost limit.Amount) uint64 { return uint64(-max(cost, -decide.MaxFixedRequests)) }

// undo reverses a charge or refund that take admitted in the given generation of the lease. It does nothing if the generation
// has changed. Tokens already reported to the owner stay used: refill may have replaced them, so refunding them would admit
// them twice.
func (h *holder) undo(now limit.Instant, generation uint32, cost limit.Amount) {
	switch {
	case generation != h.lease.generation:
	case cost < 0:
		h.lease.refunded -= min(h.lease.refunded, refund(cost))
	default:
		h.lease.settled -= min(h.lease.settled-min(h.lease.settled, h.lastAsk.settled), uint64(cost))
		h.lease.expire(now)
	}
}

// mayGetLess reports whether a request should ask the owner although the last Grant says to deny, because that denial may
// apply only to a higher cost. For example, an owner with 3 tokens left denies a cost of 10, but would grant a cost of 2.
func (h *holder) mayGetLess(cost limit.Amount) bool {
	needed := max(1, cost)
	switch {
	case h.answer.ownerFull:
		return false
	case h.rule != nil && !h.params.ChargesAlways() && needed < h.answer.deniedCost:
		// Ask even if all tokens are leased. retryAt was computed for the higher cost, and may be weeks too late for this
		// request.
		return true
	}
	isCheaper := h.params.ChargesAlways() || cost < max(h.waiters.leastCost, h.answer.deniedCost)
	return isCheaper && needed <= h.answer.left.Add(h.lease.held())
}

// unused reports whether this node has had no request for the counter for longer than a grant is meant to last.
func (h *holder) unused(now limit.Instant) bool {
	return now.Sub(h.usedAt) > prefetchTime(h.params)+minStretch
}

// holdsOnlyAFraction reports whether a counter with a record is nearly used up, and the node holds less than its requests
// cost. If each node kept such a fraction, none could admit the last request.
func (h *holder) holdsOnlyAFraction() bool {
	return h.rule != nil && h.answer.denyUntil != 0 && h.waiters.leastCost > 1 && h.lease.held() < h.waiters.leastCost
}

// reading returns the remaining tokens and the reset and retry times to report to a client, based on the last Grant. A
// negative cost adds its refund to the remaining tokens. If denied is set, only tokens held at this node count as remaining,
// and a cost above the burst gets the retry time limit.Forever.
func (h *holder) reading(now limit.Instant, denied bool, cost limit.Amount) decide.Reading {
	left := h.leftInAll().Sub(min(0, cost)) // the owner has not got a refund yet
	r := decide.Reading{Remaining: min(left, h.params.Burst()), ResetAfter: max(0, h.answer.resetAt.Sub(now))}
	switch {
	case denied && cost > h.params.Burst():
		r.Remaining = h.lease.held()
		r.RetryAfter = limit.Forever
	case denied && h.lease.held() > r.Remaining: // the lease is for a higher burst
		r.RetryAfter = max(minDenial, h.params.NextAfter(now, r.ResetAfter))
	case denied:
		r.Remaining = h.lease.held()
		r.RetryAfter = max(minDenial, h.answer.retryAt.Sub(now))
	case r.Remaining == 0:
		r.RetryAfter = h.params.NextAfter(now, r.ResetAfter)
	}
	return r
}

// idle reports whether the holder can be forgotten: it holds nothing, the owner knows all counts, and there has been no recent
// request.
func (h *holder) idle(now limit.Instant) bool {
	h.lease.expire(now)
	holdsNothing := h.lease.held() == 0 && !h.lease.long
	ownerKnowsAll := !h.mustAsk && !h.lastAsk.isOpen() && h.standalone == nil && h.lease.unconfirmed == 0
	isUnneeded := h.waiters.empty() && now.Sub(h.usedAt) > holderTTL && now >= h.answer.denyUntil
	return holdsNothing && ownerKnowsAll && isUnneeded
}
