package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// After a change of periods, an entry can count for longer than its own rule says. This file keeps its row in a database
// that long, so that a restart does not change the level.

// outlastsChanges reports whether the row of an entry may stay longer than its rule says. A short rule has too many rows.
func (r *entry) outlastsChanges() bool { return r.rule.IsLong() && !r.rule.OnlyBills() }

// commonExpiry returns when the last database row of a record expires, if the record's entries have different periods. For other
// records it returns 0. The rows of such a record must expire together, because a later row may carry the usage of an earlier
// row over into its own period, or make that usage expire.
func (rs entries) commonExpiry() (last limit.Instant) {
	if rs.haveOneRate() {
		return 0
	}
	latest := rs.latestRule()
	if !slices.ContainsFunc(rs, func(c entry) bool { return c.outlastsChanges() && !c.rule.SamePeriods(latest) }) {
		return 0
	}
	for i := range rs {
		if c := &rs[i]; c.outlastsChanges() {
			last = max(last, c.expires())
		}
	}
	return last
}

// appendRows appends the rows for the wanted entries of a record.
func (r *record) appendRows(out []Row, wanted func(*entry) bool) []Row {
	common := r.entries.commonExpiry()
	for i := range r.entries {
		if c := &r.entries[i]; wanted(c) {
			row := c.export(r.key)
			if c.outlastsChanges() {
				row.Expires = max(row.Expires, common)
			}
			out = append(out, row)
		}
	}
	return out
}

// storeAgain lists those entries of a record for the database whose rows would expire too soon under its new periods.
func (n *Node) storeAgain(now limit.Instant, sh *shard, r *record) {
	if n.stored.Load() == nil {
		return
	}
	common := r.entries.commonExpiry()
	for i := range r.entries {
		if c := &r.entries[i]; c.outlastsChanges() && c.expires() < common {
			n.changed(now, sh, r, c, 0)
		}
	}
}
