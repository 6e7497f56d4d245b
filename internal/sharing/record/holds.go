package record

import (
	"hash/fnv"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// Ticket identifies the hold of one counter. It has all that any node needs to settle the hold.
type Ticket struct {
	Key     limit.Key
	receipt entry // with the estimate in charged, and the deadline in time

	// Unused means that the request never reached the application, and that no caller has the ticket. Its settlement is then
	// never repeated, so a cost of 0 needs no receipt.
	Unused bool

	// Alternative is nil unless the limit has credits, and the real cost may choose the other payer.
	Alternative *Alternative
}

// Rule returns the rule under which the ticket's tokens were reserved.
func (t *Ticket) Rule() *Rule { return t.receipt.rule }

// Estimate returns the reserved tokens.
func (t *Ticket) Estimate() limit.Amount { return t.receipt.charged }

// Deadline returns when the hold expires, unless it is renewed.
func (t *Ticket) Deadline() limit.Instant { return t.receipt.time }

// ID identifies the hold among those of all counters. It has the same owner as the counter.
func (t *Ticket) ID() limit.Key {
	h := fnv.New64a()
	h.Write(appendUvarints(nil, t.Key.Lo, t.receipt.writer, uint64(t.receipt.since), uint64(t.receipt.number)))
	return limit.Key{Hi: t.Key.Hi, Lo: h.Sum64()}
}

// ReservedAt returns the time of the reservation.
func (t *Ticket) ReservedAt() limit.Instant { return t.receipt.at }

// Lapsed reports whether it is too late to settle the hold.
func (t *Ticket) Lapsed(now limit.Instant) bool {
	return now.Sub(t.receipt.at) > SettleTime && now > t.receipt.time
}

// AppendTicket appends the binary form of a ticket: a group with its receipt, and one with a cell for its Alternative.
func AppendTicket(b []byte, t *Ticket) []byte {
	b = appendGroups(b, t.Key, entries{t.receipt}, nil)
	if a := t.Alternative; a != nil {
		b = appendGroups(b, a.Key, entries{a.asEntry(t)}, nil)
	}
	return b
}

// ParseTickets decodes a sequence of tickets written by AppendTicket. It returns ErrMalformed for invalid bytes.
func ParseTickets(b []byte) (all []Ticket, err error) {
	var d decoder
	for r := wire.NewReader(b); r.Len() > 0; {
		key, rs := d.group(&r, nil)
		switch last := len(all) - 1; {
		case r.Failed() || len(rs) != 1 || isUnknown(rs[0]):
			return nil, ErrMalformed
		case rs[0].kind == receipt:
			all = append(all, Ticket{Key: key, receipt: rs[0]})
		case rs[0].kind == cell && last >= 0 && all[last].Alternative == nil:
			all[last].Alternative = &Alternative{Payer{key, rs[0].rule}, rs[0].charged}
		default:
			return nil, ErrMalformed
		}
	}
	return all, nil
}

// Hold says that a charge is a reservation. The tokens enter the record as a hold right away, and are never plain usage first.
// If another node got a copy that showed them as used, a settlement would add the real cost on top instead of replacing them.
type Hold struct {
	Deadline limit.Instant // when the tokens stop counting
	Keeps    bool          // they count after the deadline too

	Ticket *Ticket // nil until the tokens are charged
}

// Reserve charges an estimate as a hold without checking the limit, and sets h.Ticket, with which any node can settle it. The
// estimate may be 0.
func (n *Node) Reserve(now limit.Instant, key limit.Key, rule *Rule, estimate limit.Amount, h *Hold) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	n.addHold(now, sh, n.use(now, sh, key, rule), rule, estimate, h)
}

