package lease

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Some costs are known only after the work (decide.Params.ChargeAlways). Callers first ask with a
// cost of 0, and charge the real cost afterwards. For such a limit:
//
//   - The owner grants one token for each request that asks, and the node returns it at once. So
//     no node keeps tokens that would admit requests after the others have used up the limit.
//   - A node charges a cost without waiting. It reports the cost as owed, and the owner charges
//     all of it, even if that causes an overdraft.

// isDone reports whether the cost is for work that is already done, so that Take must charge it even if no tokens are left.
func (c *Charge) isDone() bool {
	return c.Cost > 0 && !c.Reserve && (c.Done || c.Params.ChargesAlways())
}

// chargeDone charges an already incurred cost at a node that cannot use the ledger. It does not wait, and sends the cost to
// the owner with the next Ask. The outcome is therefore based on the last level that this node knew before the charge.
func (n *Node) chargeDone(now limit.Instant, sh *shard, h *holder, c *Charge) {
	left, _ := n.lastLeft(now, sh, h)
	params := c.Params
	state := params.Debit(decide.State{}, now, params.Burst()-min(left, params.Burst()))
	if s := h.standalone; s != nil { // a bucket, whatever the algorithm of the limit
		params = &s.params
		state = s.state
		s.state = params.Debit(state, now, c.Cost)
	}
	next, admitted := params.Take(state, now, c.Cost)
	c.Outcome = Denied
	c.Reading = params.Describe(next, now)
	hadTokens := admitted && now >= h.answer.denyUntil
	failsOpen := h.standalone != nil && c.OnUnreachable == Admit
	if hadTokens || failsOpen {
		c.Outcome = Admitted
	} else {
		c.Reading.RetryAfter = max(minDenial, params.RetryAfter(next, now, c.Cost))
	}
	if h.standalone != nil { // only this node's share is used up, and the owner may soon be back
		c.Reading.RetryAfter = min(c.Reading.RetryAfter, maxDenial)
	}
	h.answer.left = max(0, left.Sub(c.Cost))
	h.usedAt = now
	h.owe(c.Cost)
	sh.decided.Leased++
	sh.trackActive(h)
	n.queueAsk(sh, h)
	n.queueUrgentAsk(sh, h)
}

// chargeDone charges an already incurred cost directly to the ledger, even if too few tokens are left. It reports whether at
// least one token was left before the charge.
func (l *ledger) chargeDone(now limit.Instant, cost limit.Amount) bool {
	l.expireLeases(now)
	l.usedAt = now
	left := l.left(now)
	if l.keepsDebt {
		l.chargeDebt(now, cost)
	} else {
		l.charge(now, cost)
	}
	return left >= 1
}

// chargeDebt charges an already incurred cost to a bucket that all clients share, and lets its level go negative. A queue
// keeps the bucket empty, so costs above their estimates would otherwise be free. Debt blocks all clients, so it is capped at
// the burst or a minute's refill, whichever is more.
func (l *ledger) chargeDebt(now limit.Instant, cost limit.Amount) {
	maxDebt := max(l.params.Burst(), limit.Amount(tokens(refillRate(l.params), limit.Minute)))
	l.charge(now, min(cost, max(0, l.unleased(now).Add(maxDebt))))
}

// keepEarlyRefund saves the part of a refund that exceeds the used tokens of a shared bucket, up to the number of leased tokens.
// A short request can be settled before its node has reported the estimate as used, so the owner has nothing to refund yet.
// ledger.report later subtracts the saved amount from the reported tokens.
func (l *ledger) keepEarlyRefund(now limit.Instant, refund limit.Amount) {
	if l.keepsDebt && refund > 0 {
		overflow := max(0, refund.Sub(l.params.Used(l.state, now)))
		l.earlyRefund = uint32(min(limit.Amount(l.earlyRefund).Add(overflow), l.leased, math.MaxUint32))
	}
}

// owe adds an already incurred cost to the next Ask, for the owner to charge. It caps the total that the owner has not
// confirmed, so that the total fits into the counts of a new generation of the lease. The cap loses nothing in practice: it
// is 2^51 tokens, and a counter with a record counts by its cells anyway.
func (h *holder) owe(cost limit.Amount) {
	tokens := min(uint64(cost), excess(maxCount/4, h.lease.unconfirmed))
	h.lease.owed += tokens
	h.lease.unconfirmed += tokens
	h.mustAsk = true
}
