package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// The used tokens of a long limit are in its record (see package record), and its ledger only has the leases:
//
//	left = burst - recorded - leased - lapsed - lent
//
// A node writes each token into its cell under the lock of its lease, and an Ask carries the cells that the owner
// may lack. So a token stays leased until the owner's record has it.
//
// Lapsed are the tokens of leases that ended without a report. They count until the owner is sure that it has
// all cells: some time has passed, and each node of the pool has sent its entries since. The owner waits a minute for an enforcer
// that is out of reach. Lent are the tokens of allowances, see allowance.go.

// maxAskCells is the room for cells in an Ask, in bytes.
const maxAskCells = wire.MaxPayload - headerSize - 4*maxAcks - maxEntrySize - 2

// knows reports whether the owner knows enough to decide on a counter: the counter has no record (rule is nil), or this node
// has all entries of the record. If not, package record starts to fetch them.
func (n *Node) knows(now limit.Instant, key limit.Key, rule *record.Rule) bool {
	return rule == nil || n.records.Known(now, key, rule)
}

// setRule sets whether a ledger counts in a record (rule is not nil) or by itself. When a new policy changes that, the used
// tokens are carried over, so the client's quota does not reset. With a rule, it also reloads the state from the record.
func (n *Node) setRule(now limit.Instant, l *ledger, rule *record.Rule) {
	switch {
	case rule != nil && l.rule == nil:
		l.expireLeases(now)
		n.records.Raise(now, l.id.Key, rule, l.withoutCells(now))
		l.ahead = l.leased > 0
		l.lapsed = decide.State{}
	case rule == nil && l.rule != nil:
		n.leaveRecord(now, l)
	}
	l.rule = rule
	l.allowances = 0
	n.readRecord(now, l)
}

// noteCells remembers tokens that are both in this ledger and in another node's cell, so that they do not count twice when
// the ledger moves to a record. This happens when a policy that gives the limit records reaches that node before the owner.
func (l *ledger) noteCells(now limit.Instant, tokens limit.Amount) {
	if l.params.Used(l.lapsed, now) == 0 {
		l.lapsedAt = now
	}
	l.lapsed = l.params.Debit(l.lapsed, now, tokens)
}

// withoutCells returns the state of a ledger that has no record yet, minus the tokens that other nodes have recently written
// into their cells. Those tokens would count twice once the state is moved into the record.
func (l *ledger) withoutCells(now limit.Instant) decide.State {
	if now.Sub(l.lapsedAt) > earlyCellTime {
		return l.state
	}
	return l.params.Move(l.state, now, -l.params.Used(l.lapsed, now))
}

// leaveRecord copies the level of a counter's record into its ledger, so that usage is kept when the limit stops using
// records.
func (n *Node) leaveRecord(now limit.Instant, l *ledger) {
	rule := record.NewRule(l.id.Limit, l.id.Variant, *l.params, true)
	l.state = n.records.Look(now, l.id.Key, rule)
	if rule.IsLong() { // nodes use their allowances until they get the new policy too
		recallable, stranded := n.records.Granted(now, l.id.Key)
		l.state = l.params.Debit(l.state, now, recallable.Add(stranded))
	}
	l.lapsed = decide.State{}
	l.changed = true
}

// SetAdopting marks the start and end of a policy change in which limits stop using records. In between, a new ledger starts
// at the level of its former record, so a request that arrives before the call of Adopt does not find a fresh quota.
func (n *Node) SetAdopting(adopting bool) { n.adopting.Store(adopting) }

// readRecord sets the state of a ledger from its record, if it has one.
func (n *Node) readRecord(now limit.Instant, l *ledger) {
	if l.rule == nil {
		return
	}
	n.forgiveLapsed(now, l)
	if n.view.Load().owned.Has(ring.Partition(l.id.Key)) {
		l.state, l.allowances = n.records.Owned(now, l.id.Key, l.rule)
	} else {
		l.state = n.records.Look(now, l.id.Key, l.rule)
	}
	l.state = l.params.Debit(l.state, now, l.params.Used(l.lapsed, now))
}

