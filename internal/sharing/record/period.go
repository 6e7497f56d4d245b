package record

import "github.com/sluice-dev/sluice/internal/limit"

// Shortening a period never erases usage. Suppose that a monthly quota becomes an hourly one, by an edit or with another plan.
// The month's usage would then expire within the hour. So a replay suspends the level from before the change, and resumes it
// when the period is long again. The record keeps the entries that this needs.
//
// A client may go from a month to a day, and then to an hour. So suspended levels form a chain (hour, day, month), in which each
// level has more than twice the period of the one before.

// maxSuspendedEntries is how large a record may grow to keep a suspended level. Larger: records take more memory after a lasting
// change. Smaller: a busy client must return sooner to keep its usage.
const maxSuspendedEntries = 64

// shortens reports whether the rule quota has a period of at least a day, and the period of next is less than half as long.
func shortens(quota, next *Rule) bool {
	return quota.Params.Per() >= limit.Day && next.Params.Per() < quota.Params.Per()/2
}

// suspend keeps the level if the next rule has a shorter period.
func (l *level) suspend(to *Rule, at limit.Instant) {
	if shortens(l.rule, to) {
		l.suspended = &level{rule: l.rule, state: l.state, at: at, suspended: l.suspended}
	}
}

// resume merges the suspended levels whose periods are no longer shortened. It drops those that have expired.
func (l *level) resume() {
	for l.suspended != nil && l.suspended.idleAt() <= l.at {
		l.suspended = l.suspended.suspended
	}
	if l.suspended == nil || shortens(l.suspended.rule, l.rule) {
		return
	}
	before := *l.suspended
	before.convert(l.rule, l.at) // resumes the rest of the chain
	l.suspended = before.suspended
	l.raise(before)
}

// suspendedUntil returns when all suspended usage has expired, or 0.
func (l *level) suspendedUntil() (end limit.Instant) {
	for s := l.suspended; s != nil; s = s.suspended {
		end = max(end, s.idleAt())
	}
	return end
}

// awaitsRevert reports whether a checkpoint with a cutoff has to wait, because it would drop a suspended level.
func (rs entries) awaitsRevert(now, before limit.Instant, own *OwnRules) bool {
	if rs.haveOneRate() || len(rs) > maxSuspendedEntries {
		return false
	}
	r := rs.read(now, rs.extendCutoff(before), own)
	return r.suspendedUntil() > now
}

// suspendedPart returns the largest part of its quota that a suspended level of a record has used, or 0.
func (n *Node) suspendedPart(now limit.Instant, r *record) (part float64) {
	if r.entries.haveOneRate() {
		return 0
	}
	for s := n.read(now, r).suspended; s != nil; s = s.suspended {
		p := &s.rule.Params
		part = max(part, float64(p.Used(s.state, now))/float64(max(1, p.Burst())))
	}
	return part
}
