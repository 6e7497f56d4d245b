package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// OnUnreachable says how a node decides about a counter whose owner it cannot reach. The
// zero value is LocalShare.
type OnUnreachable uint8

const (
	// LocalShare admits this node's share: 1/N of the rate in a pool of N nodes.
	LocalShare OnUnreachable = iota
	// Deny denies each request.
	Deny
	// Admit admits each request.
	Admit
)

// Outcome is the result of a Charge. The zero value is Denied.
type Outcome uint8

// The outcomes.
const (
	Denied Outcome = iota
	Admitted
	// Pending means that the node asks the owner, and wakes the Waiter after the answer.
	Pending
)

// Charge is the cost of one request for one exactly shared counter. Take fills in the result.
type Charge struct {
	ID            estimate.ID
	Params        *decide.Params
	OnUnreachable OnUnreachable
	Cost          limit.Amount // in tokens; 0 only checks that one is left, and a negative cost is a refund

	// Rule is set if Options.Records has the used tokens of the counter.
	Rule *record.Rule

	// Hold is set if the cost is an estimate that a settlement will replace. Take then writes it into the record as a
	// reservation. Hold needs Rule.
	Hold *record.Hold

	// Reserve means that the work is still to come: Take charges the cost only if it admits it, even
	// with decide.Params.ChargeAlways.
	Reserve bool

	// Done means that the cost is already incurred. Take charges it even if no tokens are left, as with
	// decide.Params.ChargeAlways.
	Done bool

	// DeniedAt is when an earlier attempt of this request was denied, or 0. Only a later answer of the owner denies it again.
	DeniedAt limit.Instant

	Outcome Outcome        // result of Take or Look
	Reading decide.Reading // state of the counter after it

	// Unavailable means that Take has denied without knowing the count: the owner did not answer, or a
	// store is full.
	Unavailable bool

	// Forgiven means that OnUnreachable has admitted the cost, and that the owner will never charge it. So no part of it may be
	// refunded.
	Forgiven bool

	chargedTo  chargedTo
	generation uint32       // of the lease, or the serial of the allowance
	prepared   bool         // this node has fetched the owner's copy of the record for this refund
	recorded   limit.Amount // tokens added to the record
	onlyBilled limit.Amount // the part of a refund that the record could not take
	deferred   limit.Amount // the part of onlyBilled that is refunded if the matching usage arrives soon
	taken      limit.Amount // from a ledger or a local share; a refund gives back at most what was used
	before     decide.State // of the ledger, if chargedTo is toLedger
}

// chargedTo says where an admitted charge was counted, so that Undo refunds it there.
type chargedTo uint8

const (
	notCharged chargedTo = iota
	toLedger
	toLease
	toStandalone
	toRecord // at the owner, without its ledger
	toAllowance
)

