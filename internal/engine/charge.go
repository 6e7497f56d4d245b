package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// charge is what a request has taken from one counter, or has added to one bill. The engine keeps it to undo or correct it later.
type charge struct {
	hold.Part
	onBill  bool
	billDay uint8  // the start day of the client's billing period, or 0 for the limit's own
	trial   uint64 // see request.Quota

	numbering *ruleset.Numbering // in which the variant of the Counter is valid
}

// counterIn returns the charge's counter under later rules, in which its override may have moved.
func (c *charge) counterIn(rules *ruleset.Rules) estimate.ID {
	id := c.Counter
	id.Variant = rules.Follow(c.numbering, id.Limit, id.Variant)
	return id
}

// chargeOf returns the tokens that a match charges, and where they count: in the client's counter, or on the bill of an
// unlimited client, which has no counter.
func (s *scratch) chargeOf(m *match.Charge) charge {
	if m.Unlimited {
		return billCharge(m)
	}
	return charge{Part: hold.Part{Counter: counterID(m.Key, s.meterOf(m)), Tokens: m.Cost}, trial: m.Quota.Trial, numbering: s.rules.Numbering}
}

// billCharge returns what a match adds to its client's bill.
func billCharge(m *match.Charge) charge {
	part := hold.Part{Counter: estimate.ID{Key: m.Key, Limit: m.Limit}, Tokens: m.Cost}
	return charge{Part: part, onBill: true, billDay: m.BillDay, trial: m.Quota.Trial}
}

// billRuleOf returns the rule for the bill of a charge, or nil if its limit is no longer billed.
func (e *core) billRuleOf(c charge) *record.Rule {
	return e.meters.rules().BillRuleOf(c.Counter.Limit, c.billDay)
}

// addToChargeLocked adds tokens to the counter or the bill of a charge. Negative tokens refund a charge that was made just now.
func (e *core) addToChargeLocked(now limit.Instant, c charge, tokens limit.Amount) {
	if !c.onBill {
		part := hold.Part{Counter: c.counterIn(e.meters.rules()), Tokens: tokens}
		e.backends.correctLocked(now, hold.Correction{Part: part, Cost: max(0, tokens), Since: now})
		return
	}
	if rule := e.billRuleOf(c); rule != nil {
		e.records.Bill(now, c.Counter.Key, rule, tokens)
	}
}