// forgiveLapsed stops counting the tokens of leases that ended without a report, once the record shows what was really used.
// That needs the cells of all nodes, except those that package record no longer waits for. It also waits a while after the lease
// has ended, in case its node is cut off and that has not been noticed yet.
func (n *Node) forgiveLapsed(now limit.Instant, l *ledger) {
	l.expireLeases(now)
	if l.lapsed == (decide.State{}) || n.awaitsNode() {
		return
	}
	if n.records.Confirmed(now, l.id.Key, l.rule, l.lapsedAt) && now.Sub(l.lapsedAt) > lapseTime {
		l.lapsed = decide.State{}
		l.changed = true
	}
}

// awaitsNode reports whether a node does not answer, and may still report usage.
func (n *Node) awaitsNode() bool {
	v := n.view.Load()
	reached := limit.Amount(1)
	for _, p := range v.sorted {
		if !p.Reachable {
			continue
		}
		if p.silent.Load() {
			return true
		}
		reached++
	}
	isComplete := reached >= max(v.poolSize, limit.Amount(len(v.sorted)+1))
	return !isComplete && n.records.MissesHolders()
}

// needsBackup reports whether the ledger must be copied to the backup. A counter with a record needs that only if tokens were
// leased in advance. Other tokens are used at once, so a new owner learns of them from the record.
func (l *ledger) needsBackup() bool { return l.rule == nil || l.ahead }

// lapse charges tokens that a node may or may not have used, such as those of a lease that ended without a report. For a
// counter with a record the charge is provisional: it is removed when the real usage is known.
func (l *ledger) lapse(now limit.Instant, tokens limit.Amount) {
	l.chargeLeased(now, tokens)
	if l.rule != nil && tokens > 0 {
		l.lapsed = l.params.Debit(l.lapsed, now, tokens)
		l.lapsedAt = now
		l.changed = true
		l.ahead = true
	}
}

// recordReport writes into the counter's record whatever the sender of an Ask has not written to its own cell. A sender that
// does not use records yet has written neither its used tokens nor its refunds.
func (n *Node) recordReport(now limit.Instant, l *ledger, a *Ask, used, refunded limit.Amount) {
	if l.rule == nil {
		if a.Recorded {
			l.noteCells(now, used)
		}
		return
	}
	if !a.Recorded && used > 0 {
		n.records.Add(now, l.id.Key, l.rule, used)
	}
	if refunded > 0 {
		_, taken := n.records.Add(now, l.id.Key, l.rule, -refunded)
		n.records.Bill(now, l.id.Key, l.rule, -refunded-taken)
		n.records.DeferRefund(now, l.id.Key, l.rule, min(refunded+taken, l.unreported(now)))
	}
	n.readRecord(now, l)
}

// record writes a charge that was admitted or already incurred into the counter's record, if there is one that lacks it.
func (n *Node) record(now limit.Instant, c *Charge) {
	counts := c.Outcome == Admitted || (c.isDone() && !c.Unavailable)
	if c.Rule == nil || c.Cost == 0 || c.recorded != 0 || !counts {
		return
	}
	leased := c.chargedTo != toLedger && c.chargedTo != toStandalone && !n.view.Load().owned.Has(ring.Partition(c.ID.Key))
	switch {
	case c.Cost < 0:
		n.recordRefund(now, c)
	case leased: // the next Ask carries it
		c.recorded = c.Cost
		n.records.AddLeased(now, n.usedAt(now, c), c.ID.Key, c.Rule, c.Cost, c.Hold)
	case c.Hold != nil:
		n.records.Reserve(now, c.ID.Key, c.Rule, c.Cost, c.Hold)
	default:
		_, c.recorded = n.records.Add(now, c.ID.Key, c.Rule, c.Cost)
	}
}

// usedAt returns the time closest to now in the window from which the owner has leased the tokens of a charge. If they counted in
// any other window, the owner would never see its own window fill, and would lease the same tokens again and again.
//
// A Grant says when the counter resets, which is the end of the owner's window.
func (n *Node) usedAt(now limit.Instant, c *Charge) limit.Instant {
	if c.chargedTo != toLease || !c.Params.IsFixed() || (!c.Rule.IsLong() && !c.Rule.PerClient) { // see maxSkew
		return now
	}
	answer := &n.shardOf(c.ID.Key).holders.find(c.ID.Key).answer
	if now >= answer.earliestReset() { // the lease may have outlasted that window
		return now
	}
	isClose := func(a, b limit.Instant) bool { return max(a.Sub(b), b.Sub(a)) <= maxSkew }
	for _, at := range [...]limit.Instant{c.Params.WindowEnd(now), c.Params.WindowStart(now) - 1} {
		if isClose(at, now) && isClose(c.Params.WindowEnd(at), answer.resetAt) {
			return at
		}
	}
	return now
}

