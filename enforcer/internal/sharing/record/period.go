package record

import "github.com/sluice-dev/sluice/enforcer/limit"

// If a monthly quota gets the period of an hour by mistake, its usage expires within that hour. So a replay suspends the level
// from before such an edit, and the revert resumes it. The record keeps the entries that this needs.

// maxSuspendedEntries is how large a record may grow for that. Larger: records take more memory after an intended edit. Smaller:
// the revert must come sooner for a busy client.
const maxSuspendedEntries = 64

// shortens reports whether the next rule has less than half the period of a quota of a day or more.
func shortens(quota, next *Rule) bool {
	return quota.Params.Per() >= limit.Day && next.Params.Per() < quota.Params.Per()/2
}

// suspension is the level from before a shorter period. It is immutable.
//
// An entry has only the position of its override. If that changes together with the period, the client may have got another plan.
// Or its override was edited, and has moved since the client's last use. The two look alike, so both keep the level.
type suspension struct {
	level
	isEdit bool // the position has stayed
}

// suspend keeps the level if an edit may have shortened its period.
func (l *level) suspend(to *Rule, at limit.Instant) {
	isEdit := l.rule.Variant == to.Variant
	mayHaveMoved := l.rule.Variant != 0 && to.Variant != 0
	if !shortens(l.rule, to) || !isEdit && !mayHaveMoved {
		return
	}
	if l.suspendedUntil() <= at || isEdit && !l.suspended.isEdit {
		l.suspended = &suspension{level{rule: l.rule, state: l.state, at: at}, isEdit}
	}
}

// resume merges the suspended level if its rate is back, at any position, or if the edited period is long again.
func (l *level) resume() {
	before := *l.suspended
	isLongAgain := before.isEdit && before.rule.Variant == l.rule.Variant && !shortens(before.rule, l.rule)
	if isLongAgain || before.rule.Params == l.rule.Params {
		l.suspended = nil
		before.convert(l.rule, l.at)
		l.raise(before.level)
	}
}

// suspendedUntil returns when the suspended usage expires, or 0.
func (l *level) suspendedUntil() limit.Instant {
	if l.suspended == nil {
		return 0
	}
	return l.suspended.rule.Params.IdleAt(l.suspended.state)
}

// awaitsRevert reports whether a checkpoint with a cutoff has to wait, because it would drop a suspended level.
func (rs entries) awaitsRevert(now, before limit.Instant, own *OwnRules) bool {
	if rs.haveOneRate() || len(rs) > maxSuspendedEntries {
		return false
	}
	r := rs.read(now, before, own)
	return r.suspendedUntil() > now
}

// suspendedPart returns how much of its quota the suspended level of a record has used, or 0.
func (n *Node) suspendedPart(now limit.Instant, r *record) float64 {
	if r.entries.haveOneRate() {
		return 0
	}
	l := n.read(now, r).suspended
	if l == nil {
		return 0
	}
	return float64(l.rule.Params.Used(l.state, now)) / float64(max(1, l.rule.Params.Burst()))
}
