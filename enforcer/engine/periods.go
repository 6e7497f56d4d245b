package engine

import (
	"fmt"

	"github.com/sluice-dev/sluice/enforcer/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/enforcer/expression"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/internal/table"
)

// FollowTable applies the start days in a new version of a lookup table to the clients' records, so that their quota periods
// move without waiting for a request. Call it just before next replaces old.
//
// If old is nil, it compares the records with all rows, which may have changed while no enforcer was running.
//
// A client whose rows disagree on the day keeps its day. The error describes one such client; other clients are still moved.
func (e *Engine) FollowTable(now limit.Instant, name table.Name, old, next *table.Table) (disagreement error) {
	rules := e.meters.rules()
	if rules.Snapshot == nil {
		return nil
	}
	rows := next.All()
	if old != nil {
		rows = next.ChangedSince(old)
	}
	for _, l := range rules.Snapshot.TableReaders(name) {
		f := dayFollower{records: e.records, rules: rules, limit: l, days: l.DaysFromRow(), old: old, moves: map[limit.Key]dayMove{}}
		if len(f.days) == 0 {
			continue
		}
		f.billsApart = f.days[0] != nil && old != nil && l.MayForgetUsage()
		for key, row := range rows {
			f.findMove(now, key, row)
		}
		if err := f.dropDisputed(next); err != nil {
			disagreement = err
		}
		f.move(now)
	}
	return disagreement
}

// dayFollower finds the clients of one limit whose quota periods start on another day in a new version of a lookup table, and
// records those days.
type dayFollower struct {
	records    *record.Node
	rules      *ruleset.Rules
	limit      *policy.CompiledLimit
	days       map[uint16]*policy.From // by variant
	old        *table.Table            // may be nil
	billsApart bool                    // a client may have a bill without any usage that counts

	in    expression.Input
	moves map[limit.Key]dayMove
}

// dayMove is the new start day of a client.
type dayMove struct {
	variant   uint16
	day       uint8
	billsFrom uint8 // the old day, if only the client's bills move
}

// enter makes a row of the table the input of the limit's expressions, and returns the key of its client's counter. It
// returns false if the row does not identify a client.
func (f *dayFollower) enter(key string, row table.Row) (counter limit.Key, ok bool) {
	f.in.SetRow(f.limit.Table.Table, row)
	client, ok := f.limit.ClientOfRow(key, &f.in)
	if !ok {
		return counter, false
	}
	return match.ForClient(f.limit, f.rules.Seed, client).Key, true
}

// day returns the start day for the current table row, which enter selects. Pass variant 0 for the limit's own rate, or the
// number of an override.
func (f *dayFollower) day(variant uint16) uint8 {
	day, _ := f.days[variant].Day(&f.in) // requests get the same day, and report the error
	return uint8(day)
}

func (f *dayFollower) findMove(now limit.Instant, key string, row table.Row) {
	counter, ok := f.enter(key, row)
	if !ok || !f.records.Keeps(counter) {
		return
	}
	switch inUse := f.records.RuleInUse(now, counter); {
	case inUse != nil && f.days[inUse.Variant] != nil:
		if day := f.day(inUse.Variant); int(day) != inUse.Params.StartDay() {
			f.moves[counter] = dayMove{variant: inUse.Variant, day: day}
		}
	case inUse == nil && f.billsApart:
		day := f.day(0)
		if oldRow, existed := f.old.Find(key); existed {
			f.in.SetRow(f.limit.Table.Table, oldRow)
			if oldDay := f.day(0); oldDay != day {
				f.moves[counter] = dayMove{day: day, billsFrom: oldDay}
			}
		}
	}
}

// dropDisputed cancels the planned change of a client's start day if the client's rows in the lookup table disagree on that day.
// The error describes one such client. It reads the whole table, which is acceptable because start days rarely change.
func (f *dayFollower) dropDisputed(rows *table.Table) (disagreement error) {
	if len(f.moves) == 0 || f.limit.HasRowKey() {
		return nil
	}
	for key, row := range rows.All() {
		counter, _ := f.enter(key, row)
		if m, moves := f.moves[counter]; moves && f.day(m.variant) != m.day {
			delete(f.moves, counter)
			disagreement = f.describe(key, m.day, f.day(m.variant))
		}
	}
	return disagreement
}

// describe returns the error for a client whose rows have conflicting start days. The error names the client only if the limit
// has keyVisibility: Plain.
func (f *dayFollower) describe(key string, day, other uint8) error {
	who := "a client"
	q := f.limit.Quota
	if f.limit.PlainKey {
		client, _ := f.limit.ClientOfRow(key, &f.in)
		who = fmt.Sprintf("the client %.80q", client)
	}
	return fmt.Errorf("%s of the limit %s/%s has rows with the start days %d and %d", who, q.Policy, q.Limit, min(day, other), max(day, other))
}

func (f *dayFollower) move(now limit.Instant) {
	for counter, m := range f.moves {
		if m.billsFrom == 0 {
			f.records.MoveStartDay(now, counter, int(m.day), f.old != nil)
		} else if next := f.rules.BillRuleOf(f.limit.ID, m.day); next != nil {
			f.records.MoveBills(now, counter, f.rules.BillRuleOf(f.limit.ID, m.billsFrom), next)
		}
	}
}
