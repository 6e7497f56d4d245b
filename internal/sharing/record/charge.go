package record

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Charge is the cost of one request for one counter with sharing Gossip. Take fills in the result.
type Charge struct {
	Key  limit.Key
	Rule *Rule
	Cost limit.Amount // as in decide.Params.Take

	// Reserve means that the work is still to come, so even a budget charges the cost only if it admits it.
	Reserve bool

	// Hold is set if a settlement will replace the cost. Take makes the hold only for a cost above 0.
	Hold *Hold

	// Cautious admits only this node's share of the burst until the owner has answered (firstBurst: Share).
	Cautious bool

	// Early admits a cost for which the counter will have enough tokens within this time.
	Early limit.Span

	Admitted bool
	Reading  decide.Reading

	// For Undo. Both are negative for a refund.
	taken, onlyBilled limit.Amount
}

// Incurred reports whether the cost is for work that is already done, so that it must be charged even if no tokens are left.
func (c *Charge) Incurred() bool { return c.Cost > 0 && !c.Reserve && c.Rule.Params.ChargesAlways() }

// decide sets c.Admitted and c.Reading from the counter's state before the charge. The argument withheld is the number of
// tokens to leave for other nodes, whose usage is not known yet.
func (c *Charge) decide(now limit.Instant, before decide.State, withheld float64) {
	p := &c.Rule.Params
	if c.Reserve && p.ChargesAlways() {
		strict := p.ChargeWhenAdmitted()
		p = &strict
	}
	after, admitted := p.Take(before, now, c.Cost)
	if !admitted && c.Early > 0 && p.RetryAfter(before, now, c.Cost) <= c.Early {
		after = p.Debit(before, now, c.Cost)
		admitted = true
	}
	if admitted && withheld > 0 && c.Cost >= 0 && !c.Incurred() && p.Level(before, now)-withheld < float64(max(1, c.Cost)) {
		c.Admitted = false
		c.Reading = decide.Reading{RetryAfter: coldTime, ResetAfter: p.Describe(before, now).ResetAfter}
		return
	}
	c.Admitted = admitted
	if admitted {
		c.Reading = p.DescribeNext(after, now)
	} else {
		c.Reading = p.Describe(after, now)
		c.Reading.RetryAfter = max(1, p.RetryAfter(after, now, c.Cost))
	}
}

// Take decides c by this node's copy of the record, and sets c.Admitted and c.Reading. It charges the cost if c is admitted or
// the cost is already incurred. If c.Hold is set, an admitted cost above 0 becomes a hold.
func (n *Node) Take(now limit.Instant, c *Charge) {
	sh := n.shardOf(c.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, c.Key, c.Rule)
	v := n.view.Load()
	isPlain := c.Cost > 0 && c.Hold == nil && !c.Cautious
	if isPlain && v.keeps(c.Key) {
		n.prepareBriefly(now, sh, r, c.Rule)
	} else {
		n.prepare(now, sh, r, c.Rule)
	}
	withheld := 0.0
	if c.Cautious && r.cold(now, v) {
		withheld = float64(c.Rule.Params.Burst()) * (1 - 1/float64(v.nodes))
	}
	sh.latest.Note(now)
	c.decide(sh.latest.TimeFor(&c.Rule.Params, now), r.cached.state, withheld)
	c.taken = 0
	if c.Admitted && c.Hold != nil && c.Cost > 0 {
		n.addHold(now, sh, r, c.Rule, c.Cost, c.Hold)
	} else if c.Admitted || c.Incurred() {
		c.taken = n.add(now, sh, r, c.Rule, c.Cost)
	}
	c.onlyBilled = 0
	if c.taken != c.Cost && c.Cost < 0 {
		c.onlyBilled = c.Cost - c.taken
		n.bill(now, sh, r, c.Rule, c.onlyBilled)
		n.deferRefund(now, sh, r, c.Rule, c.taken-c.Cost)
	}
	urgent := withheld > 0
	awaitsOwner := urgent && !v.owns(c.Key)
	hasStaleCopy := now.Sub(r.askedAt) > refreshTime && !v.keeps(c.Key)
	if awaitsOwner || hasStaleCopy {
		r.asks = true
		n.markDirty(sh, r, r.dueAt(now, c.Rule, urgent || len(r.entries) == 0))
	}
}

