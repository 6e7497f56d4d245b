package record

import "github.com/sluice-dev/sluice/internal/limit"

// A quota and its credits have a record each. A settlement always writes its cost into the record that has the hold, so repeating
// it is safe. If the other one should pay, one node then charges the cost there, and reverses it here.

// Payer is a counter that can pay for a request: a quota, or its credits.
type Payer struct {
	Key  limit.Key
	Rule *Rule
}

// Alternative is the payer that a reservation has not charged.
type Alternative struct {
	Payer

	// Granted is the part of the ticket's estimate for which the ticket's own counter had room.
	Granted limit.Amount
}

// asEntry returns the form in which an Alternative follows its ticket.
func (a *Alternative) asEntry(t *Ticket) entry {
	return entry{kind: cell, rule: a.Rule, since: t.receipt.since, at: t.receipt.since, end: t.receipt.since, charged: min(a.Granted, a.Rule.maxCount())}
}

// Payer returns the counter that has the ticket's hold.
func (t *Ticket) Payer() Payer { return Payer{t.Key, t.Rule()} }

// StillCounts reports whether the estimate of a ticket is part of its counter's level, as far as this node knows.
func (n *Node) StillCounts(now limit.Instant, t *Ticket) bool {
	counts := now < t.Deadline()
	if counts {
		return true
	}
	n.inspect(t.Key, func(_ *shard, r *record) {
		c := r.entries.sibling(&t.receipt, 0)
		if c == nil || c.hold(t.receipt.number) == nil {
			return
		}
		h := c.hold(t.receipt.number)
		deadline, open := r.entries.deadline(c, h)
		counts = open && (h.keeps || now < deadline)
	})
	return counts
}

// UnsureEstimates returns the expired estimates that count in this node's copy of a record, although their late settlements may have
// reached only the keepers.
func (n *Node) UnsureEstimates(now limit.Instant, key limit.Key) (tokens limit.Amount) {
	if n.Keeps(key) {
		return 0
	}
	n.inspect(key, func(_ *shard, r *record) {
		for i := range r.entries {
			c := &r.entries[i]
			for _, h := range c.openHolds() {
				if deadline, open := r.entries.deadline(c, &h); open && h.keeps && now >= deadline {
					tokens = tokens.Add(h.estimate)
				}
			}
		}
	})
	return tokens
}

// AwaitsCost reports whether a settlement of a ticket would count, as far as this node knows. It would not after an earlier
// settlement, or after a reset.
func (n *Node) AwaitsCost(now limit.Instant, t *Ticket) bool {
	isVoid := false
	n.inspect(t.Key, func(_ *shard, r *record) { isVoid = t.receipt.since < r.entries.resetAt() })
	return !isVoid && n.StateOf(now, t) != Settled
}

// Reverse takes back the cost with which a ticket was settled. It does so in the ticket's slice, so that the cost leaves no trace
// in the bill of any day. Only one node may call it for a ticket, and only once. The Query is done when a second node has the change.
func (n *Node) Reverse(now limit.Instant, t *Ticket, cost limit.Amount, w Waiter) *Query {
	sh := n.shardOf(t.Key)
	sh.mu.Lock()
	r := n.use(now, sh, t.Key, t.Rule())
	c := n.ownCellBeside(sh, r, &t.receipt)
	c.add(t.ReservedAt(), -cost)
	r.cached.rule = nil
	n.changed(now, sh, r, c, -cost)
	group, _ := appendGroup(nil, t.Key, entries{*c}, nil)
	c.private = false
	sh.mu.Unlock()
	return n.ask(now, &Query{key: t.Key, group: group, purpose: toKeep, waiter: w})
}

// ownCellBeside returns a cell of this process in the slice of another entry.
func (n *Node) ownCellBeside(sh *shard, r *record, other *entry) *entry {
	covered := n.cellsBeginAt(r, other.rule)
	for i := range r.entries {
		if c := &r.entries[i]; c.own && c.end == other.end && c.since >= covered && c.rule.equal(other.rule) && c.hasRoom() {
			return c
		}
	}
	return n.newCell(other.at, sh, r, other.rule)
}