// Take charges one counter. If only the owner can decide, the outcome is Pending, and w is
// woken when Take should be called again. With a nil w the request does not wait: it is denied.
// With GivesUp, OnUnreachable decides instead of the owner. Take may be called from any number
// of goroutines.
//
// With decide.Params.ChargeAlways, Take charges a cost above 0 in any case, unless it is a
// reservation. The outcome is then never Pending, and Undo has no effect.
func (n *Node) Take(now limit.Instant, c *Charge, w Waiter) {
	sh := n.shardOf(c.ID.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	c.chargedTo = notCharged
	c.Unavailable = false
	c.Forgiven = false
	c.recorded = 0
	c.onlyBilled = 0
	c.prepared = false
	c.deferred = 0
	sh.latest.Note(now)
	n.takeLocked(now, sh, c, w)
	n.record(now, c)
}

func (n *Node) takeLocked(now limit.Instant, sh *shard, c *Charge, w Waiter) {
	// Load the view under the lock. A change stores the new view before it locks the ledgers to
	// hand them over, so a ledger that was sent is never charged.
	v := n.view.Load()
	p := ring.Partition(c.ID.Key)
	lacks := n.lacksRecord(c.Rule)
	suitsAllowance := !lacks && n.suitsAllowance(c)
	if v.owned.Has(p) && !lacks && !n.watchdog.Frozen(now) && n.knows(now, c.ID.Key, c.Rule) {
		if !suitsAllowance || !n.takeOwned(now, sh, c) {
			n.takeFromLedger(now, sh, c, w)
		}
		return
	}
	if suitsAllowance && n.takeAllowed(now, sh, c) {
		return
	}
	h := n.holder(now, sh, c)
	if h == nil {
		c.denyFull(sh)
		return
	}
	owner, unreachable := v.owner(p)
	h.registerWith(now, owner, &n.generations)
	if h.lease.long && (h.lastAsk.epoch != v.epoch || n.watchdog.Frozen(now)) {
		h.endLong(now)
	}
	if c.isDone() {
		n.chargeDone(now, sh, h, c)
		if lacks || h.answer.limitGone {
			c.denyUnknown()
		}
		return
	}
	if h.waiters.retries > 0 && !canWait(w) {
		h.waiters.giveUp(c.Cost)
	}
	ownerCannotDecide := unreachable || lacks || h.answer.limitGone || h.standalone != nil
	withoutOwner := ownerCannotDecide && !h.lease.covers(now, c.Cost)
	if !withoutOwner {
		if n.awaitsRecord(now, c, w) {
			c.Outcome = Pending
			return
		}
		withoutOwner = !c.takeFromLease(now, h, w, &sh.decided)
	}
	if withoutOwner {
		sh.decided.Alone++
		n.anyStandalone.Store(true)
		n.takeStandalone(now, sh, h, c, v.sharers)
		sh.trackActive(h)
	}
	// A refund at another node must not overtake the charge that it is for, nor the client's next request a refund.
	isLarge := c.chargedTo == toLease && c.Cost > max(1, c.Params.Burst()/largeCostPart)
	h.mustAsk = h.mustAsk || isLarge
	if h.shouldAsk(now, v.poolSize) || h.hasReport(v.poolSize) {
		n.queueAsk(sh, h)
	}
	if c.Outcome == Pending && !suitsAllowance {
		h.waiters.needLease = true
	}
	mustReportNow := isLarge || c.Cost < 0 || c.chargedTo == toLease && isTight(c.Params)
	if c.Outcome == Pending && h.answer.deferrals <= quickDeferrals || c.prepared || mustReportNow {
		n.queueUrgentAsk(sh, h)
	}
}

// takeFromLease decides with the leased tokens, or makes the request wait for the owner. It
// returns false, and has decided nothing, if only the owner can decide and the request gives
// up.
func (c *Charge) takeFromLease(now limit.Instant, h *holder, w Waiter, d *Decided) bool {
	c.Outcome = h.take(now, c.Cost)
	if c.Outcome == Denied && c.DeniedAt != 0 && h.answer.at <= c.DeniedAt && !h.answer.ownerFull {
		c.Outcome = Pending
	}
	switch {
	case c.Outcome == Admitted:
		d.Leased++
		c.chargedTo = toLease
		c.generation = h.lease.generation
	case c.Outcome == Denied && h.answer.ownerFull:
		d.Full++
		c.Unavailable = true
	case c.Outcome == Denied:
		d.Leased++
	case !canWait(w) && h.ownerDefers(now): // the owner can be reached, so OnUnreachable must not admit the request
		d.Leased++
		c.Outcome = Denied
	case w == Waiter(GivesUp{}):
		return false
	case w != nil:
		d.Asked++
		h.wait(w, c.Cost)
	default:
		d.Late++
		c.Outcome = Denied
		c.Unavailable = true
	}
	c.Reading = h.reading(now, c.Outcome == Denied, c.Cost)
	return true
}

// takeStandalone decides a request without the counter's owner. Depending on c.OnUnreachable, it denies the request, admits
// it, or checks it against this node's equal share of the limit.
func (n *Node) takeStandalone(now limit.Instant, sh *shard, h *holder, c *Charge, poolSize limit.Amount) {
	h.usedAt = now
	if c.OnUnreachable == Deny {
		c.Outcome = Denied
		c.Reading = decide.Reading{RetryAfter: silentAfter}
		c.Unavailable = true
		return
	}
	now = sh.latest.TimeFor(c.Params, now)
	if h.standalone == nil {
		h.standalone = newStandalone(now, c.Params, poolSize, n.firstShare(now, sh, h, poolSize))
		h.lease.generation = 0 // register again afterwards: the owner may forget the lease in the meantime
	}
	s := h.standalone
	if *s.limit != *c.Params {
		s.setLimit(now, c.Params, poolSize, n.firstShare(now, sh, h, poolSize))
	}
	_, admitted := s.params.Take(s.state, now, c.Cost)
	c.Outcome = Denied
	if admitted || c.OnUnreachable == Admit {
		c.taken = takenBy(c.Cost, &s.params, s.state, now)
		s.charge(now, c.Cost)
		if n.keepsDebt(c.ID) { // clients need not repay what OnUnreachable has allowed
			s.unreported = 0
			c.Forgiven = true
		}
		c.Outcome = Admitted
		c.chargedTo = toStandalone
	}
	c.Reading = s.params.DescribeNext(s.state, now)
	if c.Outcome == Denied {
		c.Reading.RetryAfter = min(s.params.RetryAfter(s.state, now, c.Cost), maxDenial)
		c.Unavailable = true
	}
}

// lastLeft returns a counter's last known level, based on its record, a local ledger, or a Grant from the current window. If
// none of them gives a level, it returns the whole burst and false.
func (n *Node) lastLeft(now limit.Instant, sh *shard, h *holder) (left limit.Amount, known bool) {
	left = h.params.Burst()
	l := sh.ledgers.find(h.id.Key)
	if h.rule != nil {
		used := h.params.Used(n.records.Look(now, h.id.Key, h.rule), now)
		l = nil
		left = max(0, left-used)
		known = used > 0
	} else if l != nil { // this node was the owner, or is the backup
		l.rescale(now, h.params)
		left = max(0, l.left(now))
		known = true
	}
	hasOwnLedger := l != nil && !l.isCopy
	answeredInWindow := h.answer.at != 0 && h.params.WindowEnd(h.answer.at) > now
	if answeredInWindow && !hasOwnLedger {
		left = min(left, h.answer.left)
		known = true
	}
	return left, known
}

// takeFromLedger decides and charges a request for a counter that this node owns, so no lease is needed. If leases or
// allowances have to be recalled first, the outcome is Pending, and w is woken later.
func (n *Node) takeFromLedger(now limit.Instant, sh *shard, c *Charge, w Waiter) {
	l := n.ledger(now, sh, c.ID, c.Params, c.Rule)
	if l == nil {
		c.denyFull(sh)
		return
	}
	l.activate(now)
	now = sh.latest.TimeFor(c.Params, now)
	if l.lacksTokens(now, c) && n.recallForOwner(now, sh, l, c) && n.awaitRecall(now, sh, l, c, w) {
		return
	}
	sh.decided.Here++
	c.Outcome = Denied
	c.taken = takenBy(c.Cost, l.params, l.state, now)
	c.before = l.state
	switch {
	case c.isDone():
		if l.chargeDone(now, c.Cost) {
			c.Outcome = Admitted
		}
	case l.take(now, c.Cost):
		c.Outcome = Admitted
		c.chargedTo = toLedger
	}
	c.Reading = c.Params.DescribeNext(l.visibleState(now), now)
	if c.Outcome == Denied {
		c.Reading.RetryAfter = l.retryAfter(now, c.needs())
	}
	n.queueCopy(sh, l)
}

// lacksTokens reports whether a request at the owner needs more tokens than are left, and could pass with a full counter.
func (l *ledger) lacksTokens(now limit.Instant, c *Charge) bool {
	if c.Cost < 0 || c.isDone() || c.Cost > l.params.Burst() {
		return false
	}
	l.expireLeases(now)
	return c.needs() > l.left(now)
}

// Look sets c.Outcome and c.Reading to what Take would decide now, but charges nothing. If another node owns the counter,
// Look uses the last known level instead of asking the owner.
func (n *Node) Look(now limit.Instant, c *Charge) {
	sh := n.shardOf(c.ID.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	now = sh.latest.TimeFor(c.Params, now)
	left := c.Params.Burst()
	visible := decide.State{}
	l, h := sh.ledgers.find(c.ID.Key), sh.holders.find(c.ID.Key)
	switch {
	case l != nil && (c.Rule == nil || !l.isCopy):
		l = n.ledger(now, sh, c.ID, c.Params, c.Rule)
		left = l.visibleLeft(now)
		visible = l.visibleState(now)
	default:
		l = nil
		if c.Rule != nil {
			visible = n.records.LookAllowed(now, c.ID.Key, c.Rule)
			left = left.Sub(c.Params.Used(visible, now))
		}
		if h != nil && now < min(h.answer.resetAt, c.Params.WindowEnd(h.answer.at)) { // with a debt, the reset is in a later window
			h.lease.expire(now)
			told := min(left, max(0, h.answer.left.Add(h.lease.held())+c.Params.Burst()-h.lastAsk.burst))
			visible = c.Params.Debit(visible, now, left-told)
			left = told
		}
	}
	if c.Rule != nil {
		_, stranded := n.records.Granted(now, c.ID.Key)
		stranded = min(stranded, max(0, left))
		visible = c.Params.Debit(visible, now, stranded)
		left -= stranded
	}
	if c.needs() > left && c.Cost >= 0 {
		c.Outcome = Denied
		c.Reading = c.Params.Describe(visible, now)
		if l != nil {
			c.Reading.RetryAfter = l.retryAfter(now, c.needs())
		} else {
			c.Reading.RetryAfter = c.Params.RetryAfter(visible, now, c.Cost)
		}
		return
	}
	c.Outcome = Admitted
	c.Reading = c.Params.DescribeNext(c.Params.Move(visible, now, c.Cost), now)
}

// needs returns the tokens that must be left to admit the charge.
func (c *Charge) needs() limit.Amount {
	if c.Params.ChargesAlways() && !c.Reserve {
		return 1
	}
	return max(1, c.Cost)
}

// denyFull denies a request because this node has no room for another counter.
func (c *Charge) denyFull(sh *shard) {
	sh.decided.Full++
	c.Outcome = Denied
	c.Reading = decide.Reading{RetryAfter: Patience}
	c.Unavailable = true
}

// takenBy returns how many tokens charging cost to s really moves, so that Undo can reverse exactly that. The result is cost
// itself, except that a refund (a negative cost) gives back no more than is used.
func takenBy(cost limit.Amount, p *decide.Params, s decide.State, now limit.Instant) limit.Amount {
	if cost >= 0 {
		return cost
	}
	return max(cost, -p.Used(s, now))
}

// Undo refunds an admitted charge, because another limit of the same request has denied it.
func (n *Node) Undo(now limit.Instant, c *Charge) {
	sh := n.shardOf(c.ID.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	l, h := sh.ledgers.find(c.ID.Key), sh.holders.find(c.ID.Key)
	switch {
	case c.chargedTo == toLedger && l != nil:
		l.undo(now, c)
		n.queueCopy(sh, l)
	case c.chargedTo == toLease && h != nil:
		h.undo(now, c.generation, c.Cost)
	case c.chargedTo == toStandalone && h != nil && h.standalone != nil:
		h.standalone.charge(now, -c.taken)
	}
	if c.Hold != nil {
		n.records.Release(now, c.Hold, 0)
	} else if c.chargedTo != notCharged && c.recorded != 0 {
		n.records.Revert(now, c.ID.Key, c.Rule, c.recorded)
	}
	if c.chargedTo == toAllowance {
		n.records.UndoAllowed(c.ID.Key, c.generation, c.recorded)
	}
	if c.onlyBilled != 0 {
		n.records.Bill(now, c.ID.Key, c.Rule, -c.onlyBilled)
		n.records.CancelRefund(c.ID.Key, c.deferred)
	}
	if c.prepared {
		n.records.NoteFreshCopy(now, c.ID.Key)
	}
	c.chargedTo = notCharged
	c.prepared = false
	c.recorded = 0
	c.onlyBilled = 0
}

// undo refunds a charge. A small sliding window would keep the time of that charge as its last use, so it gets its earlier state
// back, unless it has changed since.
func (l *ledger) undo(now limit.Instant, c *Charge) {
	canRestore := l.params.Algorithm() == decide.Sliding && l.state == l.params.Debit(c.before, now, c.taken)
	l.charge(now, -c.taken)
	if canRestore && c.taken > 0 {
		l.state = c.before
	}
}

// KeepForRetry keeps the leased token that has admitted a cost of 0, because the request is waiting for another counter and will
// try again. Take normally gives such a token back at once. A request with two counters might then never hold a token of both at
// the same time.
func (n *Node) KeepForRetry(now limit.Instant, key limit.Key) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if h := sh.holders.find(key); h != nil && h.lease.unsent > 0 {
		h.lease.unsent--
		h.lease.returned--
		h.answer.left--
		h.lease.expire(now)
		sh.trackActive(h)
	}
}
