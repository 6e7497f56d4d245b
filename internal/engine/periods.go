package engine

import (
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file moves clients to their new quota periods as soon as a lookup table or a policy changes, without waiting for their
// next request. So an idle client gets the same quota as one that keeps sending requests.

// FollowTable applies the plans and start days in a new version of a lookup table to the clients' records. Call it just before
// next replaces old.
//
// If old is nil, it compares the records with all rows, which may have changed while no enforcer was running.
//
// If several rows belong to one client and disagree on its periods, that client keeps its current periods. The error describes a
// client whose rows have different start days. The other clients are moved even if there is an error.
func (e Driver) FollowTable(now limit.Instant, name table.Name, old, next *table.Table) (disagreement error) {
	rules := e.meters.rules()
	if rules.Snapshot == nil {
		return nil
	}
	for _, l := range rules.Snapshot.TableReaders(name) {
		if len(l.DaysFromRow()) == 0 && !rules.Snapshot.HasSeveralPeriods(l) {
			continue
		}
		if err := e.followRows(now, rules, l, old, next); err != nil {
			disagreement = err
		}
	}
	return disagreement
}

// followEdits records the new periods of the limits and overrides whose rate an edit has changed.
// Other pools may have other versions of a Global limit, so only requests change its periods.
func (e *core) followEdits(now limit.Instant, old, next *ruleset.Rules) {
	edited := map[uint64]bool{}
	successor := func(id uint64, variant uint16) *record.Rule {
		return next.RuleOf(id, next.Follow(old.Numbering, id, variant))
	}
	for _, before := range old.RecordRules {
		if before == nil {
			continue
		}
		if rule := successor(before.Limit, before.Variant); rule != nil && !before.SamePeriods(rule) {
			edited[rule.Limit] = true
		}
	}
	for i := range next.Snapshot.Meters {
		if m := &next.Snapshot.Meters[i]; m.Global {
			delete(edited, m.Limit)
		}
	}
	if len(edited) == 0 {
		return
	}
	e.records.CloseCells(now) // the edit may be a revert, see ReturnTo
	for _, name := range next.Snapshot.Document.TableNames() {
		for _, l := range next.Snapshot.TableReaders(name) {
			if rows := next.Snapshot.Tables.Of(name).Load(); rows != nil && edited[l.ID] {
				_ = e.followRows(now, next, l, nil, rows) // FollowTable reports rows that disagree
			}
		}
	}
	inForce := map[uint64][]*record.Rule{}
	for _, rule := range next.RecordRules {
		if rule != nil && edited[rule.Limit] && !slices.ContainsFunc(inForce[rule.Limit], rule.SamePeriods) {
			inForce[rule.Limit] = append(inForce[rule.Limit], rule)
		}
	}
	for s := range e.records.AllOf(now, func(id uint64) bool { return edited[id] }) {
		rule := successor(s.Rule.Limit, old.VariantOf(s.Rule))
		// A record does not say which override its client has now. If any rule in force still has the old periods, the client
		// may be under that rule, so leave its record alone.
		mayStay := slices.ContainsFunc(inForce[s.Rule.Limit], func(r *record.Rule) bool { return r.Like(s.Rule).SamePeriods(s.Rule) })
		if s.Kept && rule != nil && !rule.PerClient && !mayStay {
			e.records.ChangeRule(now, s.Key, rule, false)
		}
	}
}

// followRows is FollowTable for one limit.
func (e *core) followRows(now limit.Instant, rules *ruleset.Rules, l *policy.CompiledLimit, old, next *table.Table) error {
	f := rowFollower{now: now, records: e.records, rules: rules, limit: l, days: l.DaysFromRow(), old: old, moves: map[limit.Key]move{}}
	f.billsApart = f.days[0] != nil && old != nil && l.MayForgetUsage()
	rows := next.All()
	if old != nil {
		rows = next.ChangedSince(old)
	}
	for key, row := range rows {
		f.findMove(key, row)
	}
	disagreement := f.dropDisputed(next)
	f.move()
	return disagreement
}

// rowFollower finds the clients of one limit whose periods change with a new version of a lookup table, and writes the new
// periods to their records.
type rowFollower struct {
	now        limit.Instant
	records    *record.Node
	rules      *ruleset.Rules
	limit      *policy.CompiledLimit
	days       map[uint16]*policy.From // by variant
	old        *table.Table            // may be nil
	billsApart bool                    // a client may have a bill without any usage that counts

	// The current row, and the key of its client, see enter.
	in     expression.Input
	client []string

	moves map[limit.Key]move
}

// move is a change of a client's periods.
type move struct {
	last, next *record.Rule // of its level; nil if only its bills move
	returns    bool         // this node still has a cell from an earlier time under next

	// The old and the new start day for usage that is billed, but does not count against the limit. They are equal if the day
	// does not change.
	billsFrom, billsTo int
}

// enter makes a row of the table the input of the limit's expressions, and returns the key of its client's counter. It
// returns false if the row does not identify a client.
func (f *rowFollower) enter(key string, row table.Row) (counter limit.Key, ok bool) {
	f.in.SetRow(f.limit.Table.Table, row)
	if f.client, ok = f.limit.ClientOfRow(key, &f.in); !ok {
		return counter, false
	}
	return match.ForClient(f.limit, f.rules.Seed, f.client).Key, true
}

// day returns the start day for the current row. Pass variant 0 for the limit's own rate, or the number of an override.
func (f *rowFollower) day(variant uint16) int {
	day, _ := f.days[variant].Day(&f.in) // requests get the same day, and report the error
	return day
}

// rule returns the rule for the current row. Values that the row lacks come from last, the client's last rule.
func (f *rowFollower) rule(last *record.Rule) *record.Rule {
	if rule := f.wholeRule(); rule != nil {
		return rule
	}
	variant := f.rules.VariantOf(last)
	if f.days[variant] == nil {
		return last
	}
	return last.With(last.Params.Requests(), f.day(variant))
}

// wholeRule returns the rule that applies to every request that uses the current row. It returns nil if those requests have no
// rule, or if the rule may differ from one request to the next.
func (f *rowFollower) wholeRule() *record.Rule {
	variant, ok := f.limit.VariantOfRow(f.client, &f.in)
	from := f.limit.FromOf(variant)
	switch {
	case !ok:
		return nil
	case from == nil:
		return f.rules.RuleOf(f.limit.ID, variant)
	case from.ReadsRequest():
		return nil
	}
	terms, _ := from.For(f.now, &f.in, nil) // requests report the failures
	return terms.Rule
}

func (f *rowFollower) findMove(key string, row table.Row) {
	counter, ok := f.enter(key, row)
	if !ok {
		return
	}
	keeps := f.records.Keeps(counter)
	var m move
	if last := f.records.LatestRule(f.now, counter); last != nil {
		next := f.rule(last)
		returns := f.old != nil && f.records.HasEarlierCell(f.now, counter, next) && f.hadOtherPeriods(key, row, next)
		if returns || (keeps && f.records.MissesRule(f.now, counter, next, f.old != nil)) {
			m = move{last: last, next: next, returns: returns}
		}
	}
	if keeps && f.billsApart {
		m.billsFrom, m.billsTo = f.billDays(key, counter)
	}
	if m.next != nil || m.billsFrom != m.billsTo {
		f.moves[counter] = m
	}
}

// hadOtherPeriods reports whether the old version of the current row gave other periods than those of a rule.
func (f *rowFollower) hadOtherPeriods(key string, row table.Row, rule *record.Rule) bool {
	oldRow, existed := f.old.Find(key)
	if !existed {
		return false
	}
	f.in.SetRow(f.limit.Table.Table, oldRow)
	defer f.in.SetRow(f.limit.Table.Table, row)
	return !f.rule(rule).SamePeriods(rule)
}

// billDays returns the old and the new start day of a client's billing periods. Both are 0 if the row is new, or if the client
// has usage under a long rule, because its bills then move together with that usage. Otherwise billDays makes the old version of
// the row the current row.
func (f *rowFollower) billDays(key string, counter limit.Key) (from, to int) {
	oldRow, existed := f.old.Find(key)
	if inUse := f.records.RuleInUse(f.now, counter); !existed || (inUse != nil && inUse.IsLong()) {
		return 0, 0
	}
	to = f.day(0)
	f.in.SetRow(f.limit.Table.Table, oldRow)
	return f.day(0), to
}

// dropDisputed cancels the move of a client whose rows in the lookup table disagree on its periods. The error describes one
// whose rows have different start days. It reads the whole table, which is acceptable because periods rarely change.
func (f *rowFollower) dropDisputed(rows *table.Table) (disagreement error) {
	if len(f.moves) == 0 || f.limit.HasRowKey() {
		return nil
	}
	for key, row := range rows.All() {
		counter, _ := f.enter(key, row)
		m := f.moves[counter]
		if m.billsFrom != m.billsTo && f.day(0) != m.billsTo {
			delete(f.moves, counter)
			disagreement = f.describe(m.billsTo, f.day(0))
		}
		if m.next == nil {
			continue
		}
		if other := f.rule(m.last); !other.SamePeriods(m.next) {
			delete(f.moves, counter)
			if other.Variant == m.next.Variant {
				disagreement = f.describe(m.next.Params.StartDay(), other.Params.StartDay())
			}
		}
	}
	return disagreement
}

// describe returns the error for a client whose rows have conflicting start days. The error names the client only if the limit
// has keyVisibility: Plain.
func (f *rowFollower) describe(day, other int) error {
	who := "a client"
	q := f.limit.Quota
	if f.limit.PlainKey {
		who = fmt.Sprintf("the client %.80q", f.client)
	}
	return fmt.Errorf("%s of the limit %s/%s has rows with the start days %d and %d", who, q.Policy, q.Limit, min(day, other), max(day, other))
}

func (f *rowFollower) move() {
	for counter, m := range f.moves {
		if next := f.rules.BillRuleOf(f.limit.ID, uint8(m.billsTo)); next != nil && m.billsFrom != m.billsTo {
			f.records.MoveBills(f.now, counter, f.rules.BillRuleOf(f.limit.ID, uint8(m.billsFrom)), next)
		}
		if m.next != nil && f.records.Keeps(counter) {
			f.records.ChangeRule(f.now, counter, m.next, f.old != nil)
		}
		if m.returns {
			f.records.ReturnTo(f.now, counter, m.next)
		}
	}
}
