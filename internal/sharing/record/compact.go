package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// endsAt returns when a record can be deleted: its counter has all its tokens back, and no older copy of its entries could
// change that.
func (rs entries) endsAt(now limit.Instant, own *OwnRules) limit.Instant {
	r := rs.read(now, limit.Never, own)
	end := limit.Instant(0)
	if r.rule != nil {
		end = max(r.rule.Params.IdleAt(r.state), r.suspendedUntil())
	}
	for i := range rs {
		if entry := &rs[i]; entry.rule.OnlyBills() {
			end = max(end, rs.neededUntil(entry, false))
		} else if entry.mayLowerUsage() {
			end = max(end, entry.rule.refilledAt(entry.at))
		}
	}
	if r.open > 0 {
		end = max(end, r.validUntil)
	}
	return max(end, r.skipsUntil)
}

// mayLowerUsage reports whether an older copy of the record could count more tokens for lack of this entry.
func (r *entry) mayLowerUsage() bool {
	hadHolds := r.kind == cell && r.details != nil
	return r.kind == reset || r.kind == receipt || r.refunded > 0 || hadHolds
}

// horizon returns the cutoff for a checkpoint: entries that began earlier may be replaced. It returns 0 if none is old enough.
// Set complete if this node has all but the last few seconds of entries; a record with many entries is then compacted sooner.
// If a record exceeds the maximum size, the cutoff covers the older half regardless of age.
func (rs entries) horizon(now limit.Instant, complete bool) (before limit.Instant) {
	cells := rs[rs.firstCell():].withoutBills()
	if len(cells) > maxEntries {
		return cells[len(cells)/2].since + 1
	}
	early := complete && len(cells) > crowdedEntries
	stays := now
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

// neededUntil returns the earliest time at which a checkpoint may replace r. Until then, late usage or a settlement may change
// r. Set early to shorten the wait for late usage when a record has too many entries.
func (rs entries) neededUntil(r *entry, early bool) limit.Instant {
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

// mayCompact reports whether a checkpoint with a cutoff would keep all that may count later.
func (rs entries) mayCompact(now, before limit.Instant, own *OwnRules) bool {
	return !rs.awaitsRevert(now, before, own) && !rs.awaitsFuture(now, before, own)
}

// compact shrinks a record by folding the entries that began before the given cutoff into one checkpoint. It returns that
// checkpoint.
func (rs *entries) compact(now, before limit.Instant, own *OwnRules) *entry {
	before = rs.extendCutoff(before)
	r := rs.read(now, before, own)
	c := entry{kind: checkpoint, rule: r.rule, since: before, at: r.at, time: before, details: &details{state: r.state}}
	*rs = slices.DeleteFunc(*rs, func(old entry) bool {
		isEarlierUsage := old.kind != reset && old.since < before && !old.rule.OnlyBills()
		isSameCheckpoint := old.kind == checkpoint && old.since == before
		replaced := isEarlierUsage || isSameCheckpoint
		if replaced {
			c.time = min(c.time, old.origin())
		}
		return replaced
	})
	i, _ := rs.find(&c)
	*rs = slices.Clone(slices.Insert(*rs, i, c)) // releases the memory of the old entries
	return &(*rs)[i]
}

// extendCutoff moves a cutoff past the checkpoints that follow it without any cell in between, such as those of several nodes
// after an upgrade.
func (rs entries) extendCutoff(before limit.Instant) limit.Instant {
	for i := range rs.firstCell() {
		if c := &rs[i]; c.kind == checkpoint && c.since > before && !rs.hasCells(before, c.since) {
			before = c.since
		}
	}
	return before
}

// hasCells reports whether a cell or receipt began in an interval.
func (rs entries) hasCells(from, before limit.Instant) bool {
	return slices.ContainsFunc(rs[rs.firstCell():], func(r entry) bool { return r.since >= from && r.since < before && !onlyBills(r) })
}
