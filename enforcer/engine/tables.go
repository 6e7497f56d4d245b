package engine

import (
	"github.com/sluice-dev/sluice/enforcer/expression"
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
func (e *Engine) FollowTable(now limit.Instant, name table.Name, old, next *table.Table) {
	rules := e.meters.Rules()
	if rules.Snapshot == nil {
		return
	}
	for _, l := range rules.Snapshot.TableReaders(name) {
		if days := l.DaysFromRow(); len(days) > 0 {
			for key, row := range next.ChangedSince(old) {
				e.followRow(now, rules.Seed, l, days, key, row)
			}
		}
	}
}

func (e *Engine) followRow(now limit.Instant, seed match.Seed, l *policy.CompiledLimit, days map[uint16]*policy.From, key string, row table.Row) {
	var in expression.Input
	in.SetRow(l.Table.Table, row)
	client, ok := l.ClientOfRow(key, &in)
	if !ok {
		return
	}
	e.records.MoveStartDay(now, match.ForClient(l, seed, client).Key, func(latest *record.Rule) int {
		from := days[latest.Variant]
		if from == nil {
			return latest.Params.StartDay()
		}
		day, _ := from.Day(&in) // requests get the same day, and report the error
		return day
	})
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
