package record

import "github.com/sluice-dev/sluice/internal/limit"

// The node that gets a refund writes all of it into its own cells before it answers, so the bill includes the refund exactly
// once. But a counter can get back only as many tokens as the client has used, and this node may not know all of that usage yet.
// So at first, the rest of the refund counts only for the bill. It is applied to the level too if other nodes turn out to have
// more usage.

// pendingRefund is a refund of tokens that this node does not know yet: another node may have charged them.
type pendingRefund struct {
	rule   *Rule // if this rule is only for bills, the refund uses the record's latest rule instead
	tokens limit.Amount
	madeAt limit.Instant // of the latest refund in it
	search *Query        // for the entries of all nodes
}

// waits reports whether the refund is still pending, so that usage that arrives now may be the usage that it refunds. p may be
// nil.
func (p *pendingRefund) waits(now limit.Instant) bool {
	if p == nil || p.tokens == 0 {
		return false
	}
	age := now.Sub(p.madeAt)
	if p.search.Result() != Done {
		return age < maxRefundTime
	}
	return !p.rule.Exact && age < refundTime
}

func (n *Node) deferRefund(now limit.Instant, sh *shard, r *record, rule *Rule, tokens limit.Amount) {
	if v := n.view.Load(); tokens == 0 || v.isAlone(r.key) {
		return
	}
	if r.refund.waits(now) {
		tokens = tokens.Add(r.refund.tokens)
	}
	r.refund = &pendingRefund{rule: rule, tokens: tokens, madeAt: now, search: n.ask(now, &Query{key: r.key, purpose: toSearch})}
	sh.refunds = true
}

// DeferRefund remembers a refund that exceeds the usage known here, and asks the other nodes for theirs. The part that they
// have not charged is dropped. The caller must already have subtracted all of it from the client's bill.
func (n *Node) DeferRefund(now limit.Instant, key limit.Key, rule *Rule, tokens limit.Amount) {
	n.ifActive(key, func(sh *shard, r *record) { n.deferRefund(now, sh, r, rule, tokens) })
}

// CancelRefund reduces a refund that is still waiting for other nodes' usage to arrive, because the request that made it is
// being undone.
func (n *Node) CancelRefund(key limit.Key, tokens limit.Amount) {
	n.ifActive(key, func(_ *shard, r *record) {
		if r.refund != nil {
			r.refund.tokens = max(0, r.refund.tokens-tokens)
		}
	})
}

// RefundSuspended refunds tokens to a client that has no quota at present. It subtracts them from the client's bill, using the
// billing periods of the rule bills. It also subtracts them from the client's usage under its last quota.
func (n *Node) RefundSuspended(now limit.Instant, key limit.Key, bills *Rule, tokens limit.Amount) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.use(now, sh, key, bills)
	n.bill(now, sh, r, bills, -tokens)
	n.deferRefund(now, sh, r, bills, tokens-n.refundLevel(now, sh, r, bills, tokens))
}

// applyRefund applies the record's pending refund, if any, now that usage has arrived from another node. It refunds at most
// the tokens that have arrived.
func (n *Node) applyRefund(now limit.Instant, sh *shard, r *record, arrived limit.Amount) {
	if p := r.refund; p.waits(now) && arrived > 0 {
		p.tokens -= n.refundLevel(now, sh, r, p.rule, min(p.tokens, arrived))
	}
}

// refundLevel applies a refund that the bill already has to the level too. It returns how many of the tokens the level took.
func (n *Node) refundLevel(now limit.Instant, sh *shard, r *record, rule *Rule, tokens limit.Amount) limit.Amount {
	if rule.OnlyBills() {
		rule = n.read(now, r).rule
	}
	if rule == nil {
		return 0
	}
	taken := -n.add(now, sh, n.use(now, sh, r.key, rule), rule, -tokens)
	n.bill(now, sh, r, rule, taken)
	return taken
}

// repeatRefund asks again for the usage that a pending refund waits for, or drops that refund.
func (n *Node) repeatRefund(now limit.Instant, sh *shard, r *record) {
	if !r.refund.waits(now) {
		r.refund = nil
		return
	}
	if r.refund.search.Result() == NoAnswer {
		r.refund.search = n.ask(now, &Query{key: r.key, purpose: toSearch})
	}
	sh.refunds = true
}

// freshCopies counts the owner's answers to PrepareRefund that no refund has used yet.
type freshCopies struct {
	count int32
	until limit.Instant
}

// PrepareRefund fetches the owner's entries, without which a refund could return tokens that another node has already
// refunded. It returns Waiting, and wakes w when it should be called again. Then it returns Done, once for each answer.
func (n *Node) PrepareRefund(now limit.Instant, key limit.Key, rule *Rule, w Waiter) Result {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, rule)
	sh.activate(r)
	r.usedAt = now
	if r.fresh.count > 0 && now < r.fresh.until {
		r.fresh.count--
		return Done
	}
	return n.ask(now, &Query{key: key, purpose: toRefund, waiter: w}).Result()
}

// NoteFreshCopy makes PrepareRefund return Done once more. Call it when a prepared refund is undone, because its request
// may only be waiting for another counter.
func (n *Node) NoteFreshCopy(now limit.Instant, key limit.Key) {
	n.ifActive(key, func(_ *shard, r *record) {
		if now >= r.fresh.until {
			r.fresh.count = 0
		}
		r.fresh.count++
		r.fresh.until = now.Add(freshTime)
	})
}
