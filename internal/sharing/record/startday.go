package record

import "github.com/sluice-dev/sluice/internal/limit"

// This file shows a database when the start day of a client changes. newperiods.go has the effect on its level.

// beginsOnAnotherDay reports whether two rules have the same weeks or months, apart from their start day.
func (r *Rule) beginsOnAnotherDay(o *Rule) bool {
	p, q := &r.Params, &o.Params
	return p.StartDay() != q.StartDay() && p.Calendar() == q.Calendar() && p.Zone() == q.Zone()
}

// hiddenTime is how long a cell still takes usage after a cell with another start day has begun. A database sees only when cells
// begin. So if a client returns to its earlier start day, the database learns of that up to this much later. Smaller: more cells
// for a client that alternates between start days.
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
		isHidden := later.since > c.since && later.rule.beginsOnAnotherDay(c.rule)
		if isHidden && (now.Sub(c.since) > hiddenTime || later.rule.Params.WindowEnd(later.since) <= now) {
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
		if l := n.read(now, r); l.idleAt() > now || r.entries.mayBeSettled() {
			rule = l.rule
		}
	})
	return rule
}

// MoveBills records that a client's billing periods change now from the start day of old to that of next. Unlike
// ChangeRule, it needs no existing record: the usage of a client with an override may be only in the database.
func (n *Node) MoveBills(now limit.Instant, key limit.Key, old, next *Rule) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, next)
	n.mark(now, sh, r, old.ForBills())
	n.mark(now, sh, r, next.ForBills())
}
