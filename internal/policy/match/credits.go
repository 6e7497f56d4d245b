package match

import (
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// Credits are the prepaid tokens of the client of a Charge. The zero value means that the limit offers it none.
type Credits struct {
	From  *policy.CompiledCredits
	Terms *policy.Terms
	Key   limit.Key // of their counter

	// Estimate replaces the cost of a Charge that is Awaited. The engine sets it, because an estimate is capped at what its payer has left.
	Estimate limit.Amount
}

// Bought returns the sum of the client's purchases.
func (c *Credits) Bought() limit.Amount {
	if c.Terms == nil {
		return 0
	}
	return c.Terms.Quota.Requests
}

// RealKey returns the key of the counter that pays in mode Enforce.
func (c *Credits) RealKey() limit.Key { return swapTrialKey(c.From, c.Key) }

// swapTrialKey converts the key of real credits to that of a trial, or back. Both have the same owner.
func swapTrialKey(credits *policy.CompiledCredits, key limit.Key) limit.Key {
	if credits.IsTrial() {
		key.Lo = ^key.Lo
	}
	return key
}

// OffersCredits reports whether this is the charge of a quota whose client may buy credits.
func (c *Charge) OffersCredits() bool { return c.Credits.From != nil && c.PaysFor == nil }

// HasCredits reports whether the client has also bought some. It may have spent them.
func (c *Charge) HasCredits() bool { return c.OffersCredits() && c.Credits.Bought() > 0 }

// OnCredits returns the charge for the client's credits. OffersCredits must be true.
func (c *Charge) OnCredits() Charge {
	paid := *c
	paid.PaysFor = c.Quota
	paid.Limit = c.Credits.From.Limit.ID
	paid.Meter = c.Credits.From.Limit.Meter
	paid.Quota = &c.Credits.Terms.Quota
	paid.Rule = c.Credits.Terms.Rule
	paid.Key = c.Credits.Key
	paid.Deny = false
	paid.Unlimited = false
	paid.Refundable = false
	if c.Awaited {
		paid.Cost = c.Credits.Estimate
	}
	return paid
}

// MatchedLimit returns the ID of the limit that the request has matched. Unlike Limit, it is that of the quota if credits pay.
func (c *Charge) MatchedLimit() uint64 {
	if c.PaysFor != nil {
		return c.Credits.From.Of.ID
	}
	return c.Limit
}

// addCredits gives a charge the credits of its client. They neither lift a block, nor pay for a rate that only slows the client down.
func (m *Matcher) addCredits(l *policy.CompiledLimit, c *Charge) {
	if m.override >= 0 {
		if e := l.Exception(m.override); e.Deny || e.ForgetsUsage {
			return
		}
	}
	earlier := len(m.failures)
	var pack string
	c.Credits.From = l.Credits
	c.Credits.Terms, pack, m.failures = l.Credits.For(m.Now, &m.in, m.failures)
	m.failed += len(m.failures) - earlier
	parts := withPack(m.parts, pack)
	c.Credits.Key = swapTrialKey(l.Credits, m.keys.hash(l.Credits.Real.Rule.Limit, parts))
	if l.PlainKey && m.NoteName != nil && c.HasCredits() {
		m.NoteName(l.Credits.Limit.ID, c.Credits.Key, parts)
	}
}

// withPack returns the parts of the key of a client's credits. An empty pack adds none, so that a limit can gain the field without
// refilling any credits.
func withPack(parts []string, pack string) []string {
	if pack == "" {
		return parts
	}
	return append(parts, pack)
}

// Plan is what a row says about a client of a quota.
type Plan struct {
	// These are zero unless the limit has credits.
	Credits Credits
	Pack    string

	// Quota is nil unless rate.from computes it from the row alone.
	Quota *request.Quota
}

// PlansInTable returns the plans of the clients that have some counters of the quota l. It searches all rows for the first one
// of each client, and leaves out those without a row.
func PlansInTable(now limit.Instant, l *policy.CompiledLimit, seed Seed, counters ...limit.Key) map[limit.Key]Plan {
	rows := l.Table.Rows.Load()
	if rows == nil {
		return nil
	}
	wanted := map[limit.Key]bool{}
	for _, counter := range counters {
		wanted[counter] = true
	}
	plans := map[limit.Key]Plan{}
	h := hasher{seed: seed}
	var in expression.Input
	for key, row := range rows.All() {
		in.Reuse()
		in.SetRow(l.Table.Table, row)
		parts, ok := l.ClientOfRow(key, &in)
		if !ok || len(wanted) == 0 {
			break
		}
		if counter := h.compute(l.ID, parts); wanted[counter] {
			delete(wanted, counter)
			plans[counter] = h.planOfRow(now, l, parts, &in)
		}
	}
	return plans
}

// planOfRow returns the plan of the client whose row is set in the input.
func (h *hasher) planOfRow(now limit.Instant, l *policy.CompiledLimit, client []string, in *expression.Input) Plan {
	if l.Credits == nil {
		return Plan{Quota: quotaOfRow(now, l, client, in)}
	}
	terms, pack, _ := l.Credits.For(now, in, nil) // requests report the failures
	ofCredits := swapTrialKey(l.Credits, h.compute(l.Credits.Real.Rule.Limit, withPack(client, pack)))
	return Plan{Credits{From: l.Credits, Terms: terms, Key: ofCredits}, strings.Clone(pack), quotaOfRow(now, l, client, in)}
}

// quotaOfRow returns Plan.Quota for the client whose row is set in the input.
func quotaOfRow(now limit.Instant, l *policy.CompiledLimit, client []string, in *expression.Input) *request.Quota {
	variant, ok := l.VariantOfRow(client, in)
	from := l.FromOf(variant)
	if !ok || from == nil || from.ReadsRequest() {
		return nil
	}
	terms, _ := from.For(now, in, nil)
	return &terms.Quota
}
