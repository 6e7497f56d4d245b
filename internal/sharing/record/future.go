package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Storage may have entries that are dated in the future. Either the clock was ahead when they were written, or it is behind now,
// and a node cannot tell which. So it keeps them, but leaves them out of the level: they would begin a later window, or be a debt.
//
// If the clock was behind and is corrected, it jumps past them, and they count again. If it runs on until they are nearly due,
// it was right, and the sweep voids them. Usage that would count now in any case always does, such as that of the present window
// or of credits.

const (
	// clockTolerance is by how much the clocks of a pool may differ.
	clockTolerance = 30 * limit.Second

	// A bucket or a sliding window counts an entry that is ahead by up to 1/aheadPart of its period. Larger: a small error of the
	// clock returns all tokens of the last slice. Smaller: the limit is too strict or too lenient by that part for a while.
	aheadPart = 16

	// voidTime is how long before it is due an entry from the future is voided. It must be several times sweepTime. Larger: a
	// clock that is behind by that much loses usage.
	voidTime = limit.Minute
)

// countsFrom returns the time from which usage counts that is dated at an instant.
func (r *Rule) countsFrom(at limit.Instant) limit.Instant {
	if p := &r.Params; p.IsFixed() {
		return min(p.WindowStart(at), at.Add(-clockTolerance))
	}
	return at.Add(-max(clockTolerance, r.Params.Period()/aheadPart))
}

// isFuture reports whether usage that is dated at an instant does not count yet.
func (r *Rule) isFuture(now, at limit.Instant) bool {
	return at.Sub(now) > clockTolerance && !r.OnlyBills() && now < r.countsFrom(at)
}

func (r *entry) isFuture(now limit.Instant) bool {
	return r.rule.isFuture(now, r.at) && r.kind != reset
}

// IsFuture reports whether the Level is dated so far in the future that it does not count.
func (l *Level) IsFuture(now limit.Instant) bool { return l.Rule != nil && l.Rule.isFuture(now, l.At) }

// HasFutureUsage reports whether any storage has given the node entries from the future.
func (n *Node) HasFutureUsage() bool { return n.hasFutureUsage.Load() }

func (n *Node) noteFutureUsage(now limit.Instant, in entries) {
	if in.haveFutureUsage(now) {
		n.hasFutureUsage.Store(true)
	}
}

func (rs entries) haveFutureUsage(now limit.Instant) bool {
	return slices.ContainsFunc(rs, func(c entry) bool { return c.isFuture(now) })
}

// isFutureReset reports whether r is a reset that a wrong clock has dated. It has happened before all that this process has seen.
func (r *entry) isFutureReset(now limit.Instant) bool {
	return r.kind == reset && r.at.Sub(now) > clockTolerance
}

// wronglyVoided returns the cells of this process that an entry would void only because it is a reset from the future.
func (rs entries) wronglyVoided(now limit.Instant, in *entry) (cells entries) {
	if !in.isFutureReset(now) {
		return nil
	}
	for i := range rs {
		if c := &rs[i]; c.own && c.kind == cell && c.since < in.since && c.end > now && !c.rule.OnlyBills() {
			cells = append(cells, entry{rule: c.rule, charged: max(0, rs.weigh(c))})
		}
	}
	return cells
}

// chargeAgain moves the tokens of voided cells behind their reset. The bills have them already.
func (n *Node) chargeAgain(now limit.Instant, sh *shard, r *record, voided entries) {
	for i := range voided {
		if old := &voided[i]; old.charged > 0 {
			c := n.ownCell(now, sh, r, old.rule)
			c.add(now, old.charged)
			n.changed(now, sh, r, c, old.charged)
			n.bill(now, sh, r, old.rule, -old.charged)
		}
	}
}

// skips reports whether a reading leaves an entry out, because it is from the future.
func (r *reading) skips(c *entry) bool {
	if !c.isFuture(r.now) {
		return false
	}
	if from := c.rule.countsFrom(c.at); r.skipsUntil == 0 || from < r.skipsUntil {
		r.skipsUntil = from
	}
	return true
}

// awaitsFuture reports whether a checkpoint with a cutoff has to wait, because it would drop entries from the future. Only a
// record that has become too large with later usage gives them up.
func (rs entries) awaitsFuture(now, before limit.Instant, own *OwnRules) bool {
	before = rs.extendCutoff(before)
	dropsSome := slices.ContainsFunc(rs, func(c entry) bool { return c.since <= before && c.isFuture(now) })
	return dropsSome && (len(rs) <= maxEntries || rs.read(now, before, own).rule == nil)
}

// voidFuture ends the entries from the future that are nearly due, and returns when to call it again. A cell gets a last version
// that only bills, which replaces its copies in all storage.
func (n *Node) voidFuture(now limit.Instant, sh *shard, r *record) (next limit.Instant) {
	next = limit.Never
	var voided entries
	isDue := func(c entry) bool {
		if !c.isFuture(now) || n.mayBeWriting(&c) {
			return false
		}
		at := c.rule.countsFrom(c.at).Add(-voidTime)
		if now < at {
			next = min(next, at)
		}
		return now >= at
	}
	for i := range r.entries {
		if c := &r.entries[i]; c.kind == cell && isDue(*c) {
			voided = append(voided, r.entries[i:].firstAsBill(now))
		}
	}
	if len(voided) > 0 {
		n.merge(now, sh, r, voided, self)
	}
	r.entries = slices.DeleteFunc(r.entries, isDue) // checkpoints, and receipts without their cell
	return next
}

// mayBeWriting reports whether the writer of an entry may still be running. The time of a process never steps back, so such an entry
// only seems to be from the future: this node is behind, as just after a suspension, or another pool is ahead.
func (n *Node) mayBeWriting(c *entry) bool {
	if s := n.stored.Load(); s != nil && s.Shared && s.GlobalLimits[c.rule.Limit] {
		return true
	}
	return c.writer == n.writer || slices.ContainsFunc(n.peers, func(p *peer) bool { return p.writer == c.writer })
}

// firstAsBill returns the next version of the cell with which rs begins. It bills the same tokens, including those of its receipts.
func (rs entries) firstAsBill(now limit.Instant) entry {
	c := &rs[0]
	end := 1
	for end < len(rs) && rs[end].sameCell(c) {
		end++
	}
	r := reading{now: now}
	bill := entry{kind: cell, rule: c.rule.ForBills(), end: c.end, since: c.since, writer: c.writer, at: c.at, version: c.version + 1}
	bill.charge(max(0, r.tokens(rs[:end], false)))
	return bill
}
