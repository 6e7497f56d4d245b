package record

import "github.com/sluice-dev/sluice/enforcer/limit"

// After a change of periods, an entry can count for longer than its own rule says. This file keeps it that long, in memory
// and in a database, so that a level depends on neither the sweep nor a restart.

// longestPlans has the quota with the longest periods of each limit that has overrides.
type longestPlans map[uint64]*Rule

// SetPlans tells the node the rules of all limits and overrides. Elements may be nil.
func (n *Node) SetPlans(rules []*Rule) {
	plans := longestPlans{}
	for _, r := range rules {
		if r != nil && r.Variant != 0 {
			plans[r.Limit] = nil
		}
	}
	for _, r := range rules {
		if r == nil || !r.isQuota() {
			continue
		}
		if longest, hasOverrides := plans[r.Limit]; hasOverrides && (longest == nil || r.isLongerPlan(longest)) {
			plans[r.Limit] = r
		}
	}
	n.plans.Store(&plans)
}

// carriedUntil returns until when a change of periods may let an entry count, or 0. latest is the rule of its record.
func (n *Node) carriedUntil(c *entry, latest *Rule) (until limit.Instant) {
	const longMonth = 2 * limit.Day // more than a calendar period can exceed its nominal length
	if longest := (*n.plans.Load())[c.rule.Limit]; longest != nil && longest.isLongerPlan(c.rule) {
		until = longest.refilledAt(c.at)
		if longest.Params.Calendar() != 0 { // the client may get any start day
			until = c.at.Add(longest.Params.Per() + longMonth)
		}
	}
	if !c.rule.OnlyBills() && !c.rule.SamePeriods(latest) {
		until = max(until, latest.refilledAt(c.rule.refilledAt(c.at)))
	}
	return until
}

// endOf returns when a record can be deleted.
func (n *Node) endOf(now limit.Instant, rs entries) limit.Instant {
	end := rs.endsAt(now, n.own.Load())
	for i := range rs {
		end = max(end, n.carriedUntil(&rs[i], rs[i].rule)) // the level has what its present rule carries
	}
	return end
}

// appendRows appends the rows for the wanted entries of a record.
func (n *Node) appendRows(out []Row, r *record, wanted func(*entry) bool) []Row {
	if len(r.entries) == 0 {
		return out
	}
	latest := r.entries.latestRule()
	for i := range r.entries {
		if c := &r.entries[i]; wanted(c) {
			row := c.export(r.key)
			row.Expires = min(max(row.Expires, n.carriedUntil(c, latest)), maxTime)
			out = append(out, row)
		}
	}
	return out
}

// storeAgain lists those entries of a record for the database whose rows would expire too soon under its new periods.
func (n *Node) storeAgain(now limit.Instant, sh *shard, r *record) {
	if n.stored.Load() == nil {
		return
	}
	latest := r.entries.latestRule()
	for i := range r.entries {
		if c := &r.entries[i]; n.carriedUntil(c, latest) > c.expires() {
			n.changed(now, sh, r, c, 0)
		}
	}
}
