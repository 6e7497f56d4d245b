package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// A client's periods change with its plan or its start day, or with an edit of the limit. Its usage so far then counts until the
// current period of the new rule ends. A request shows only that the rule has changed, and not when. If a period of the new rule
// has ended since the client's last use, the change is taken to have happened at that use, so that a quiet client does not wait
// longer for its tokens. Otherwise it counts from the request, so usage that has expired under the old rule stays expired.
//
// If the time of the change is known, ChangeRule records it with two marks, which are empty cells. The first mark has the old
// rule, and counts as the last use. The second mark has the new rule.

// disagreementTime is how long nodes may have different rules for a client, because they get a table one after another.
const disagreementTime = 10 * limit.Second

// SamePeriods is decide.Params.SamePeriods for the rates of two rules.
func (r *Rule) SamePeriods(o *Rule) bool { return r.Params.SamePeriods(&o.Params) }

func (r *Rule) isQuota() bool { return r.Params.IsFixed() && r.IsLong() && !r.OnlyBills() }

// changeTime returns the time from which a new rule applies to the level. That is normally at, when the rule was first seen. But
// if the periods change, and the client's last use would have expired under the new rule by then, it is the time of that use.
func (l *level) changeTime(to *Rule, at limit.Instant) limit.Instant {
	if l.rule.SamePeriods(to) {
		return max(l.at, at)
	}
	lastUse := l.at
	if l.rule.Params.Algorithm() == decide.Bucket { // see entry.add
		lastUse = l.rule.sliceEnd(l.at)
	}
	if to.refilledAt(lastUse) <= at {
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

// noteHiddenUses corrects the time of the last use, l.at, before uses[0] changes the client's periods. Cells are ordered by
// their last request, so a cell with the old periods may come after uses[0] although it began earlier. The start of that cell
// then counts as a use. If the cell began shortly after uses[0] instead, its node learned of the change late, so the old periods
// were in force until uses[0] began.
func (l *level) noteHiddenUses(uses []use) {
	first := uses[0]
	if l.rule == nil || l.rule == first.rule || l.rule.SamePeriods(first.rule) {
		return
	}
	for _, later := range uses[1:] {
		if later.since < first.since.Add(disagreementTime) && later.rule.SamePeriods(l.rule) {
			l.at = max(l.at, min(later.since, first.since))
		}
	}
}

// MissesRule reports whether the record of a client that now has the rule next needs a call of ChangeRule.
func (n *Node) MissesRule(now limit.Instant, key limit.Key, next *Rule, changesNow bool) (misses bool) {
	n.inspect(key, func(_ *shard, r *record) { misses = n.outdatedRule(now, r.entries, next, changesNow) != nil })
	return misses
}

// ChangeRule gives a client new periods without waiting for its next request. The change applies from now if changesNow is
// set, and otherwise as if a request had brought it. It does nothing if the change affects no usage, or is already recorded.
func (n *Node) ChangeRule(now limit.Instant, key limit.Key, next *Rule, changesNow bool) {
	n.with(key, func(sh *shard, r *record) {
		old := n.outdatedRule(now, r.entries, next, changesNow)
		if old == nil {
			return
		}
		if changesNow {
			n.mark(now, sh, r, old)
		}
		n.mark(now, sh, r, next)
		n.storeAgain(now, sh, r)
		r.cached.rule = nil
	})
}

// HasEarlierCell reports whether this process may add a client's next tokens under a rule to a cell that began before now.
func (n *Node) HasEarlierCell(now limit.Instant, key limit.Key, rule *Rule) (has bool) {
	n.inspect(key, func(_ *shard, r *record) { has = r.entries.hasEarlierCell(now, rule) })
	return has
}

func (rs entries) hasEarlierCell(now limit.Instant, rule *Rule) bool {
	for i := len(rs) - 1; i >= 0 && rs[i].end > now; i-- {
		if c := &rs[i]; c.own && c.rule.equal(rule) {
			return c.since < now
		}
	}
	return false
}

// ReturnTo starts a new cell for a client that returns to a rule after other periods. All tokens of a cell count from its last
// request, so the old cell would revive usage that has expired meanwhile.
func (n *Node) ReturnTo(now limit.Instant, key limit.Key, rule *Rule) {
	n.with(key, func(sh *shard, r *record) {
		if r.entries.hasEarlierCell(now, rule) {
			n.mark(now, sh, r, rule)
			r.cached.rule = nil
		}
	})
}

// outdatedRule returns the rule of a record if the change to next needs a mark, and otherwise nil.
func (n *Node) outdatedRule(now limit.Instant, rs entries, next *Rule, changesNow bool) *Rule {
	old := rs.read(now, limit.Never, n.own.Load()).level
	if old.rule == nil {
		return nil
	}
	onlyQuotaChanges := old.rule.Params != next.Params && old.rule.SamePeriods(next)
	switch {
	case onlyQuotaChanges && old.carriesLongerPeriod(now):
		return old.rule // the new quota takes that usage into the period of the change
	case onlyQuotaChanges && old.rule.isQuota() && (old.hasDebt(now) || rs.mayBeSettled()):
		return old.rule // the new quota decides how much debt the next period inherits
	case old.rule.SamePeriods(next) && changesNow:
		return n.overtakenRule(now, rs, next)
	case old.rule.SamePeriods(next):
		return nil
	}
	changed := old
	changed.convert(next, now)
	affectsUsage := max(old.idleAt(), changed.idleAt()) > now || rs.mayBeSettled()
	// Write no mark for an edit that shortens the period. A mark would split the client's bill into two periods, although the
	// edit may be a mistake. The level needs no mark either, unless the new period ends later than the old one.
	editShortens := old.rule.Variant == next.Variant && next.Params.Per() < old.rule.Params.Per() && changed.idleAt() <= old.idleAt()
	if !affectsUsage || (editShortens && !rs.onlyMarks(old.rule)) {
		return nil
	}
	return old.rule
}

// overtakenRule handles a request that has switched a client to the periods of next just before ChangeRule was called. It
// returns the client's previous rule, so that the time of the change can still be recorded. It returns nil if there was no such
// request, or if a node has already recorded that time.
func (n *Node) overtakenRule(now limit.Instant, rs entries, next *Rule) *Rule {
	recently := now.Add(-disagreementTime)
	old := rs.read(now, recently, n.own.Load()).rule
	if old == nil || old.SamePeriods(next) {
		return nil
	}
	if slices.ContainsFunc(rs, func(c entry) bool { return c.at >= recently && !onlyBills(c) && c.rule.SamePeriods(old) }) {
		return nil
	}
	return old
}

// onlyMarks reports whether a record has no usage in periods like those of a rule.
func (rs entries) onlyMarks(rule *Rule) bool {
	return !slices.ContainsFunc(rs, func(c entry) bool { return c.rule.SamePeriods(rule) && (c.charged > 0 || c.details != nil) })
}

// mayBeSettled reports whether a record has a hold, even an expired one, whose cost can still arrive.
func (rs entries) mayBeSettled() bool {
	return slices.ContainsFunc(rs, func(c entry) bool { return len(c.openHolds()) > 0 })
}

// followRequest records that a request has arrived with a rule other than old.rule, where old is the level before the request.
// From now on, the counter refills by the new rule at all nodes. r.cached must already be converted to the new rule.
func (n *Node) followRequest(now limit.Instant, sh *shard, r *record, old level, rule *Rule) {
	if max(old.idleAt(), r.cached.idleAt()) <= now && !r.entries.mayBeSettled() {
		return
	}
	c := n.ownCell(now, sh, r, rule)
	isNew := c.version == 0
	c.private = false // it is needed even without tokens
	c.add(now, 0)
	c.at = max(c.at, now) // if the rule returns within a slice, its cell must become the latest one again
	n.changed(now, sh, r, c, 0)
	if isNew && rule.IsLong() && !rule.SamePeriods(old.rule) {
		n.storeAgain(now, sh, r)
	}
}

// mark adds an empty cell to a record to show that rule applies from now on. It cannot reuse a cell, because a database dates
// a rule by the start of its cell.
func (n *Node) mark(now limit.Instant, sh *shard, r *record, rule *Rule) {
	c := n.newCell(now, sh, r, rule)
	c.private = false // it is needed even without tokens
	c.add(c.since, 0)
	n.changed(now, sh, r, c, 0)
}

// carriesLongerPeriod reports whether the tokens that a fixed window has set aside were used in an earlier, longer period.
// They then count again if the client returns to that period, but do not count as usage in this window.
func (l *level) carriesLongerPeriod(now limit.Instant) bool {
	p := &l.rule.Params
	if !p.IsFixed() || p.Aside(l.state, now) == 0 {
		return false
	}
	outlastsWindow := p.Aside(l.state, p.WindowEnd(now).Add(limit.Second)) > 0
	// The longer period may end together with this window, as on the last day of a month. But a window's own usage is set aside
	// only once its quota is used up. So if the quota is not used up, the tokens must be from a longer period.
	isUnfilled := p.Per() <= 7*limit.Day && p.Used(l.state, now) < p.Burst()
	return outlastsWindow || isUnfilled
}

// hasDebt reports whether a level has more usage than its rule allows.
func (l *level) hasDebt(now limit.Instant) bool {
	return l.rule.Params.Used(l.state, now) > l.rule.Params.Burst()
}

// usedInPeriod returns the used tokens. For a fixed window, it adds the tokens that were used in this window under a higher
// quota, and were set aside when the quota was lowered.
func (l *level) usedInPeriod(now limit.Instant) limit.Amount {
	p := &l.rule.Params
	if !p.IsFixed() || l.carriesLongerPeriod(now) {
		return p.Used(l.state, now)
	}
	return p.Used(l.state, now).Add(p.Aside(l.state, now))
}
