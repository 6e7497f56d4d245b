package ruleset

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// FindApprovals makes the rules of the meters that ask their owner. Call it after ChooseBackends.
func (rules *Rules) FindApprovals(records *record.Node) {
	meters := rules.Snapshot.Meters
	rules.Approvals = make([]*approval.Rule, len(meters))
	for i := range meters {
		switch m := &meters[i]; {
		case m.AsksOwner():
			rules.Approvals[i] = approval.NewRule(m.Limit, &m.Params, recordOf(records, rules.RecordRules[i]))
		case !m.AsksInBursts():
		case m.From != nil:
			rules.Approvals[i] = approval.NewLargeRule(m.Limit, new(m.Params.With(decide.MaxFixedRequests, 0)))
		default:
			rules.Approvals[i] = approval.NewLargeRule(m.Limit, &m.Params)
		}
	}
	if !slices.ContainsFunc(rules.Approvals, func(r *approval.Rule) bool { return r != nil }) {
		rules.Approvals = nil
	}
}

// recordOf returns the function that reads the records of a rule, or nil without a rule.
func recordOf(records *record.Node, rule *record.Rule) approval.Record {
	if rule == nil {
		return nil
	}
	return func(now limit.Instant, key limit.Key) decide.State { return records.Look(now, key, rule) }
}

// ApprovalOf returns the rule of a meter that asks its owner, or nil.
func (rules *Rules) ApprovalOf(id uint64, variant uint16) *approval.Rule {
	return find(rules, rules.Approvals, meterID{id, variant})
}