// addHold adds a hold for an estimate to this process's cell, and sets h.Ticket. The record must come from Node.use, which
// updates its cached level.
func (n *Node) addHold(now limit.Instant, sh *shard, r *record, rule *Rule, estimate limit.Amount, h *Hold) {
	c := n.ownCell(now, sh, r, rule)
	estimate = min(estimate, rule.maxEstimate())
	if c.details == nil {
		c.details = &details{}
	}
	c.add(now, 0)
	c.holds = append(c.holds, hold{c.version, h.Keeps, estimate, h.Deadline})
	if !rule.OnlyBills() {
		r.cached.state = rule.Params.Move(r.cached.state, now, estimate)
		r.cached.validUntil = min(r.cached.validUntil, h.Deadline)
	}
	h.Ticket = newTicket(r.key, c, &c.holds[len(c.holds)-1], min(now, c.end-1))
	n.changed(now, sh, r, c, estimate)
	n.countHold(sh, rule, 1)
}

func newTicket(key limit.Key, c *entry, h *hold, reservedAt limit.Instant) *Ticket {
	return &Ticket{Key: key, receipt: entry{
		kind: receipt, rule: c.rule, end: c.end, since: c.since, writer: c.writer, number: h.number, version: settled,
		at: reservedAt, charged: h.estimate, time: h.deadline,
	}}
}

// Grow raises a hold's estimate to the given amount, even if too few tokens are left. Call it only before the ticket is handed
// out.
func (n *Node) Grow(now limit.Instant, t *Ticket, estimate limit.Amount) {
	n.with(t.Key, func(sh *shard, r *record) {
		c := r.entries.sibling(&t.receipt, 0)
		if c == nil || c.hold(t.receipt.number) == nil { // a reset has voided it
			return
		}
		h := c.hold(t.receipt.number)
		more := min(estimate, c.rule.maxEstimate()) - h.estimate
		c.version++
		t.receipt.charged = h.estimate + more
		h.estimate += more
		r.cached.rule = nil
		n.changed(now, sh, r, c, more)
	})
}

// Defer charges an estimate for work that goes on after its request, such as a model's background response. name identifies
// the work, so that any node can settle it later. It returns false if the name is in use.
//
// The estimate is a hold that stays charged after its deadline, in a cell whose writer is the name. So other nodes treat it like
// the hold of a process that has died.
func (n *Node) Defer(now limit.Instant, key limit.Key, rule *Rule, name uint64, estimate limit.Amount, deadline limit.Instant) bool {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.use(now, sh, key, rule)
	if slices.ContainsFunc(r.entries, func(c entry) bool { return c.writer == name }) {
		return false
	}
	sh.since = max(now, r.entries.coveredUntil(), limit.Instant(n.cellsFrom.Load()), sh.since+1, imported+1)
	c := entry{kind: cell, rule: rule, end: rule.sliceEnd(now), since: sh.since, writer: name, at: now, version: 1}
	c.details = &details{holds: []hold{{c.version, true, min(estimate, rule.maxEstimate()), deadline}}}
	return n.merge(now, sh, r, entries{c}, self)
}

// Deferred returns a ticket to settle the estimate that Defer has charged for the background work identified by name. It
// returns nil if this node's copy of the record lacks that estimate.
func (n *Node) Deferred(key limit.Key, name uint64) (t *Ticket) {
	n.inspect(key, func(_ *shard, r *record) {
		for i := range r.entries {
			if c := &r.entries[i]; c.kind == cell && c.writer == name && len(c.openHolds()) > 0 {
				t = newTicket(key, c, &c.holds[0], c.at)
			}
		}
	})
	return t
}

// Release settles a hold with cost directly in this process's cell, and clears h.Ticket. Use it only if the ticket was never
// handed out, so that no other node can settle it. It does nothing if h or its ticket is nil.
func (n *Node) Release(now limit.Instant, h *Hold, cost limit.Amount) {
	if h == nil || h.Ticket == nil {
		return
	}
	n.with(h.Ticket.Key, func(sh *shard, r *record) { n.release(now, sh, r, h.Ticket, cost) })
	h.Ticket = nil
}

