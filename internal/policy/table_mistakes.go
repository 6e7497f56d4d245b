package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

// WarningsWith returns the warnings that depend on the rows of the limit's table: overrides for a key that no row yields,
// and rows of one client with different credits. Each begins with the name of the policy. It may read all rows.
func (l *CompiledLimit) WarningsWith(rows *table.Table) (all []string) {
	if !l.keyFromRow() || rows.Len() == 0 {
		return nil
	}
	if client, found := l.clientWithSeveralPacks(rows); found {
		all = append(all, fmt.Sprintf("%s/%s: %s of limit %s has rows with different credits, so it can spend those of each: give all its rows the same %s",
			l.Quota.Namespace, l.Quota.Policy, client, l.Quota.Limit, strings.Join(l.Credits.columns(), ", ")))
	}
	unseen := map[keyParts]bool{}
	for _, o := range l.overrides.list() {
		if key, ok := o.onlyClient(); ok {
			unseen[key] = true
		}
	}
	l.removeClientsOf(rows, unseen)
	for i, o := range l.overrides.list() {
		if key, ok := o.onlyClient(); ok && unseen[key] {
			all = append(all, fmt.Sprintf("%s/%s: overrides[%d] of limit %s matches no row: write the customer's value of %.80q as its key, or remove it",
				l.Quota.Namespace, l.Quota.Policy, i, l.Quota.Limit, l.keySources()))
		}
	}
	return all
}

type keyParts [MaxKey]string

// clientWithSeveralPacks describes a client whose rows differ in a column of its credits. It names the client only with
// keyVisibility: Plain. Its memory grows with the number of clients that have such values.
func (l *CompiledLimit) clientWithSeveralPacks(rows *table.Table) (client string, found bool) {
	if l.Credits == nil || l.HasRowKey() {
		return "", false
	}
	columns := l.Credits.columns()
	valuesOf := func(row table.Row) (joined string) {
		for _, column := range columns {
			joined += row.Get(column) + "\x00"
		}
		return joined
	}
	noValues := valuesOf(table.Row{})
	withCredits := map[keyParts]string{} // the values in one of the client's rows
	for _, row := range rows.All() {
		if values := valuesOf(row); values != noValues {
			withCredits[l.clientOf(row)] = values
		}
	}
	for _, row := range rows.All() {
		key := l.clientOf(row)
		values, hasCredits := withCredits[key]
		if !hasCredits || values == valuesOf(row) {
			continue
		}
		if l.PlainKey {
			return fmt.Sprintf("the client %.80q", key[:len(l.Key)]), true
		}
		return "a client", true
	}
	return "", false
}

// clientOf returns the key of the requests that have a row.
func (l *CompiledLimit) clientOf(row table.Row) (key keyParts) {
	var in expression.Input
	in.SetRow(l.Table.Table, row)
	for i, e := range l.Key {
		key[i], _ = e.Eval(&in) // a request would get "" too
	}
	return key
}

// onlyClient returns the key of an override that is in force and names one client in plain text.
func (o *override) onlyClient() (key keyParts, ok bool) {
	for i, p := range o.parts {
		key[i] = p.text
	}
	matchesMore := func(p pattern) bool { return p.prefix || p.network != nil || p.isHash() }
	return key, len(o.parts) > 0 && !o.ended && !slices.ContainsFunc(o.parts, matchesMore)
}

// removeClientsOf removes the key of each row from a set, and the key of the requests that have no row.
func (l *CompiledLimit) removeClientsOf(rows *table.Table, keys map[keyParts]bool) {
	delete(keys, l.clientOf(table.Row{}))
	for _, row := range rows.All() {
		if len(keys) == 0 {
			return
		}
		delete(keys, l.clientOf(row))
	}
}

func (l *CompiledLimit) keySources() (all []string) {
	for _, e := range l.Key {
		all = append(all, e.Source())
	}
	return all
}
