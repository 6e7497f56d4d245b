package policy

import (
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

// WarningsWith returns the warnings that depend on the rows of the limit's table: overrides for a key that no row yields.
// Each begins with the name of the policy. It may read all rows.
func (l *CompiledLimit) WarningsWith(rows *table.Table) (all []string) {
	if !l.keyFromRow() || rows.Len() == 0 {
		return nil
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
	var in expression.Input
	remove := func(row table.Row) {
		in = expression.Input{}
		in.SetRow(l.Table.Table, row)
		var key keyParts
		for i, e := range l.Key {
			key[i], _ = e.Eval(&in) // a request would get "" too
		}
		delete(keys, key)
	}
	remove(table.Row{})
	for _, row := range rows.All() {
		if len(keys) == 0 {
			return
		}
		remove(row)
	}
}

func (l *CompiledLimit) keySources() (all []string) {
	for _, e := range l.Key {
		all = append(all, e.Source())
	}
	return all
}
