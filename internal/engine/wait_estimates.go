package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// This file estimates costs for a rate that all clients share, that has a queue, and whose cost comes from the response.
//
// A request to a model waits in the queue before its body is read, so its size is not known yet. It therefore waits for as many
// tokens as a large call needs, and gives the surplus back once the body has been read. If requests waited only for the average
// cost, many large calls could pass at once.

// callsInBurst is how many large calls fit into the burst that docs/shares.md advises.
const callsInBurst = 4

func largeCall(m *match.Charge) limit.Amount { return max(1, m.Quota.Burst/callsInBurst) }

// revises reports whether the body will bring a better estimate for a limit. st may be nil.
func (st *Stage) revises(limitID uint64) bool {
	return st != nil && slices.Contains(st.queued, limitID)
}

// estimateInQueue returns the tokens for which a request waits. st may be nil.
func (e *core) estimateInQueue(m *match.Charge, req *request.Request, st *Stage) limit.Amount {
	large := largeCall(m)
	if st.revises(m.Limit) {
		return large
	}
	// Without an average, a single token would let any number of requests pass before the first response.
	perSecond := float64(m.Quota.Requests) / min(m.Quota.Per, limit.Minute).Duration().Seconds()
	return max(1, req.Cost, e.costs.Or(m.Limit, min(limit.Amount(perSecond), large)))
}

// Revise replaces the estimate that a hold got when the request's headers arrived with the cost of the expected usage. It does
// nothing unless the hold's limit has a queue and reads the usage. st is the Stage of the hold's reservation. If st.Unbounded is
// set, Revise does not lower the estimate below the client's recent costs.
func (e *Engine) Revise(now limit.Instant, h *ResponseHold, st *Stage, req *request.Request, expected *request.Usage) {
	if !st.revises(h.LimitID) {
		return
	}
	estimate := max(1, min(h.formula().Expected(req, expected), h.Limit.Quota.Burst))
	if st.Unbounded {
		estimate = max(estimate, e.peaks.AtMost(h.charge.Counter.Key, h.Estimate))
	}
	e.replaceEstimate(now, h, estimate, now, true)
	h.revisedAt = now
}

// SettleRevised reports whether Revise has replaced the estimate of a hold, and if so, charges the real cost. The caller must
// then settle the hold with hold.KeepEstimate, because the hold's owner knows only the first estimate. For any hold at a limit
// with a queue, SettleRevised also remembers the cost for the client's next estimates.
func (e *Engine) SettleRevised(now limit.Instant, h *ResponseHold, cost limit.Amount) bool {
	if h.hasQueue && cost > 0 {
		e.peaks.Observe(h.charge.Counter.Key, cost)
	}
	if h.revisedAt == 0 {
		return false
	}
	e.replaceEstimate(now, h, cost, h.revisedAt, false)
	if ref, ok := e.store.Ref(h.LimitID, 0); ok && cost > 1 { // the usage has counted one token so far
		e.store.TallyCall(ref, true, cost-1, false)
	}
	return true
}

func (e *core) replaceEstimate(now limit.Instant, h *ResponseHold, cost limit.Amount, since limit.Instant, isEstimate bool) {
	e.holds.open(now)
	defer e.holds.close()
	cost = e.meters.rules().BoundCost(cost)
	difference := hold.Part{Counter: h.charge.counterIn(e.meters.rules()), Tokens: cost - h.Estimate}
	e.backends.correctLocked(now, hold.Correction{Part: difference, Cost: cost, Since: since, IsEstimate: isEstimate})
	h.Estimate = cost
}
