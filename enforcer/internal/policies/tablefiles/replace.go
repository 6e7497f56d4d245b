package tablefiles

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/format/tablefile"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/process/textfile"
)

// forceSuffix ends the name of the file that approves a suspicious version of a table. That file has the checksum of the
// version, so it approves no later one if it is left behind.
const forceSuffix = ".force"

// checkReplacement returns an error if a new version of a file looks like a failed export. The database has the same rules
// for kubectl sluice table load.
func checkReplacement(path string, old, next *version, reads table.Reads) error {
	problem := suspect(old, next, reads)
	if problem == "" {
		return nil
	}
	approval, _ := textfile.ReadFile(path + forceSuffix) // there is usually none
	if bytes.Contains(bytes.ToLower(approval), hex.AppendEncode(nil, next.sum)) {
		return nil
	}
	return fmt.Errorf("%s %s; if that is meant, run sha256sum %[1]s > %[1]s%[3]s", path, problem, forceSuffix)
}

// suspect says what is wrong with a new version, or returns "".
func suspect(old, next *version, reads table.Reads) string {
	gone := 0
	for key := range old.rows.All() {
		if _, found := next.rows.Find(key); !found {
			gone++
		}
	}
	dropped := droppedColumns(old, next, reads)
	switch {
	case 2*gone > old.rows.Len():
		return fmt.Sprintf("lacks %d of the %d rows in force: check that the export is complete", gone, old.rows.Len())
	case len(dropped) > 0:
		return fmt.Sprintf("lacks the columns %q that limits read, and has only %.40q: export them under these names", dropped, next.summary.Columns())
	case next.summary.EndsWithinLine && !old.summary.EndsWithinLine:
		return "ends within a row, unlike the last version: check that the export is complete, and end its last line"
	}
	for _, column := range reads.Columns {
		_, had := old.summary.Values(column)
		if _, has := next.summary.Values(column); 2*had > old.rows.Len() && 2*has < had {
			return fmt.Sprintf("has only %d values other than 0 in the column %q that limits read, instead of %d: check the query of the export", has, column, had)
		}
	}
	for _, column := range reads.Credits {
		if had, lost := lostValues(old, next, column); 2*lost > had {
			return fmt.Sprintf("empties the column %q in %d of the %d rows that had a value, which can refill credits or take them away: check the query of the export", column, lost, had)
		}
	}
	return ""
}

// lostValues counts the rows of both versions that had a value in a column, and those of them that no longer have one.
func lostValues(old, next *version, column string) (had, lost int) {
	for key, before := range old.rows.All() {
		after, stays := next.rows.Find(key)
		if value := before.Get(column); !stays || tablefile.IsMissing(value) || value == "0" {
			continue
		}
		had++
		if tablefile.IsMissing(after.Get(column)) {
			lost++
		}
	}
	return had, lost
}

// droppedColumns returns the columns in use that a new version seems to lack by mistake. JSON may omit empty fields, so a rare
// column disappears with its last value. That is suspicious only if an unknown column appears, which may be its new name.
func droppedColumns(old, next *version, reads table.Reads) (dropped []string) {
	inUse := reads.SpelledAs(next.summary.Columns()).Columns
	mayBeRenamed := slices.ContainsFunc(old.summary.Lacks(next.summary.Columns()), func(column string) bool {
		_, has := next.summary.Values(column)
		return has > 0 && !slices.Contains(inUse, column)
	})
	for _, column := range next.summary.Lacks(reads.Columns) {
		if had, _ := old.summary.Values(column); had > 0 && (mayBeRenamed || old.summary.MostRowsHave(column)) {
			dropped = append(dropped, column)
		}
	}
	return dropped
}