// awaitsRecord reports whether a refund has to wait for the owner's copy of the record. If the request cannot wait any longer,
// this node's copy has to do.
func (n *Node) awaitsRecord(now limit.Instant, c *Charge, w Waiter) bool {
	if c.Cost >= 0 || c.Rule == nil || !canWait(w) {
		return false
	}
	result := n.records.PrepareRefund(now, c.ID.Key, c.Rule, w)
	c.prepared = result == record.Done
	return result == record.Waiting
}

// recordRefund writes a refund into this node's own cells, so that no change of the owner can lose it.
func (n *Node) recordRefund(now limit.Instant, c *Charge) {
	state, recorded := n.records.Add(now, c.ID.Key, c.Rule, c.Cost)
	c.recorded = recorded
	c.onlyBilled = c.Cost - recorded
	n.records.Bill(now, c.ID.Key, c.Rule, c.onlyBilled)
	c.deferred = -max(c.onlyBilled, -limit.MaxAmount)
	if c.chargedTo == toLedger { // the owner knows all usage, except for that of leases and allowances
		c.deferred = min(c.deferred, n.shardOf(c.ID.Key).ledgers.find(c.ID.Key).unreported(now))
	}
	n.records.DeferRefund(now, c.ID.Key, c.Rule, c.deferred)
	if c.prepared {
		c.Reading = c.Params.DescribeNext(state, now)
	}
}

// unreported returns how many tokens other nodes may have used without the owner's record showing it.
func (l *ledger) unreported(now limit.Instant) limit.Amount {
	return l.leasedOrLapsed(now).Add(l.allowances)
}

func (l *ledger) leasedOrLapsed(now limit.Instant) limit.Amount {
	return l.leased.Add(l.params.Used(l.lapsed, now))
}

// hasUnreported reports whether this node has used leased tokens that the owner needs to hear about soon. That matters in two
// cases. For a counter with a record, the report also updates the owner's record. For a sliding window, a late report would
// make the tokens expire late. The result is false for a long lease, which reports only when it ends.
func (h *holder) hasUnreported() bool {
	delayMatters := h.rule != nil || h.params.Slides()
	return delayMatters && h.unreported() > 0
}

// setHolderRule sets whether a lease counts in a record (rule is not nil). When it starts to, usage that the owner may not
// have charged yet is written to the record, so that it is not lost.
func (n *Node) setHolderRule(now limit.Instant, h *holder, rule *record.Rule) {
	if rule != nil && h.rule == nil {
		tokens := limit.Amount(h.lease.unconfirmed).Add(h.standalone.owed(now))
		if now < h.lease.expiresAt { // afterwards the owner has charged the whole lease
			tokens += limit.Amount(excess(h.lease.settled, h.lease.confirmed))
		}
		if tokens > 0 {
			n.records.AddLeased(now, now, h.id.Key, rule, tokens, nil)
			h.mustAsk = true
		}
		h.endLong(now)
	}
	h.rule = rule
}

// writeAsk adds a holder's next Ask to the frame for the owner, along with the cells of the counter's record that the owner
// has not acknowledged. If the cells do not fit, the Ask reports no new usage, so those tokens stay leased until package
// record delivers the cells.
func (n *Node) writeAsk(now limit.Instant, p *peer, h *holder, out Outbox) (a Ask) {
	reported := h.lastAsk.settled
	a = h.newAsk(now)
	if h.rule == nil {
		n.frameFor(p, out).ask(h.id, &a)
		return a
	}
	extra := 0 // bytes
	if h.wantsAllowance(&a) {
		a.allowance = n.records.RequestAllowance(now, h.id.Key, h.rule)
		extra += maxAllowanceRequestSize
	}
	if h.rule.PerClient || h.rule.Variant != 0 {
		a.requests = h.rule.Params.Requests()
		a.startDay = uint8(h.rule.Params.StartDay())
		extra += maxTermsSize
	}
	var fits bool
	n.cells, h.lastAsk.cellStamp, fits = n.records.AppendUndelivered(n.cells[:0], h.id.Key, maxAskCells-extra)
	if !fits {
		a.allowance = record.AllowanceRequest{}
		a.Settled = min(a.Settled, reported)
		h.lastAsk.settled = reported
	}
	if p.frame.entries > 0 && len(p.frame.buf)+len(n.cells)+2+maxEntrySize+extra > wire.MaxPayload {
		n.send(p, out)
	}
	n.frameFor(p, out).recordedAsk(h.id, &a, n.cells)
	return a
}