func (n *Node) release(now limit.Instant, sh *shard, r *record, t *Ticket, cost limit.Amount) {
	in := t.receipt
	in.charged = cost
	sh.activate(r)
	r.cached.rule = nil
	n.absorb(now, sh, r, &in, cost-t.Estimate())
}

// Settle replaces a hold by its real cost, even after its deadline. If a hold is settled more than once, the earliest call
// wins, by the clocks of the nodes that were called; on a tie, the higher cost does. But once the hold's writer has folded a
// cost into its cell, that cost can no longer change.
//
// The returned Query is done when a second node has the receipt. isNew is false if this node already knew that the hold was
// settled.
func (n *Node) Settle(now limit.Instant, t *Ticket, cost limit.Amount, w Waiter) (q *Query, isNew bool) {
	if t.Unused && cost == 0 && n.withdraw(now, t) {
		q = new(Query)
		q.finish(Done)
		return q, true
	}
	in := t.receipt
	in.version = settled
	in.charged = min(max(0, cost), in.rule.maxCount())
	in.time = now
	return n.writeReceipt(now, t.Key, in, w)
}

// Renew moves the deadline of a hold, but never to an earlier time. The Query is done when a second node has the new
// deadline.
func (n *Node) Renew(now limit.Instant, t *Ticket, deadline limit.Instant, w Waiter) *Query {
	in := t.receipt
	in.version = renewed
	in.charged = 0
	in.time = deadline
	q, _ := n.writeReceipt(now, t.Key, in, w)
	return q
}

func (n *Node) writeReceipt(now limit.Instant, key limit.Key, in entry, w Waiter) (q *Query, isNew bool) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	r := n.open(now, sh, key, in.rule)
	sh.activate(r)
	r.usedAt = now
	isNew = n.merge(now, sh, r, entries{in}, self)
	send := entries{in}
	if known := r.entries.sibling(&in, in.number); known != nil {
		send[0] = *known
	} else if c := r.entries.sibling(&in, 0); c != nil { // it has absorbed the first settlement
		send[0] = *c
	}
	group, _ := appendGroup(nil, key, send, nil)
	sh.mu.Unlock()
	return n.ask(now, &Query{key: key, group: group, purpose: toKeep, waiter: w}), isNew
}

// receiveReceipt acts on a receipt that is new to a record.
func (n *Node) receiveReceipt(now limit.Instant, sh *shard, r *record, in *entry) {
	if c := r.entries.sibling(in, 0); c != nil {
		c.private = false // without the cell, a repeated settlement would count
	}
	if !n.awaitsOtherPools(now, r, in) {
		n.absorb(now, sh, r, in, 0)
	}
}

// absorb makes a settlement permanent: it replaces the hold in this process's cell by the cost from the given receipt, and
// drops the receipt. It ignores renewals, and holds of other processes. The argument tokens is the rough size of the change,
// which decides how soon it is sent.
func (n *Node) absorb(now limit.Instant, sh *shard, r *record, in *entry, tokens limit.Amount) {
	c := r.entries.sibling(in, 0)
	if in.version != settled || c == nil || !c.own || c.hold(in.number) == nil {
		return
	}
	c.holds = slices.DeleteFunc(c.holds, func(h hold) bool { return h.number == in.number })
	c.version++
	c.charge(in.charged)
	n.countHold(sh, c.rule, -1)
	if n.dropIfEmpty(r, c) {
		return
	}
	n.changed(now, sh, r, c, tokens)
	i, _ := r.entries.find(c)
	r.entries.dropAbsorbed(i)
}

// otherPoolsTime is how long a settlement takes at most from another pool to the writer of its hold, without faults.
const otherPoolsTime = 2 * limit.Second

