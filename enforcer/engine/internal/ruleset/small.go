package ruleset

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/approval"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// FindSmall makes the rules of the meters that ask their owner. Call it after ChooseBackends.
func (rules *Rules) FindSmall(records *record.Node) {
	meters := rules.Snapshot.Meters
	rules.Small = make([]*approval.Rule, len(meters))
	found := false
	for i := range meters {
		if m := &meters[i]; m.AsksOwner() {
			rules.Small[i] = approval.NewRule(m.Limit, &m.Params, recordOf(records, rules.RecordRules[i]))
			found = true
		}
	}
	if !found {
		rules.Small = nil
	}
}

// recordOf returns the function that reads the records of a rule, or nil without a rule.
func recordOf(records *record.Node, rule *record.Rule) approval.Record {
	if rule == nil {
		return nil
	}
	return func(now limit.Instant, key limit.Key) decide.State { return records.Look(now, key, rule) }
}

// SmallRuleOf returns the rule of a meter that asks its owner, or nil.
func (rules *Rules) SmallRuleOf(id uint64, variant uint16) *approval.Rule {
	return find(rules, rules.Small, meterID{id, variant})
}
