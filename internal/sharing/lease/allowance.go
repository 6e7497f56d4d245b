package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Most clients of a quota call too rarely for a lease. A node gets an allowance for them instead, which package record keeps
// (see allowance.go there). Far from the limit, a request then needs no state in this package.
//
// This file connects allowances with leases. An Ask carries the AllowanceRequest, and its Grant the AllowanceGrant. A ledger
// withholds the tokens of allowances. A request that needs them waits for their recall. It is denied only if a node with an
// allowance is missing, or does not answer within Patience.

// suitsAllowance reports whether a charge can do without a lease. A reservation cannot: it needs the owner's latest count, because
// one settlement may use up the limit. Nor can a bucket that all clients share, whose ledger serves a queue.
func (n *Node) suitsAllowance(c *Charge) bool {
	isPlain := c.Cost >= 0 && c.Hold == nil && !c.Reserve && !c.Done
	return c.Rule != nil && isPlain && c.Rule.HasAllowances() && !n.keepsDebt(c.ID)
}

// takeOwned admits a request at the owner if plenty is left, and reports whether it did.
func (n *Node) takeOwned(now limit.Instant, sh *shard, c *Charge) bool {
	leased, hasQueue := sh.withheld(now, c.ID.Key)
	if hasQueue || c.Cost == 0 {
		return false
	}
	state, ok := n.records.TakeOwned(now, c.ID.Key, c.Rule, c.Cost, leased)
	if ok {
		c.admitRecorded(now, toRecord, state)
		sh.decided.Here++
	}
	return ok
}

// withheld returns how many of a counter's tokens are leased or lapsed. Other nodes may have used them without the record
// showing it yet. It also reports whether queued requests want tokens.
func (sh *shard) withheld(now limit.Instant, key limit.Key) (leased limit.Amount, hasQueue bool) {
	l := sh.ledgers.find(key)
	switch {
	case l == nil:
		return 0, false
	case l.rule == nil: // its usage has yet to move into the record
		return limit.MaxAmount, false
	}
	return l.leasedOrLapsed(now), l.promised > 0
}

// takeAllowed admits a request at another node if its allowance covers the cost, and reports whether it did.
func (n *Node) takeAllowed(now limit.Instant, sh *shard, c *Charge) bool {
	allowed, ok := n.records.TakeAllowed(now, c.ID.Key, c.Rule, c.Cost)
	if !ok {
		return false
	}
	c.admitRecorded(now, toAllowance, allowed.State)
	c.generation = allowed.Serial
	sh.decided.Leased++
	// Keep measuring the demand, so that a client that has become busy gets a lease next instead of another allowance.
	if h := sh.holders.find(c.ID.Key); h != nil {
		h.countRequest(now, c.Cost)
	}
	return true
}

// admitRecorded fills in the result of a charge that the record already has.
func (c *Charge) admitRecorded(now limit.Instant, to chargedTo, state decide.State) {
	c.Outcome = Admitted
	c.Reading = c.Params.DescribeNext(state, now)
	c.chargedTo = to
	c.recorded = c.Cost
}

// wantsAllowance reports whether an allowance would serve the requests that wait for an Ask. A busy node is better off with a
// lease, because that is refilled before it runs out.
func (h *holder) wantsAllowance(a *Ask) bool {
	isBusy := tokens(a.Demand, prefetchTime(h.params)) >= float64(max(1, a.Least))
	return a.Want > 0 && a.held() == 0 && !h.waiters.needLease && !isBusy
}

// grantAllowance returns the allowance for an Ask of the node with the number from, or the zero AllowanceGrant.
func (n *Node) grantAllowance(now limit.Instant, sh *shard, from int32, key limit.Key, rule *record.Rule, a *Ask) record.AllowanceGrant {
	if rule == nil || a.allowance.Serial == 0 || a.Want == 0 {
		return record.AllowanceGrant{}
	}
	leased, hasQueue := sh.withheld(now, key)
	if hasQueue {
		return record.AllowanceGrant{}
	}
	return n.records.GrantAllowance(now, key, rule, record.Demand{AllowanceRequest: a.allowance, From: from, Least: a.Least, All: a.Want}, leased)
}

// reportsNothing reports whether the owner can answer the Ask without a balance.
func (a *Ask) reportsNothing() bool { return a.Granted+a.Refunded+a.Owed == 0 }

// forLease returns the same Ask without its AllowanceRequest. A recall ends that request, so the sender would ignore its grant.
func (a *Ask) forLease() *Ask {
	lease := *a
	lease.allowance = record.AllowanceRequest{}
	return &lease
}

// grantWithAllowance returns the answer to an Ask that needs only an allowance.
func grantWithAllowance(now limit.Instant, p *decide.Params, a *Ask, o record.AllowanceGrant) Grant {
	reading := p.Describe(p.Debit(decide.State{}, now, o.Used), now)
	return Grant{Life: a.Life, Stamp: a.Stamp, Term: Term, Left: reading.Remaining, Reset: reading.ResetAfter, allowance: o}
}

// acceptAllowance takes the allowance in a Grant, if there is one.
func (n *Node) acceptAllowance(now limit.Instant, h *holder, o record.AllowanceGrant) {
	if o.Tokens == 0 || h.rule == nil {
		return
	}
	if o.Until > h.params.WindowEnd(now) { // this node's clock is behind, so the tokens would count in the wrong window
		h.waiters.needLease = true
		return
	}
	n.records.Accept(now, h.id.Key, o)
	h.waiters.needLease = h.waiters.needLease || o.Until <= now // this node's clock is ahead, so the next AllowanceGrant would be useless too
}

// recallAllowances begins to end the allowances of a ledger, and reports whether a request should wait for their tokens.
func (n *Node) recallAllowances(now limit.Instant, l *ledger) (wait bool) {
	if l.allowances == 0 {
		return false
	}
	age, waits := n.records.Recall(now, l.id.Key)
	return waits && age < Patience
}

// runsShort reports whether the requests waiting behind an Ask, plus the demand expected shortly, need more than half of the
// tokens left. The owner then recalls its allowances before it answers, so that it does not deny for lack of their tokens.
func (l *ledger) runsShort(now limit.Instant, a *Ask) bool {
	return float64(a.Want)+tokens(a.Demand+l.totalDemand(now), prefetchTime(l.params)) > float64(l.left(now))/plentyFraction
}
