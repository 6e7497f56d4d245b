package record

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// When the start day of a client changes, its usage counts until the new day comes. A request only says that the day has
// changed, and not when. So the change counts from the client's last use: otherwise a quiet client would carry its usage
// into a period in which it has used nothing. If the time of the change is known, MoveStartDay records it.

// beginsOnAnotherDay reports whether two rules have the same weeks or months, apart from their start day.
func (r *Rule) beginsOnAnotherDay(o *Rule) bool {
	p, q := &r.Params, &o.Params
	return p.StartDay() != q.StartDay() && p.Calendar() == q.Calendar() && p.Zone() == q.Zone()
}

// changeTime returns the time from which a new rule applies to the level. Normally that is the given time or the counter's last
// use, whichever is later. But if the new rule moves the start day, and one of its periods has begun since the last use, the
// change is backdated to that use. This keeps old usage out of the new period.
func (l *level) changeTime(to *Rule, at limit.Instant) limit.Instant {
	if l.rule.beginsOnAnotherDay(to) && to.Params.WindowStart(at) > l.at {
		return l.at
	}
	return max(l.at, at)
}

// firstRequest returns when the rule of uses[0] took effect: normally, when that cell began. If the rule changes the windows of
// l, it returns the earliest start of any cell with the new windows. Otherwise that cell's usage could expire with the old
// window.
func (l *level) firstRequest(uses []use) limit.Instant {
	u := uses[0]
	first := min(u.since, u.at)
	if l.rule == nil || l.rule == u.rule || l.rule.sameWindows(u.rule) {
		return first
	}
	for _, later := range uses[1:] {
		if later.rule.sameWindows(u.rule) {
			first = min(first, later.since)
		}
	}
	return first
}

// noteHiddenUses corrects the time of the last use, l.at, before uses[0] changes the client's start day. Cells are ordered by
// their last request, so a cell with the old start day may come after uses[0] although it began earlier. Its start then
// counts as a use.
func (l *level) noteHiddenUses(uses []use) {
	if l.rule == nil || l.rule == uses[0].rule || !l.rule.beginsOnAnotherDay(uses[0].rule) {
		return
	}
	for _, later := range uses[1:] {
		if later.since < uses[0].since && later.rule.sameWindows(l.rule) {
			l.at = max(l.at, later.since)
		}
	}
}

// hiddenTime is how long a cell still takes usage after one with another start day has begun. A database sees only when cells
// begin, so it learns that much later that the first day is back. Smaller: more cells for a client that alternates.
const hiddenTime = limit.Minute

// hides reports whether a later cell with another start day hides c from the database, which takes the start day from the
// newest cell. New usage then needs a new cell. To limit the number of cells, it returns false while c is at most a minute
// old, unless the later cell's window has ended.
func (rs entries) hides(now limit.Instant, c *entry) bool {
	if c.rule.Params.Calendar() == 0 {
		return false
	}
	for i := rs.firstCell(); i < len(rs); i++ {
		later := &rs[i]
		if later.since > c.since && later.rule.beginsOnAnotherDay(c.rule) &&
			(now.Sub(c.since) > hiddenTime || later.rule.Params.WindowEnd(later.since) <= now) {
			return true
		}
	}
	return false
}

// Keeps reports whether this node is the owner or the backup of a record.
func (n *Node) Keeps(key limit.Key) bool { return n.view.Load().keeps(key) }

// RuleInUse returns the rule of a counter's last request, by this node's copy of its record. It returns nil if no usage
// counts any more and no hold can still be settled.
func (n *Node) RuleInUse(now limit.Instant, key limit.Key) (rule *Rule) {
	n.inspect(key, func(_ *shard, r *record) {
		mayBeSettled := slices.ContainsFunc(r.entries, func(c entry) bool { return len(c.openHolds()) > 0 })
		if l := n.read(now, r); l.rule != nil && (mayBeSettled || l.rule.Params.IdleAt(l.state) > now) {
			rule = l.rule
		}
	})
	return rule
}

// MoveStartDay records a client's new start day. The change applies from now if changesNow is set, and otherwise from the
// client's last use. It does nothing if the client has no record.
func (n *Node) MoveStartDay(now limit.Instant, key limit.Key, day int, changesNow bool) {
	n.with(key, func(sh *shard, r *record) {
		old := n.read(now, r).rule
		if old == nil || old.Params.StartDay() == day {
			return
		}
		if changesNow {
			n.mark(now, sh, r, old)
		}
		n.mark(now, sh, r, old.With(old.Params.Requests(), day))
		r.cached.rule = nil
	})
}

// MoveBills records that a client's billing periods change now from the start day of old to that of next. Unlike
// MoveStartDay, it needs no existing record: the usage of a client with an override may be only in the database.
func (n *Node) MoveBills(now limit.Instant, key limit.Key, old, next *Rule) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, next)
	n.mark(now, sh, r, old.ForBills())
	n.mark(now, sh, r, next.ForBills())
}

// mark adds an empty cell to a record to show that rule applies from now on. It cannot reuse a cell, because a database dates
// a rule by the start of its cell.
func (n *Node) mark(now limit.Instant, sh *shard, r *record, rule *Rule) {
	c := n.newCell(now, sh, r, rule)
	c.add(c.since, 0)
	n.changed(now, sh, r, c, 0)
}
