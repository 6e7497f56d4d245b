package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/policy"
)

// This file puts new rules in force, and moves the counters of the limits that get or lose their records.

// changeStep is one step in putting new rules in force. planChange orders the steps, and applyRulesLocked runs them.
type changeStep string

const (
	noteMove       changeStep = "note the time at which holds move"
	moveToStore    changeStep = "move records to the store"
	startAdopting  changeStep = "let leases adopt records"
	publish        changeStep = "put the rules in force"
	moveToRecords  changeStep = "move counters to records"
	ignoreLate     changeStep = "ignore late gossip"
	updateLeases   changeStep = "tell leases the new rules"
	moveToLeases   changeStep = "move records to leases"
	moveHolds      changeStep = "move holds out of records"
	finishAdopting changeStep = "stop adopting"
)

// meterSelection says whether a change affects the counters of a meter.
type meterSelection func(limit uint64, variant uint16) bool

// gained selects the meters that begin to have records when the rules change: they have records in to, but not in from.
func gained(from, to *ruleset.Rules) meterSelection {
	return func(id uint64, variant uint16) bool { return to.Records(id, variant) && !from.Records(id, variant) }
}

// planChange returns the steps for switching from one rule set to the next, including moving usage into or out of records. The
// order of the steps matters, because requests are still decided between them.
func planChange(old, next *ruleset.Rules) (steps []changeStep) {
	anyGained := func(from, to *ruleset.Rules) bool { // a deleted limit has no counters to move
		gains := gained(from, to)
		return slices.ContainsFunc(next.Snapshot.Meters, func(m policy.Meter) bool { return gains(m.Limit, 0) })
	}
	isFirst := old.Snapshot == nil
	begins := isFirst || anyGained(old, next)
	ends := anyGained(next, old)
	for _, s := range []struct {
		step   changeStep
		needed bool
	}{
		{noteMove, ends},
		{startAdopting, ends},
		{publish, true},
		{moveToRecords, begins},
		// At a node that has just started, gossip about limits with records is not late: it comes from a policy that has been
		// rolled back, and must count.
		{ignoreLate, begins && !isFirst},
		{moveToStore, ends},
		{updateLeases, ends},
		{moveToLeases, ends && next.MayWait},
		{moveHolds, ends},
		{finishAdopting, ends},
	} {
		if s.needed {
			steps = append(steps, s.step)
		}
	}
	return steps
}
