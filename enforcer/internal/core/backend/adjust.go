package backend

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// counter identifies a counter for backend.adjust.
type counter struct {
	estimate.ID
	ref   account.Ref
	meter *policy.Meter // nil for a limit that a caller sent
	rule  *record.Rule  // nil without a record
}

// Cause is the reason for AdjustLocked.
type Cause uint8

// The causes.
const (
	Settled  Cause = iota // a hold has ended; tokens are the real cost less the reserved one
	Restored              // tokens were stored before a restart of the pool
	Reset                 // an operator resets a client; tokens are 0
)

// AdjustLocked changes the counter of a meter in the store.
func (b *Set) AdjustLocked(now limit.Instant, id estimate.ID, ref account.Ref, tokens limit.Amount, why Cause) {
	rules := b.Meters.Rules()
	c, k := counter{ID: id, ref: ref, meter: rules.ByRef[ref]}, ruleset.InStore
	if c.meter != nil {
		k, c.rule = rules.KindOf(c.meter), b.Records.LastKnown(now, id.Key, rules.RuleOf(c.meter.Limit, c.meter.Variant))
	} else if c.rule = b.Meters.RecordRule(id.Limit, id.Variant); c.rule != nil {
		k = ruleset.Recorded
	}
	b.all[k].adjust(now, c, tokens, why)
}

// CorrectLocked charges the difference between the real cost and the reserved one.
func (b *Set) CorrectLocked(now limit.Instant, c hold.Correction) {
	if OnlyBills(c.Part) {
		if rule := b.BillRuleOf(c.Part); rule != nil {
			b.Records.Bill(now, c.Counter.Key, rule, c.Tokens)
		}
		return
	}
	id, ref, ok := b.Meters.CurrentMeterLocked(c.Counter)
	if !ok {
		return // the limit is gone
	}
	if c.Tokens < 0 {
		c.Tokens = -b.tokenParamsLocked(now, id, ref).Refundable(-c.Tokens, c.Since, now)
	}
	if c.Tokens != 0 {
		b.AdjustLocked(now, id, ref, c.Tokens, Settled)
	}
}

// tokenParamsLocked returns the rate of a meter in tokens. The clients of a FairShare rate count prices, so for them it
// returns the rate of the capacity.
func (b *Set) tokenParamsLocked(now limit.Instant, id estimate.ID, ref account.Ref) *decide.Params {
	rules := b.Meters.Rules()
	if rule := b.Records.LastKnown(now, id.Key, rules.RuleOf(id.Limit, id.Variant)); rule != nil {
		return &rule.Params
	}
	if m := rules.ByRef[ref]; m != nil && m.CountsPrices() {
		ref = rules.Refs[m.TotalMeter]
	}
	params, _ := b.Store.Rule(ref)
	return params
}

// KeepOwn lists a change of a counter that is not in the store, unless its record is stored instead. Used is as in
// account.Own.
func (b *Set) KeepOwn(key limit.Key, ref account.Ref, rule *record.Rule, tokens, used limit.Amount, why Cause) {
	if rule == nil || !b.SavesRecords {
		b.Store.KeepOwn(key, ref, tokens, used, why == Reset)
	}
}
