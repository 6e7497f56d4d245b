package enforcer

import (
	"context"
	"reflect"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/table"
	"github.com/sluice-dev/sluice/internal/table/tablefile"
)

// This file looks for values that limits may misread. It checks the rows in force, so it covers files, the database and peers.

const (
	// valuesInterval is the shortest time between two checks.
	valuesInterval = time.Second

	// valuesPause is the pause after a check, in multiples of its duration. It bounds the CPU time for a large table that keeps changing.
	valuesPause = 50

	// maxSuspectValues is the number of warnings that a table keeps.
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
		all := tablefile.CheckRows(name, rows.All(), reads)
		next.warnings = strings.Join(all[:min(len(all), maxSuspectValues)], "; ")
	}
	return next
}

// checkValues checks the wanted tables whenever they have changed, until ctx ends.
func (t *tables) checkValues(ctx context.Context) {
	for {
		began := time.Now()
		last := *t.checked.Load()
		next := map[table.Name]checkedRows{}
		for name, reads := range *t.wanted.Load() {
			c := last[name].followedBy(name, t.set.Of(name).Load(), reads)
			if c.warnings != "" && c.warnings != last[name].warnings && !t.files.Has(name) { // those of a file are logged with their lines
				t.e.opts.Log.Warn("a table may not be as intended", "table", name.String(), "warnings", c.warnings)
			}
			next[name] = c
		}
		t.checked.Store(&next)
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(valuesInterval, valuesPause*time.Since(began))):
		}
	}
}
