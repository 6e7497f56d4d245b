package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// A limit may charge a request before another limit denies it. The charge is then taken back, but an empty cell would stay: at
// both keepers, and for months in a database. A swarm of denied clients would fill them.
//
// So a new cell is private at first, and is dropped if it becomes empty. Once a copy exists, the cell has to stay, because only
// a later version corrects that copy. A cell stops being private when it is encoded or packed, gets a receipt, or marks a change
// of rule. The sweep removes a record without entries within seconds.

// dropIfEmpty removes a private cell without any tokens, and reports whether it did. c is invalid afterwards. A cell whose refunds
// equal its charges is not empty, because either may still be reverted.
func (n *Node) dropIfEmpty(r *record, c *entry) bool {
	return c.charged == 0 && c.refunded == 0 && n.dropPrivate(r, c)
}

// DropRefunded removes a private cell that has only a charge of some tokens and its refund. Call it after refunding a
// request that was admitted at first, and denied later.
func (n *Node) DropRefunded(key limit.Key, tokens limit.Amount) {
	n.ifActive(key, func(_ *shard, r *record) {
		isRefunded := func(c entry) bool { return c.private && !onlyBills(c) && c.charged == tokens && c.refunded == tokens }
		if i := slices.IndexFunc(r.entries, isRefunded); i >= 0 && n.dropPrivate(r, &r.entries[i]) {
			r.cached.rule = nil
		}
	})
}

// dropPrivate removes a cell unless it is shared or has holds, and reports whether it did. c is invalid afterwards.
func (n *Node) dropPrivate(r *record, c *entry) bool {
	if !c.private || len(c.openHolds()) > 0 {
		return false
	}
	if len(r.entries) == 1 { // grants travel with the entries, and would be removed with an empty record
		if slices.ContainsFunc(r.grants, func(g grant) bool { return g.writer != n.writer }) {
			return false
		}
		r.grants = r.grants[:0] // the next request renews the owner's own grant, and sends it
	}
	i, _ := r.entries.find(c)
	r.entries = slices.Delete(r.entries, i, i+1)
	return true
}

// cancelBill looks for a private cell that counts only for the bill, and that billing the given tokens would bring to exactly 0.
// It removes that cell instead, and reports whether there was one.
func (n *Node) cancelBill(now limit.Instant, r *record, rule *Rule, tokens limit.Amount) bool {
	for i := len(r.entries) - 1; i >= 0 && r.entries[i].end > now; i-- {
		c := &r.entries[i]
		isSamePeriod := c.rule.OnlyBills() && c.rule.Params == rule.Params
		if isSamePeriod && c.billedTokens().Add(tokens) == 0 && n.dropPrivate(r, c) {
			return true
		}
	}
	return false
}

// withdraw ends a hold without a cost or a receipt if its cell is private, and reports whether it did.
func (n *Node) withdraw(now limit.Instant, t *Ticket) (done bool) {
	n.with(t.Key, func(sh *shard, r *record) {
		c := r.entries.sibling(&t.receipt, 0)
		done = c != nil && c.private && c.hold(t.receipt.number) != nil
		if done {
			n.release(now, sh, r, t, 0)
		}
	})
	return done
}

// share ends the privacy of all cells. Call it before a copy of the entries is encoded.
func (rs entries) share() {
	for i := range rs {
		rs[i].private = false
	}
}
