package record

import "github.com/sluice-dev/sluice/enforcer/limit"

// With rate.from, each client has its own number and start day, and only a request says which. Its rule carries them into the
// entries. Code that has only a key, such as a hand-over, takes them from the latest entry.

// With returns a fixed window with another number and start day. It returns r itself if that is what it has.
func (r *Rule) With(requests limit.Amount, startDay int) *Rule {
	p := r.Params.With(requests, startDay)
	if p == r.Params {
		return r
	}
	own := NewRule(r.Limit, r.Variant, p, r.Exact)
	own.PerClient = r.PerClient
	return own
}

// Like returns r with the number and start day of another rule, if r is PerClient. Both may be nil.
func (r *Rule) Like(o *Rule) *Rule {
	if r == nil || !r.PerClient || o == nil || o.Params.Calendar() != r.Params.Calendar() || o.Params.Per() != r.Params.Per() {
		return r
	}
	return r.With(o.Params.Requests(), o.Params.StartDay())
}

// LatestRule returns the rule of a counter's last request, by this node's copy of its record. It returns nil without one.
func (n *Node) LatestRule(now limit.Instant, key limit.Key) (rule *Rule) {
	n.inspect(key, func(_ *shard, r *record) { rule = n.read(now, r).rule })
	return rule
}

// LastKnown returns a rule with the number and start day that a client last had. The rule may be nil.
func (n *Node) LastKnown(now limit.Instant, key limit.Key, rule *Rule) *Rule {
	if rule == nil || !rule.PerClient {
		return rule
	}
	return rule.Like(n.LatestRule(now, key))
}

// sameWindows reports whether two rules are fixed windows that differ at most in their numbers.
func (r *Rule) sameWindows(o *Rule) bool {
	p, q := &r.Params, &o.Params
	return p.IsFixed() && p.With(q.Requests(), p.StartDay()) == *q
}

// shared returns a rule of the entries that equals another one, or else that one. Otherwise each entry of a client with its own
// number would keep a copy.
func (rs entries) shared(rule *Rule) *Rule {
	if len(rs) > 0 && rs[len(rs)-1].rule.equal(rule) {
		return rs[len(rs)-1].rule
	}
	return rule
}

// widest returns the rule with the highest number that was in force while the last of some uses was counted, or nil if that is
// its own. Nodes may disagree on a number, and a number may return. Tokens that a higher one has admitted are no overdraft.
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
