package record

import "github.com/sluice-dev/sluice/internal/limit"

// With rate.from, each client has its own quota and start day, and only a request says which. Its rule carries them into the
// entries. Code that has only a key, such as a hand-over, takes them from the latest entry.

// With returns the rule of a fixed window with another quota and start day, for a client that has its own. It returns r
// itself if neither differs.
func (r *Rule) With(requests limit.Amount, startDay int) *Rule {
	p := r.Params.With(requests, startDay)
	if p == r.Params {
		return r
	}
	own := NewRule(r.Limit, r.Variant, p, r.Exact)
	own.PerClient = r.PerClient
	return own
}

// Like returns r with the quota and start day of o, if r lets each client have its own and both rules have the same period.
// Otherwise it returns r. Either rule may be nil.
func (r *Rule) Like(o *Rule) *Rule {
	if r == nil || !r.PerClient || o == nil || o.Params.Calendar() != r.Params.Calendar() || o.Params.Per() != r.Params.Per() {
		return r
	}
	return r.With(o.Params.Requests(), o.Params.StartDay())
}

// HasRateOf reports whether r has the rate of an entry's rule, or can give it to a client.
func (r *Rule) HasRateOf(written *Rule) bool { return r.Like(written).Params == written.Params }

// LatestRule returns the rule of a counter's last request, or nil if this node knows of none. Unlike RuleInUse, it does so even
// if the usage no longer counts.
func (n *Node) LatestRule(now limit.Instant, key limit.Key) (rule *Rule) {
	n.inspect(key, func(_ *shard, r *record) { rule = n.read(now, r).rule })
	return rule
}

// ClientRule is like LatestRule, but after a reset it returns the rule that the client had then.
func (n *Node) ClientRule(now limit.Instant, key limit.Key) (rule *Rule) {
	n.inspect(key, func(_ *shard, r *record) {
		rule = n.read(now, r).rule
		if rule == nil && r.entries.resetAt() != 0 {
			rule = r.entries[0].rule
		}
	})
	return rule
}

// LastKnown returns rule with the quota and start day of the client's latest entry, for callers that have no request to read
// them from. A rule that is nil, or the same for all clients, is returned unchanged.
func (n *Node) LastKnown(now limit.Instant, key limit.Key, rule *Rule) *Rule {
	if rule == nil || !rule.PerClient {
		return rule
	}
	return rule.Like(n.ClientRule(now, key))
}

// sameWindows reports whether two rules are fixed windows that differ at most in their quotas.
func (r *Rule) sameWindows(o *Rule) bool {
	p, q := &r.Params, &o.Params
	return p.IsFixed() && p.With(q.Requests(), p.StartDay()) == *q
}

// shared returns the rule of the last entry if it equals rule, and otherwise rule. That saves memory: each entry of a client
// with its own quota would otherwise keep a copy.
func (rs entries) shared(rule *Rule) *Rule {
	if len(rs) > 0 && rs[len(rs)-1].rule.equal(rule) {
		return rs[len(rs)-1].rule
	}
	return rule
}

// widest returns the rule with the highest quota that was in force while the last cell in uses was being charged, or nil if
// that is the cell's own rule. Nodes may disagree on a client's quota, or the quota may change back. Tokens that the higher
// quota has admitted must not count as an overdraft.
func widest(uses []use) (wide *Rule) {
	const slack = limit.Second // clocks differ, and cells of one instant begin a nanosecond apart
	u := uses[len(uses)-1]
	most := u.rule.Params.Burst()
	for i := len(uses) - 2; i >= 0 && uses[i].at.Add(slack) >= u.since; i-- {
		if rule := uses[i].rule; rule.Params.Burst() > most && rule.sameWindows(u.rule) {
			wide = rule
			most = rule.Params.Burst()
		}
	}
	return wide
}

// maxCellsOfRule is how many cells of one rule a writer may begin in a slice because the quota was raised and then lowered
// again, see precedesRaise. Larger: larger records for a client that alternates between plans. Smaller: a client whose quota
// goes up and down repeatedly is left with a debt sooner.
const maxCellsOfRule = 4

// precedesRaise reports whether a higher quota has been in force since the last use of cell c. New usage then needs a new cell.
// Otherwise the old tokens of c would be replayed after those of the higher quota, and become a debt. Fixed windows
// that differ only in their quotas need none, see widest, and neither does a sliding window.
func (rs entries) precedesRaise(now limit.Instant, c *entry) bool {
	isEmpty := c.charged == 0 && len(c.openHolds()) == 0
	if isEmpty || c.rule.Params.Slides() || c.rule.OnlyBills() {
		return false
	}
	raised := false
	cells := 0
	for i := len(rs) - 1; i >= 0 && rs[i].end > c.at; i-- {
		switch other := &rs[i]; {
		case other.rule.equal(c.rule):
			if other.own && other.end > now {
				cells++
			}
		case other.at > c.at && !other.rule.OnlyBills() && !other.rule.sameWindows(c.rule):
			raised = raised || other.rule.Params.Burst() > c.rule.Params.Burst()
		}
	}
	return raised && cells < maxCellsOfRule
}
