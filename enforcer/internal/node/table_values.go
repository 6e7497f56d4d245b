package node

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/tablefile"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

// This file looks for values that limits may misread, and for overrides that match no row.
// It checks the rows in force, so it covers files, the database and peers.

const (
	// valuesInterval is the shortest time between two checks.
	valuesInterval = time.Second

	// valuesPause is the pause after a check, in multiples of its duration. It bounds the CPU time for a large table that keeps changing.
	valuesPause = 50

	// maxSuspectValues is the number of warnings that each check keeps.
	maxSuspectValues = 3
)

// checkedRows is the result of checking one version of a table.
type checkedRows struct {
	rows     *table.Table
	reads    table.Reads
	warnings string
}

// followedBy checks the next version. It reads only the changed rows if that shows all of them to be fine.
func (last checkedRows) followedBy(name table.Name, rows *table.Table, reads table.Reads) checkedRows {
	next := checkedRows{rows: rows, reads: reads}
	isComparable := last.rows != nil && reflect.DeepEqual(last.reads, reads)
	switch {
	case rows == nil:
	case isComparable && rows == last.rows:
		return last
	case isComparable && last.warnings == "" && tablefile.CheckRows(name, rows.ChangedSince(last.rows), reads) == nil:
	default:
		next.warnings = firstWarnings(tablefile.CheckRows(name, rows.All(), reads)...)
	}
	return next
}

// checkedOverrides is the result of comparing one version of a table with one version of the policies.
type checkedOverrides struct {
	rows     *table.Table
	policies *policy.Snapshot
	warnings string
}

func (last checkedOverrides) followedBy(name table.Name, rows *table.Table, policies *policy.Snapshot) checkedOverrides {
	if rows == nil || policies == nil {
		return checkedOverrides{}
	}
	if rows == last.rows && policies == last.policies {
		return last
	}
	var all []string
	for _, l := range policies.TableReaders(name) {
		all = append(all, l.WarningsWith(rows)...)
	}
	return checkedOverrides{rows: rows, policies: policies, warnings: firstWarnings(all...)}
}

func firstWarnings(all ...string) string {
	all = slices.DeleteFunc(all, func(text string) bool { return text == "" })
	return strings.Join(all[:min(len(all), maxSuspectValues)], "; ")
}

// checkedTable has the results of both checks.
type checkedTable struct {
	values    checkedRows
	overrides checkedOverrides
}

func (c checkedTable) warnings() string {
	return firstWarnings(c.values.warnings, c.overrides.warnings)
}

// check repeats the checks of a table, and logs new warnings.
func (t *tables) check(name table.Name, reads table.Reads, last checkedTable) checkedTable {
	rows := t.set.Of(name).Load()
	next := checkedTable{
		values:    last.values.followedBy(name, rows, reads),
		overrides: last.overrides.followedBy(name, rows, t.e.engine.Snapshot()),
	}
	warn := func(message, warnings string) {
		if warnings != "" {
			t.e.opts.Log.Warn(message, "table", name.String(), "warnings", warnings)
		}
	}
	if next.values.warnings != last.values.warnings && !t.files.Has(name) { // the loader of a file logs them, with line numbers
		warn("a table may not be as intended", next.values.warnings)
	}
	isEdited := next.overrides.policies != last.overrides.policies // silence would look as if the edit had helped
	if isEdited || next.overrides.warnings != last.overrides.warnings {
		warn("a limit does not fit the rows of its table", next.overrides.warnings)
	}
	return next
}

// checkValues checks the wanted tables whenever they or the policies have changed, until ctx ends.
func (t *tables) checkValues(ctx context.Context) {
	for {
		began := time.Now()
		last := *t.checked.Load()
		next := map[table.Name]checkedTable{}
		for name, reads := range *t.wanted.Load() {
			next[name] = t.check(name, reads, last[name])
		}
		t.checked.Store(&next)
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(valuesInterval, valuesPause*time.Since(began))):
		}
	}
}
