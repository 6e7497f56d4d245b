package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// A client's bill includes two things that the level of its counter does not: the part of a refund that exceeds the counter's
// usage, and usage under an override that does not keep it, such as an unlimited one. Such tokens are in entries that count only
// for the bill. No level includes these entries, and no checkpoint replaces them.
//
// Flags in the variant of their rule mark these entries. Release 0.3 does not know the flags. So such a cell lists each token
// twice, as charged and as refunded, and the two cancel out in the levels that release 0.3 computes.
const (
	// BillVariant is the flag in Rule.Variant that marks usage which is billed, but does not count against the limit.
	BillVariant = 1 << 14

	refundVariant = 1 << 13 // beside BillVariant

	// maxBills bounds the entries of a record that only bill. Above it, the older half goes.
	maxBills = maxEntries / 2
)

// ForBills returns the rule for usage that is billed in the periods of r, but does not count against the limit.
func (r *Rule) ForBills() *Rule {
	if r.bills.Load() == nil {
		r.bills.Store(r.WithVariant(r.Variant | BillVariant))
	}
	return r.bills.Load()
}

// OnlyBills reports whether the entries of a rule affect no level.
func (r *Rule) OnlyBills() bool { return r.Variant&BillVariant != 0 }

// WithVariant returns the same rule under another variant.
func (r *Rule) WithVariant(variant uint16) *Rule {
	if variant == r.Variant {
		return r
	}
	return NewRule(r.Limit, variant, r.Params, r.Exact)
}

// Bill adds tokens to a client's bill without counting them against the limit. Negative tokens are a refund. It does nothing
// unless the limit is long.
func (n *Node) Bill(now limit.Instant, key limit.Key, rule *Rule, tokens limit.Amount) {
	if tokens == 0 || !rule.IsLong() {
		return
	}
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, rule)
	sh.activate(r)
	r.usedAt = now
	n.bill(now, sh, r, rule, tokens)
}

// bill adds tokens to the bill of a record without changing its level. Negative tokens are a refund. It does nothing for a
// limit that is too short to be billed. The lock of the shard must be held.
func (n *Node) bill(now limit.Instant, sh *shard, r *record, rule *Rule, tokens limit.Amount) {
	if tokens == 0 || !rule.IsLong() || n.cancelBill(now, r, rule, tokens) {
		return
	}
	if tokens > 0 {
		rule = rule.ForBills()
	} else {
		tokens = -max(tokens, -rule.maxCount())
		rule = rule.WithVariant(rule.Variant | BillVariant | refundVariant)
	}
	c := n.ownCell(now, sh, r, rule)
	c.add(now, tokens)
	n.changed(now, sh, r, c, 0)
}

// billedTokens returns what an entry adds to the bill, without its open holds.
func (r *entry) billedTokens() limit.Amount {
	switch {
	case !r.rule.OnlyBills():
		return r.net()
	case r.rule.Variant&refundVariant != 0:
		return -r.charged
	}
	return r.charged
}

func onlyBills(r entry) bool { return r.rule.OnlyBills() }

// withoutBills returns the entries that affect the level. The result may be rs itself.
func (rs entries) withoutBills() entries {
	for i := range rs {
		if rs[i].rule.OnlyBills() {
			return slices.DeleteFunc(slices.Clone(rs), onlyBills)
		}
	}
	return rs
}

// dropBills frees the entries that count only for the bill, which no checkpoint replaces. It removes those of a time slice
// once they cannot change and the database has them. If there are too many, it removes the older half in any case, so usage
// that is not stored yet may go unbilled.
func (n *Node) dropBills(now limit.Instant, r *record) {
	if !slices.ContainsFunc(r.entries, onlyBills) {
		return
	}
	until := n.storedUntil(now, r)
	keptFrom := limit.Never
	count := 0
	for i := range r.entries {
		if c := &r.entries[i]; c.rule.OnlyBills() {
			count++
			isUndelivered := !r.quiet() && c.stamp > r.delivered
			if isUndelivered || until < r.entries.neededUntil(c, false) {
				keptFrom = min(keptFrom, c.end)
			}
		}
	}
	excess := 0
	if count > maxBills {
		excess = count / 2
		n.noteUnwritten(now, n.shardOf(r.key), r)
	}
	r.entries = slices.DeleteFunc(r.entries, func(c entry) bool {
		if !onlyBills(c) {
			return false
		}
		excess--
		return excess >= 0 || c.end < keptFrom
	})
}