// adoptUsed handles a ledger from a node whose policy does not give the limit records, while this node's policy does. It moves
// the used tokens of s into the record, and leaves only the leased ones in s.
//
// If the sender has just stopped using the record, s includes the tokens in the newest cells. A backup subtracts those tokens,
// because the cells count on top of s. If the sender is instead about to start using the record, it will write all its tokens
// there itself.
func (n *Node) adoptUsed(now limit.Instant, l *ledger, s *summary, isCopy bool) {
	if l.rule == nil || s.used <= 0 {
		return
	}
	p := l.params
	state := s.past.state(p, s.used, now)
	if p.Algorithm() == decide.Strict { // the ledger has no times for it, but the record has those of the previous copy
		known := n.records.Look(now, l.id.Key, l.rule)
		state = p.Move(known, now, s.used-p.Used(known, now))
	}
	if isCopy {
		state = p.Move(state, now, -n.records.AboveRaise(now, l.id.Key, l.rule))
	}
	n.records.Raise(now, l.id.Key, l.rule, state)
	*s = summary{leased: s.leased}
}

// UpdateRules moves the usage of existing ledgers and leases into records if their limits now use records, and updates each
// lease's rule. Call it whenever a policy change alters what Options.Rule returns.
func (n *Node) UpdateRules(now limit.Instant) {
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		sh.ledgers.each(0, sh.ledgers.slots, func(l *ledger) {
			if rule := n.ruleOf(l.id); rule != nil && l.rule == nil {
				l.rescale(now, &rule.Params)
				n.setRule(now, l, rule)
			}
		})
		sh.holders.each(0, sh.holders.slots, func(h *holder) {
			n.setHolderRule(now, h, n.ruleOf(h.id).Like(h.rule))
			if h.mustAsk {
				n.queueAsk(sh, h)
			}
		})
		sh.mu.Unlock()
	}
}

// Adopt carries a counter's usage over when its limit stops using records. The counter's ledger takes s, the state of the
// record, unless the ledger already counts more used tokens.
func (n *Node) Adopt(now limit.Instant, id estimate.ID, p *decide.Params, s decide.State) {
	sh := n.shardOf(id.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if l := n.ledger(now, sh, id, p, nil); l != nil {
		if p.Used(s, now) > p.Used(l.state, now) {
			l.state = s
		}
		n.resend(sh, l)
	}
}

// Retry resumes the requests and Asks that wait for the records of keys. Call it when these records, or the tokens of
// their allowances, have arrived. Flush then sends the answers.
func (n *Node) Retry(now limit.Instant, keys []limit.Key, out Outbox) {
	for _, k := range keys {
		sh := n.shardOf(k)
		sh.mu.Lock()
		if h := sh.holders.find(k); h != nil {
			n.sweepHolder(now, n.view.Load(), sh, h)
		}
		sh.mu.Unlock()
	}
	n.takeover.changed = true
	n.answerKeptAsks(now, out)
}

// Refresh discards the owner's last denial and level for a counter, so that a request without tokens asks again. Call it
// after changing the counter's record directly, as a settlement or a reset does. Refresh also reports used tokens at once.
// Otherwise the owner would count them as both recorded and leased when their cell arrives.
func (n *Node) Refresh(k limit.Key) {
	sh := n.shardOf(k)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if n.records != nil {
		n.records.EndAllowance(k)
	}
	if h := sh.holders.find(k); h != nil {
		h.answer.denyUntil = 0
		h.answer.at = 0
		h.answer.resetAt = 0
		if h.hasUnreported() {
			h.mustAsk = true
			n.queueAsk(sh, h)
			n.queueUrgentAsk(sh, h)
		}
	}
}
