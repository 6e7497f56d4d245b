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

// suspend keeps the level if an edit shortens its period. A client that moves to another override is no such edit.
func (l *level) suspend(to *Rule, at limit.Instant) {
	if l.rule.Variant == to.Variant && shortens(l.rule, to) && l.suspendedUntil() <= at {
		l.suspended = &level{rule: l.rule, state: l.state, at: at}
	}
}

// resume merges the suspended level, if the period is long again.
func (l *level) resume() {
	if before := *l.suspended; before.rule.Variant == l.rule.Variant && !shortens(before.rule, l.rule) {
		l.suspended = nil
		before.convert(l.rule, l.at)
		l.raise(before)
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