// cold reports whether requests for a record have begun so recently that other nodes may be admitting the same client without
// this node knowing. A Cautious charge then gets only this node's share of the burst.
func (r *record) cold(now limit.Instant, v *view) bool {
	age := now.Sub(r.firstAt)
	awaitsOwner := age < maxColdTime && !r.answered && !v.owns(r.key)
	mayLackUsage := age < coldTime || awaitsOwner
	return v.nodes > 1 && mayLackUsage
}

// Peek checks whether c would be admitted. It sets c.Admitted and c.Reading from this node's copy of the record, and charges
// nothing.
func (n *Node) Peek(now limit.Instant, c *Charge) {
	var s decide.State
	n.inspect(c.Key, func(sh *shard, r *record) {
		s = n.stateUnder(now, r, c.Rule)
		now = sh.latest.TimeFor(&c.Rule.Params, now)
	})
	c.decide(now, s, 0)
}

// Undo reverts the charge, hold or refund that Take made for c, because another limit has denied the request.
func (n *Node) Undo(now limit.Instant, c *Charge) {
	n.Release(now, c.Hold, 0)
	n.Revert(now, c.Key, c.Rule, c.taken)
	n.Bill(now, c.Key, c.Rule, -c.onlyBilled)
	if c.Cost < 0 {
		n.CancelRefund(c.Key, c.taken-c.Cost)
	}
	c.taken = 0
	c.onlyBilled = 0
}

// Look returns the state of a counter by this node's copy of its record.
func (n *Node) Look(now limit.Instant, key limit.Key, rule *Rule) (s decide.State) {
	n.inspect(key, func(_ *shard, r *record) { s = n.stateUnder(now, r, rule) })
	return s
}

// HasEntries reports whether this node's copy of a counter's record has any entry.
func (n *Node) HasEntries(key limit.Key) (has bool) {
	n.inspect(key, func(_ *shard, r *record) { has = len(r.entries) > 0 })
	return has
}

// Add charges tokens without checking the limit, and returns the new state and the amount charged. Negative tokens are a
// refund, capped at what the counter has used; pass any excess to Bill.
func (n *Node) Add(now limit.Instant, key limit.Key, rule *Rule, tokens limit.Amount) (decide.State, limit.Amount) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.use(now, sh, key, rule)
	tokens = n.add(now, sh, r, rule, tokens)
	return r.cached.state, tokens
}

// add charges tokens to this process's cell without checking the limit, and returns how many it charged. Negative tokens are
// a refund, capped at what the counter has used. The record must come from Node.use, which updates its cached level.
func (n *Node) add(now limit.Instant, sh *shard, r *record, rule *Rule, tokens limit.Amount) limit.Amount {
	p := &rule.Params
	if tokens < 0 {
		r.allowance.end() // its headers would not show the refund
		tokens = max(tokens, -n.refundable(now, r, rule))
	}
	if tokens != 0 {
		c := n.ownCell(now, sh, r, rule)
		c.add(now, tokens)
		r.cached.state = p.Move(r.cached.state, now, tokens)
		n.changed(now, sh, r, c, tokens)
	}
	return tokens
}

// refundable returns the most tokens that a refund may give back: those that the counter has used. Open holds do not count,
// because a refund of their tokens would outlast them, and pay for later requests. The record must come from Node.use, which
// updates its cached level.
func (n *Node) refundable(now limit.Instant, r *record, rule *Rule) limit.Amount {
	l := r.cached
	if l.validUntil != limit.Never {
		l = r.entries.withoutOpenHolds(now).read(now, limit.Never, n.own.Load())
		l.convert(rule, now)
	}
	return rule.Params.Used(l.state, now).Add(rule.Params.Aside(l.state, now))
}