// awaitsOtherPools reports whether it is too early to fold the settlement of a Global limit into its cell, which cannot be
// undone. The first settlement must win, and an earlier one may still arrive from another pool. A cell that is full of holds
// does not wait, so that a busy client needs no more entries.
func (n *Node) awaitsOtherPools(now limit.Instant, r *record, in *entry) bool {
	s := n.stored.Load()
	if s == nil || !s.Shared || !s.GlobalLimits[in.rule.Limit] || now.Sub(in.time) >= otherPoolsTime {
		return false
	}
	c := r.entries.sibling(in, 0)
	return c != nil && len(c.openHolds()) < maxHolds
}

// absorbDue folds settlements into this process's cells once no earlier settlement is expected from another pool. It reports
// whether any still have to wait.
func (n *Node) absorbDue(now limit.Instant, sh *shard, r *record) (waits bool) {
	for i := len(r.entries) - 1; i >= 0; i-- { // absorb removes the receipt
		in := r.entries[i]
		if in.kind != receipt || in.version != settled || in.writer != n.writer {
			continue
		}
		if n.awaitsOtherPools(now, r, &in) {
			waits = true
		} else {
			n.absorb(now, sh, r, &in, 0)
		}
	}
	return waits
}

// HoldState is what has happened to a hold.
type HoldState uint8

// The states of a hold.
const (
	Open HoldState = iota
	Settled
	Expired
)

// StateOf returns whether a hold is open, settled or expired, by this node's copy of its record. Call Fetch first to bring the
// copy up to date.
func (n *Node) StateOf(now limit.Instant, t *Ticket) HoldState {
	state := Open
	deadline := t.receipt.time
	n.inspect(t.Key, func(_ *shard, r *record) {
		c, known := r.entries.sibling(&t.receipt, 0), r.entries.sibling(&t.receipt, t.receipt.number)
		switch {
		case c != nil && c.absorbed(t.receipt.number), known != nil && known.version == settled:
			state = Settled
		case c == nil && !t.Rule().OnlyBills() && r.entries.inCheckpoint(&t.receipt) && now < deadline: // an open hold would have kept its cell
			state = Settled
		case known != nil:
			deadline = max(deadline, known.time)
		}
	})
	if state == Open && (now >= deadline || now.Sub(t.receipt.at) > SettleTime) {
		return Expired
	}
	return state
}

// OwnedHolds returns the open holds of the records that this node owns, so that the engine can move them when a limit loses
// its records. With onlyOwn, it returns only those that this process has made. It omits holds that are older than the latest
// checkpoint, because they were already moved when the limit last lost its records.
func (n *Node) OwnedHolds(now limit.Instant, onlyOwn bool) (all []Hold) {
	v := n.view.Load()
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		for _, r := range sh.holding {
			for c, h := range r.entries.unsettled {
				isWanted := v.owns(r.key) && (c.own || !onlyOwn)
				stillCounts := now < h.deadline && c.since >= r.entries.coveredUntil() && !c.rule.OnlyBills()
				if isWanted && stillCounts {
					all = append(all, Hold{h.deadline, h.keeps, newTicket(r.key, c, &h, c.at)})
				}
			}
		}
		sh.mu.Unlock()
	}
	return all
}

// withoutOpenHolds returns a copy without the holds that have not expired.
func (rs entries) withoutOpenHolds(now limit.Instant) entries {
	out := slices.Clone(rs)
	for i := range out {
		if c := &out[i]; len(c.openHolds()) > 0 {
			c.details = &details{holds: slices.DeleteFunc(slices.Clone(c.holds), func(h hold) bool {
				deadline, open := rs.deadline(c, &h)
				return open && now < deadline
			})}
		}
	}
	return out
}

// unsettled yields each hold that is not settled, with its cell and its latest deadline.
func (rs entries) unsettled(yield func(*entry, hold) bool) {
	for i := range rs {
		for _, h := range rs[i].openHolds() {
			var open bool
			h.deadline, open = rs.deadline(&rs[i], &h)
			if open && !yield(&rs[i], h) {
				return
			}
		}
	}
}
