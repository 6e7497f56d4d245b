package record

import "github.com/sluice-dev/sluice/enforcer/limit"

// When the start day of a client changes, its usage counts until the new day comes. A request only says that the day has
// changed, and not when. So the change counts from the client's last use: otherwise a quiet client would carry its usage
// into a period in which it has used nothing. If the time of the change is known, MoveStartDay records it.

// beginsOnAnotherDay reports whether two rules have the same weeks or months, apart from their start day.
func (r *Rule) beginsOnAnotherDay(o *Rule) bool {
	p, q := &r.Params, &o.Params
	return p.StartDay() != q.StartDay() && p.Calendar() == q.Calendar() && p.Zone() == q.Zone()
}

// changeTime returns when a level changes to a rule that it meets at an instant.
func (l *level) changeTime(to *Rule, at limit.Instant) limit.Instant {
	if l.rule.beginsOnAnotherDay(to) && to.Params.WindowStart(at) > l.at {
		return l.at
	}
	return max(l.at, at)
}

// noteHiddenUses moves the time of the last use to the cells that began before the first of some uses, but were used again after it.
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

// MoveStartDay records that the start day of a client changes now, if this node keeps its record and any usage counts.
// DayAfter returns the new day for the client's latest rule.
func (n *Node) MoveStartDay(now limit.Instant, key limit.Key, dayAfter func(latest *Rule) int) {
	if !n.view.Load().keeps(key) {
		return
	}
	n.with(key, func(sh *shard, r *record) {
		l := n.read(now, r)
		if l.rule == nil || l.open == 0 && l.rule.Params.IdleAt(l.state) <= now {
			return
		}
		next := l.rule.With(l.rule.Params.Requests(), dayAfter(l.rule))
		if next == l.rule {
			return
		}
		// An empty cell of each rule marks the moment. They are new ones, because a database sees only when a cell began.
		for _, rule := range []*Rule{l.rule, next} {
			c := n.newCell(now, sh, r, rule)
			c.add(c.since, 0)
			n.changed(now, sh, r, c, 0)
		}
		r.cached.rule = nil
	})
}
