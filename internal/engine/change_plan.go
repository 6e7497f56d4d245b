package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/policy"
)

// This file puts new rules in force, and moves the counters of the limits that get or lose their records. That happens
// with a new policy, and when a node of an earlier release joins or leaves the pool.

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
		poolBeginsRecording := to.Recording && !from.Recording
		return poolBeginsRecording || slices.ContainsFunc(next.Snapshot.Meters, func(m policy.Meter) bool { return gains(m.Limit, 0) })
	}
	begins, ends := anyGained(old, next), anyGained(next, old)
	// If the meters stay the same, the usage can move to the store before the new rules take effect. Then no request finds a
	// counter there that wrongly has all its tokens left.
	storeFirst := old.Snapshot == next.Snapshot
	for _, s := range []struct {
		step   changeStep
		needed bool
	}{
		{noteMove, ends},
		{moveToStore, ends && storeFirst},
		{startAdopting, ends},
		{publish, true},
		{moveToRecords, begins},
		// old.Snapshot is nil when this node has just started. Gossip about limits with records is not late then: it comes from
		// a rollback, and must count.
		{ignoreLate, begins && old.Snapshot != nil},
		{moveToStore, ends && !storeFirst},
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
