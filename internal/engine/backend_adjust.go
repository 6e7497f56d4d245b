package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// counter identifies a counter and its rate, for a change outside of a request, such as a settlement or a reset.
type counter struct {
	estimate.ID
	ref   account.Ref
	meter *policy.Meter // nil for a limit that a caller sent
	rule  *record.Rule  // nil without a record
}

// cause says why a counter is changed outside of a request.
type cause uint8

// The causes.
const (
	causeSettled  cause = iota // a hold has ended; tokens are the real cost less the reserved one
	causeRestored              // tokens were stored before a restart of the pool
	causeReset                 // an operator resets a client; tokens are 0
)

// adjustLocked charges, refunds or resets a counter outside of a request, through the backend that keeps it. The tokens count
// even if they exceed the limit.
func (b *backendSet) adjustLocked(now limit.Instant, id estimate.ID, ref account.Ref, tokens limit.Amount, why cause) {
	rules := b.meters.rules()
	c := counter{ID: id, ref: ref, meter: rules.ByRef[ref]}
	k := ruleset.InStore
	if c.meter != nil {
		k = rules.KindOf(c.meter)
		c.rule = b.records.LastKnown(now, id.Key, rules.RuleOf(c.meter.Limit, c.meter.Variant))
	} else {
		c.rule = b.meters.recordRule(id.Limit, id.Variant)
		if c.rule != nil {
			k = ruleset.Recorded
		}
	}
	b.all[k].adjust(now, c, tokens, why)
	if why == causeReset {
		b.approvals.Reset(id.Key)
	} else if tokens < 0 {
		b.refundApproved(now, id, -tokens, c.rule)
	}
}

// correctLocked charges or refunds the difference between a hold's real cost and its estimate. A refund is reduced if the
// reserved tokens have refilled or expired in the meantime. Nothing changes if the limit is gone.
func (b *backendSet) correctLocked(now limit.Instant, c hold.Correction) {
	id, ref, ok := b.meters.currentMeterLocked(c.Counter)
	if !ok {
		return // the limit is gone
	}
	b.holds.ReportCost(now, c)
	if c.Tokens < 0 {
		c.Tokens = -b.tokenParamsLocked(now, id, ref).Refundable(-c.Tokens, c.Since, now)
	}
	if c.Tokens != 0 {
		b.adjustLocked(now, id, ref, c.Tokens, causeSettled)
	}
}

// tokenParamsLocked returns the rate and burst of a counter, measured in tokens. A FairShare client's bucket counts prices
// instead of tokens, so for such a bucket it returns the rate of the shared capacity.
func (b *backendSet) tokenParamsLocked(now limit.Instant, id estimate.ID, ref account.Ref) *decide.Params {
	rules := b.meters.rules()
	if rule := b.records.LastKnown(now, id.Key, rules.RuleOf(id.Limit, id.Variant)); rule != nil {
		return &rule.Params
	}
	if m := rules.ByRef[ref]; m != nil && m.CountsPrices() {
		ref = rules.Refs[m.TotalMeter]
	}
	params, _ := b.store.Rule(ref)
	return params
}

// keepOwn passes a change to storage, so that it survives a restart. It is for counters that are Exact or have a record. It does
// nothing if the counter has a record and this node stores records, because the record already contains the change. tokens is
// the change, and used is the client's resulting usage across all nodes.
func (b *backendSet) keepOwn(key limit.Key, ref account.Ref, rule *record.Rule, tokens, used limit.Amount, why cause) {
	if rule == nil || !b.savesRecords {
		b.store.KeepOwn(key, ref, tokens, used, why == causeReset)
	}
}