// Revert undoes a call of Add, as if the request had never come. The argument tokens is the amount that Add returned.
func (n *Node) Revert(now limit.Instant, key limit.Key, rule *Rule, tokens limit.Amount) {
	if tokens == 0 {
		return
	}
	n.with(key, func(sh *shard, r *record) {
		for i := len(r.entries) - 1; i >= 0 && r.entries[i].end > now; i-- { // a reset may have removed the cell
			if c := &r.entries[i]; c.own && c.rule.equal(rule) && c.charged >= tokens && c.refunded >= -tokens {
				c.version++
				c.charged -= max(0, tokens)
				c.refunded -= max(0, -tokens)
				if !n.dropIfEmpty(r, c) {
					n.changed(now, sh, r, c, -tokens)
				}
				r.cached.rule = nil
				return
			}
		}
	})
}

// Reset voids all usage and holds of a counter, at all nodes.
func (n *Node) Reset(now limit.Instant, key limit.Key, rule *Rule) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, rule)
	since := max(now, imported+1)
	for i := range r.entries {
		since = max(since, r.entries[i].since+1) // the clock of its writer may be ahead
	}
	n.merge(now, sh, r, entries{{kind: reset, rule: rule, since: since, at: now}}, self)
	r.refund = nil
}

// Raise carries the usage of a counter into its record when its limit begins to have records. It writes the state s as a
// checkpoint. Several nodes may do so, and the state with the most usage wins. All nodes must have begun to record within the
// last second.
func (n *Node) Raise(now limit.Instant, key limit.Key, rule *Rule, s decide.State) {
	if rule.Params.IdleAt(s) <= now {
		return
	}
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	since := raiseCutoff(now, rule)
	c := entry{kind: checkpoint, rule: rule, since: since, time: since, at: now, details: &details{state: s}}
	n.merge(now, sh, n.open(now, sh, key, rule), entries{c}, self)
}

// raiseCutoff returns the time from which cells count on top of the state of a Raise.
func raiseCutoff(now limit.Instant, rule *Rule) limit.Instant {
	since := max(now-now%limit.Instant(limit.Second)-limit.Instant(limit.Second), imported+1)
	if !rule.Params.ChargesAlways() { // of the previous window, only a debt may count
		since = max(since, rule.Params.WindowStart(now))
	}
	return since
}

// AboveRaise returns how many tokens of a record would count on top of the state of a Raise.
func (n *Node) AboveRaise(now limit.Instant, key limit.Key, rule *Rule) limit.Amount {
	recent := reading{now: now, validUntil: limit.Never}
	n.inspect(key, func(_ *shard, r *record) {
		recent.addCells(r.entries[r.entries.firstCell():], raiseCutoff(now, rule), limit.Never, nil, nil)
	})
	recent.convert(rule, now)
	return rule.Params.Used(recent.state, now)
}

// Balance says how many tokens of one counter are used, reserved by open holds, and left.
type Balance struct {
	// Used excludes the open holds. It includes a debt, and tokens that were used in this period while the quota was higher.
	Used, Held limit.Amount
	decide.Reading
}

// Balance returns how many tokens of a counter are used, reserved and left, by this node's copy of its record. Call Fetch first
// to bring the copy up to date.
func (n *Node) Balance(now limit.Instant, key limit.Key, rule *Rule) Balance {
	return n.balanceOf(now, limit.Never, key, rule)
}

// BalanceBefore is Balance for the last instant before end, with the settlements that have arrived since. A record is sure to outlast
// its period only while it has an open hold, so the usage of an earlier period may be missing.
func (n *Node) BalanceBefore(end limit.Instant, key limit.Key, rule *Rule) Balance {
	return n.balanceOf(end-1, end, key, rule)
}

// balanceOf returns the Balance of the entries that began before a cutoff.
func (n *Node) balanceOf(now, before limit.Instant, key limit.Key, rule *Rule) Balance {
	var l, without reading
	n.inspect(key, func(_ *shard, r *record) {
		l = r.entries.read(now, before, n.own.Load())
		if l.open > 0 {
			without = r.entries.withoutOpenHolds(now).read(now, before, n.own.Load())
		}
	})
	l.convert(rule, now)
	all := l.usedInPeriod(now)
	used := all
	if l.open > 0 {
		without.convert(rule, now)
		used = min(without.usedInPeriod(now), all)
	}
	return Balance{Used: used, Held: all - used, Reading: rule.Params.DescribeNext(l.state, now)}
}
