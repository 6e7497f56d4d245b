package record

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// endsAt returns when a record can be deleted: its counter is full, and no older copy of its rows could
// change that.
func (rs rows) endsAt(now limit.Instant, own *OwnRules) limit.Instant {
	r := rs.read(now, limit.Never, own)
	end := limit.Instant(0)
	if r.rule != nil {
		end = r.rule.Params.IdleAt(r.state)
	}
	for i := range rs {
		if row := &rs[i]; row.rule.OnlyBills() {
			end = max(end, rs.neededUntil(row, false))
		} else if row.kind == reset || row.kind == receipt || row.refunded > 0 || row.kind == cell && row.details != nil {
			end = max(end, row.rule.refilledAt(row.at))
		}
	}
	if r.open > 0 {
		end = max(end, r.validUntil)
	}
	return end
}

// horizon returns the time before which a checkpoint may replace all rows. It is 0 if no row is that old.
// Complete means that this node has all rows, apart from the last few seconds.
func (rs rows) horizon(now limit.Instant, complete bool) (before limit.Instant) {
	cells := rs[rs.firstCell():].withoutBills()
	if len(cells) > maxRows {
		return cells[len(cells)/2].since + 1
	}
	early, stays := complete && len(cells) > crowdedRows, now
	first := 0 // of the slice, which stays whole: one cell may refund the tokens of another
	for i := range cells {
		if cells[i].end != cells[first].end {
			first = i
		}
		if now < cells.neededUntil(&cells[i], early) {
			stays = min(stays, cells[first].since)
		}
	}
	for i := range cells {
		if c := &cells[i]; c.since < stays {
			before = max(before, c.since+1)
		}
	}
	return before
}

// neededUntil returns until when a row may still change.
func (rs rows) neededUntil(r *row, early bool) limit.Instant {
	kept := r.rule.keptFor()
	until := r.end.Add(kept)
	if early {
		until = r.end.Add(max(minKept, min(r.rule.sliceLength(), crowdedKept)))
	}
	for _, h := range r.openHolds() {
		if deadline, open := rs.deadline(r, &h); open {
			until = max(until, deadline, min(deadline.Add(kept), r.end.Add(maxKept)))
		}
	}
	return until
}

// compact replaces the rows that began before an instant by a checkpoint, and returns it.
func (rs *rows) compact(now, before limit.Instant, own *OwnRules) *row {
	for i := range rs.firstCell() {
		if c := &(*rs)[i]; c.kind == checkpoint && c.since > before && !rs.hasCells(before, c.since) {
			before = c.since // such as the checkpoints of several nodes after an upgrade
		}
	}
	r := rs.read(now, before, own)
	c := row{kind: checkpoint, rule: r.rule, since: before, at: r.at, time: before, details: &details{state: r.state}}
	*rs = slices.DeleteFunc(*rs, func(old row) bool {
		replaced := old.kind != reset && old.since < before && !old.rule.OnlyBills() || old.kind == checkpoint && old.since == before
		if replaced {
			c.time = min(c.time, old.origin())
		}
		return replaced
	})
	i, _ := rs.find(&c)
	*rs = slices.Clone(slices.Insert(*rs, i, c)) // releases the memory of the old rows
	return &(*rs)[i]
}

// hasCells reports whether a cell or receipt began in an interval.
func (rs rows) hasCells(from, before limit.Instant) bool {
	return slices.ContainsFunc(rs[rs.firstCell():], func(r row) bool { return r.since >= from && r.since < before && !onlyBills(r) })
}
