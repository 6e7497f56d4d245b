package engine

import (
	"github.com/sluice-dev/sluice/enforcer/expression"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/internal/table"
)

// retryWithoutTable is when a client should try again if a table is missing.
const retryWithoutTable = limit.Second

// FollowTable gives the clients whose rows change their new start days, so that they need not send a request for that.
// Call it just before a version of a table replaces an old one.
//
// Without an old one, it compares the records with all rows. These may have changed while no enforcer was there to see it.
func (e *Engine) FollowTable(now limit.Instant, name table.Name, old, next *table.Table) {
	rules := e.meters.Rules()
	if rules.Snapshot == nil {
		return
	}
	rows := next.All()
	if old != nil {
		rows = next.ChangedSince(old)
	}
	for _, l := range rules.Snapshot.TableReaders(name) {
		f := dayFollower{records: e.records, rules: rules, limit: l, days: l.DaysFromRow(), old: old}
		if len(f.days) == 0 {
			continue
		}
		f.billsApart = f.days[0] != nil && old != nil && l.MayForgetUsage()
		for key, row := range rows {
			f.follow(now, key, row)
		}
	}
}

// dayFollower moves the start days of one limit.
type dayFollower struct {
	records    *record.Node
	rules      *ruleset.Rules
	limit      *policy.CompiledLimit
	days       map[uint16]*policy.From // by variant
	old        *table.Table            // may be nil
	billsApart bool                    // a client may have a bill without any usage that counts
	in         expression.Input
}

func (f *dayFollower) follow(now limit.Instant, key string, row table.Row) {
	f.in.SetRow(f.limit.Table.Table, row)
	client, ok := f.limit.ClientOfRow(key, &f.in)
	if !ok {
		return
	}
	counter := match.ForClient(f.limit, f.rules.Seed, client).Key
	hasUsage := f.records.MoveStartDay(now, counter, f.old != nil, func(latest *record.Rule) int {
		if f.days[latest.Variant] == nil {
			return latest.Params.StartDay()
		}
		return int(f.day(latest.Variant))
	})
	if hasUsage || !f.billsApart {
		return
	}
	if oldRow, existed := f.old.Find(key); existed {
		newDay := f.day(0)
		f.in.SetRow(f.limit.Table.Table, oldRow)
		oldDay := f.day(0)
		if next := f.rules.BillRuleOf(f.limit.ID, newDay); next != nil && oldDay != newDay {
			f.records.MoveBills(now, counter, f.rules.BillRuleOf(f.limit.ID, oldDay), next)
		}
	}
}

// day returns the start day of a rate for the current row.
func (f *dayFollower) day(variant uint16) uint8 {
	day, _ := f.days[variant].Day(&f.in) // requests get the same day, and report the error
	return uint8(day)
}

// decideWithoutTable completes the matches whose table is missing. Admits is lease.Node.TakeShare or HasShare.
func (e *Engine) decideWithoutTable(now limit.Instant, s *scratch, admits func(limit.Instant, *lease.Charge) bool) {
	for i := range s.Matched {
		m := &s.Matched[i]
		if !m.WithoutTable {
			continue
		}
		meter := &s.Rules.Snapshot.Meters[m.Meter]
		c := lease.Charge{ID: estimate.ID{Limit: m.Limit}, Params: &meter.Params, Cost: max(1, m.Cost)}
		if meter.Sharing == policy.Exact && meter.OnUnreachable == policy.LocalShare && !admits(now, &c) {
			m.Quota = meter.Quota
			m.Unlimited = false
			m.Deny, m.Unavailable = true, true
		} else if latest := e.records.LatestRule(now, m.Key); latest != nil {
			m.BillDay = uint8(latest.Params.StartDay())
		}
	}
}
