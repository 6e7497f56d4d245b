package lease

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// ledger is the owner's state of one counter. A copy of it at another node is a ledger, too.
//
//	left = burst - used - leased
//
// For example, a limit has a burst of 100, 30 tokens are used and other nodes hold 50: 20
// tokens are left. Refill lowers only the used tokens.
//
// Invariants: leased is the sum over all balances, and a grant never lowers left below 0.
type ledger struct {
	id     estimate.ID
	params *decide.Params
	state  decide.State // used tokens, without the leased ones

	// rule is nil unless the counter has a record, from which state is then read at each use. With a record, lapsed has the
	// tokens of leases that ended without a report. Without one, it has the tokens that other nodes have already written
	// into cells, see noteCells.
	rule     *record.Rule
	lapsed   decide.State
	lapsedAt limit.Instant

	balances   []balance
	leased     limit.Amount // tokens that other nodes hold, not known to be used
	allowances limit.Amount // tokens that are withheld for allowances; read from the record at each use

	promised limit.Amount // tokens that waiting requests want, see wait.go
	spent    limit.Amount // all tokens that charge has counted

	localDemand demandMeter // of requests at the owner itself
	throttle    throttle    // limits these requests
	usedAt      limit.Instant
	startedAt   limit.Instant // when this node created the ledger or received its last copy

	// ranShortAt is when the latest recall began. If denied is set, it is instead when the counter became contended. See
	// recall.go.
	ranShortAt limit.Instant

	sentAt     limit.Instant // when it was last sent
	copySource int32         // node that sent the copy
	copySeq    uint32        // number of the frame with the copy

	// The small fields stay together, because padding would take memory for each client.
	earlyRefund uint32 // tokens, see keepEarlyRefund

	denied       bool // the client has used up its tokens since the latest recall began
	recallQueued bool // is in queues.newRecalls or queues.recalls
	keepsDebt    bool // the cost of finished work may overdraw the counter, see chargeDebt
	isCopy       bool // another node owns the counter
	earlyCopy    bool // the copy arrived while the view of this node had another backup
	pureCopy     bool // all its counts come from copySource, so a later version from there replaces it
	ahead        bool // with a record, the backup needs copies: a node holds tokens ahead of its requests, or did at the last copy
	changed      bool // the backup, or the new owner, needs this version
	queued       bool // is in queues.copies
	unsaved      bool // is in queues.unsaved
}

// unregistered is the node number of a placeholder balance, which has the tokens that the previous
// owner leased. Nodes that hold such tokens register them with the new owner. The rest counts
// as used after Term, when all of these leases have ended.
const unregistered = -1

// balance is the part of a ledger that belongs to one node. Its counts are cumulative within a
// generation of the node's lease, see Ask.
type balance struct {
	node       int32
	generation uint32
	granted    uint64
	settled    uint64 // used, or leased when the lease ended
	returned   uint64 // unused
	refunded   uint64 // by clients
	owed       uint64 // admitted standalone
	expiresAt  limit.Instant
	demand     float64       // tokens per second
	askedAt    limit.Instant // when the node last asked
	credit     float32       // fraction of a token that the last grant left out
	ahead      bool          // after that grant, it had tokens that its waiting requests did not need
}

// gone returns the granted tokens that the node no longer holds.
func (b *balance) gone() uint64 { return b.settled + b.returned }

// leased returns the tokens that the node holds, or used without reporting them yet.
func (b *balance) leased() limit.Amount { return limit.Amount(b.granted - b.gone()) }

// chargeOwed charges tokens that another node admitted standalone, but at most those that
// are left. Charging more would deny clients for tokens that the policy (OnUnreachable)
// allowed. With ChargeAlways, it charges all of them.
func (l *ledger) chargeOwed(now limit.Instant, owed uint64) {
	tokens := limit.Amount(owed)
	if l.keepsDebt {
		l.chargeDebt(now, tokens)
		return
	}
	if !l.params.ChargesAlways() {
		tokens = min(tokens, max(0, l.unleased(now)))
	}
	l.charge(now, tokens)
}

// unleased returns the tokens that are not used, leased or in allowances. It is negative when the limit
// was lowered, or when a charge was larger than the level.
func (l *ledger) unleased(now limit.Instant) limit.Amount {
	return l.params.Burst().Sub(l.params.Used(l.state, now)).Sub(l.leased).Sub(l.allowances)
}

// left returns the tokens that a new request can have: those not used, leased or promised to queued requests. It may be
// negative.
func (l *ledger) left(now limit.Instant) limit.Amount { return l.unleased(now).Sub(l.promised) }

// visibleLeft returns the tokens that a client is told to have left. It includes allowances, because the owner can recall them.
func (l *ledger) visibleLeft(now limit.Instant) limit.Amount { return l.left(now).Add(l.allowances) }

// leasedState returns the state with leases and allowances counted as used.
func (l *ledger) leasedState(now limit.Instant) decide.State {
	return l.params.Move(l.state, now, l.leased.Add(l.allowances))
}

// visibleState returns the state from which clients learn their remaining tokens and reset time. Tokens that are leased, or
// promised to queued requests, count as used, because a new request cannot have them.
func (l *ledger) visibleState(now limit.Instant) decide.State {
	return l.params.Move(l.state, now, l.leased.Add(l.promised))
}

// take charges a request at the owner itself, and reports whether it was admitted.
func (l *ledger) take(now limit.Instant, cost limit.Amount) bool {
	l.expireLeases(now)
	l.localDemand.count(now, max(0, cost))
	l.usedAt = now
	if cost >= 0 && !l.admitsLocal(now, cost) {
		return false
	}
	l.keepEarlyRefund(now, -cost)
	l.charge(now, cost)
	return true
}

// admitsLocal reports whether a request at the owner finds its tokens, and may take them ahead of other nodes.
func (l *ledger) admitsLocal(now limit.Instant, cost limit.Amount) bool {
	left := l.left(now)
	if max(1, cost) > left {
		return false
	}
	return l.params.ChargesAlways() || !l.isContended(now) || l.allowsLocal(now, left, cost)
}

// charge counts cost tokens as used, without checking the limit. A negative cost refunds them.
func (l *ledger) charge(now limit.Instant, cost limit.Amount) {
	if cost != 0 {
		l.state = l.params.Move(l.state, now, cost)
		l.spent += cost
		l.changed = l.changed || l.rule == nil
		l.pureCopy = false
	}
}

// chargeLeased counts leased tokens as used. They can exceed the quota of a fixed window only if the quota was lowered after
// they were granted. That excess must not become a debt in the next window, so chargeLeased excuses it. For a counter with a
// record, package record does that.
func (l *ledger) chargeLeased(now limit.Instant, tokens limit.Amount) {
	l.charge(now, tokens)
	if l.rule != nil || !l.params.IsFixed() || l.params.ChargesAlways() {
		return
	}
	if above := min(tokens, l.params.Used(l.state, now)-l.params.Burst()); above > 0 {
		l.state = l.params.Excuse(l.state, now, above)
	}
}

// expireLeases charges the tokens of leases that have ended: their nodes may have used
// them, at the latest just before the end.
func (l *ledger) expireLeases(now limit.Instant) {
	l.earlyRefund = uint32(min(limit.Amount(l.earlyRefund), l.leased))
	if l.leased == 0 {
		return
	}
	for i := range l.balances {
		if b := &l.balances[i]; b.expiresAt <= now {
			l.lapse(b.expiresAt.Add(-1), l.settle(b, uint64(b.leased())))
		}
	}
}

// settle marks up to n of a node's leased tokens as spent, so that they no longer count as leased, and returns how many it
// marked. Charging them is up to the caller.
func (l *ledger) settle(b *balance, n uint64) limit.Amount {
	n = min(n, uint64(b.leased()))
	b.settled += n
	l.leased -= limit.Amount(n)
	l.changed = l.changed || n > 0
	return limit.Amount(n)
}

// balance returns the owner's account of what it has leased to the node with the given number, or nil if there is none.
func (l *ledger) balance(node int32) *balance {
	for i := range l.balances {
		if l.balances[i].node == node {
			return &l.balances[i]
		}
	}
	return nil
}

// register starts a new generation of a node's balance.
//
// Tokens that the node carried from its last generation, or from the previous owner, are
// already counted as leased. They move to the new balance and are not counted twice. Only
// tokens that the previous owner granted after its last copy are new to this ledger.
func (l *ledger) register(now limit.Instant, node int32, a *Ask) *balance {
	// If more tokens were granted than carried, the generation is not new. It has had grants before, and this owner has since
	// dropped its balance.
	isNew := a.Granted == a.Carried
	carried := uint64(0)
	if isNew {
		carried = a.Carried
	}
	b := l.balance(node)
	if b == nil {
		l.release(unregistered, carried)
		l.balances = append(l.balances, balance{})
		b = &l.balances[len(l.balances)-1]
	} else {
		l.release(unregistered, carried-l.release(node, carried))
		l.lapse(now, l.settle(b, uint64(b.leased())))
	}
	*b = balance{node: node, generation: a.Life, granted: a.Granted, settled: a.Settled, returned: a.Returned, refunded: a.Refunded, owed: a.Owed}
	b.expiresAt = l.termEnd(now)
	if isNew {
		// Start all four counts at 0, so that report applies those of the Ask in full.
		b.settled = 0
		b.returned = 0
		b.refunded = 0
		b.owed = 0
		if carried > 0 && l.params.WindowEnd(l.startedAt) <= now {
			b.settled = carried // the window of these tokens is over
		}
	}
	l.leased += b.leased()
	return b
}

// release takes up to n leased tokens back from a node, unused, and returns their number.
func (l *ledger) release(node int32, n uint64) uint64 {
	b := l.balance(node)
	if b == nil {
		return 0
	}
	n = min(n, uint64(b.leased()))
	b.returned += n
	l.leased -= limit.Amount(n)
	l.changed = l.changed || n > 0
	return n
}

// report updates the ledger with the tokens that a node's Ask reports as used, returned or refunded. It returns the node's
// balance, and the newly used and refunded tokens. The balance is nil for an Ask of an older generation of the lease.
func (l *ledger) report(now limit.Instant, node int32, a *Ask) (b *balance, used, refunded limit.Amount) {
	l.expireLeases(now)
	b = l.balance(node)
	switch {
	case b == nil || int32(a.Life-b.generation) > 0:
		b = l.register(now, node, a)
	case a.Life != b.generation:
		return nil, 0, 0
	}
	used = l.settle(b, excess(a.Settled, b.settled))
	offset := min(used, limit.Amount(l.earlyRefund))
	l.earlyRefund -= uint32(offset)
	l.chargeLeased(l.timeOfUse(now, b), used-offset)
	l.release(node, excess(a.Returned, b.returned))
	refunded, b.refunded = limit.Amount(excess(a.Refunded, b.refunded)), max(b.refunded, a.Refunded)
	l.keepEarlyRefund(now, refunded)
	l.charge(now, -refunded)
	if owed := excess(a.Owed, b.owed); owed > 0 {
		b.owed += owed
		l.chargeOwed(now, owed)
		used = used.Add(limit.Amount(owed))
	}
	return b, used, refunded
}

// timeOfUse returns when to charge the tokens that a node reports now. Requests that have waited for their tokens count as decided
// with the Grant, as at a single limiter. Otherwise a tight bucket would lose the refill of the time until the report.
func (l *ledger) timeOfUse(now limit.Instant, b *balance) limit.Instant {
	if b.ahead || !isTight(l.params) || now.Sub(b.askedAt) > reportTime {
		return now
	}
	return b.askedAt
}

// respond renews a node's lease, and returns the Grant that answers its Ask. Call ledger.report first, to apply the Ask's
// counts.
func (l *ledger) respond(now limit.Instant, b *balance, a *Ask) Grant {
	sinceLastAsk := now.Sub(b.askedAt)
	b.demand = a.Demand
	if isTight(l.params) {
		b.demand = 0
	}
	b.askedAt = now
	l.usedAt = now
	l.revokeExcess(now, b)
	if b.leased() == 0 { // a long lease is over
		b.expiresAt = min(b.expiresAt, now.Add(Term))
	}
	b.expiresAt = max(b.expiresAt, l.termEnd(now))
	return l.grant(now, sinceLastAsk, b, a)
}

// revokeExcess ends the part of a node's lease that a lowered quota no longer covers. Otherwise each Ask would renew it. The
// node may use some of these tokens before the Grant arrives, so they lapse.
func (l *ledger) revokeExcess(now limit.Instant, b *balance) {
	if l.rule == nil || !l.rule.IsLong() || l.params.ChargesAlways() {
		return
	}
	recorded := l.params.Used(l.state, now).Sub(l.params.Used(l.lapsed, now))
	if above := recorded.Add(l.leased).Sub(l.params.Burst()); above > 0 {
		l.lapse(now, l.settle(b, uint64(above)))
	}
}

// termEnd returns the end of a lease that begins now.
func (l *ledger) termEnd(now limit.Instant) limit.Instant {
	return min(now.Add(Term), l.params.WindowEnd(now))
}

// summary is the content of a ledger that other nodes get. It has no balances: nodes register
// their leases with a new owner.
type summary struct {
	used, leased limit.Amount
	past         windowState // when used tokens leave a sliding window
}

// summary returns the counts to send to the backup or a new owner. For a counter with a record it leaves out the used
// tokens, which travel with the record.
func (l *ledger) summary(now limit.Instant) summary {
	l.expireLeases(now)
	if l.rule != nil {
		return summary{leased: l.leasedOrLapsed(now), past: windowState{subWindowLeft: endsIn(l.params, now)}}
	}
	state := l.withoutCells(now)
	return summary{l.params.Used(state, now), l.leased, pastUsageOf(l.params, state, now)}
}

// restore replaces the ledger by a copy from another node. Leased tokens do not expire in a
// copy, because only the owner knows when their leases end.
//
// It keeps the balances of nodes that were never granted a token. This node may remain their owner, and register would take
// their next Ask for the first of its generation, and apply all its refunds and owed tokens again.
func (l *ledger) restore(now limit.Instant, s summary) {
	l.state = s.past.state(l.params, s.used, now)
	l.balances = slices.DeleteFunc(l.balances, func(b balance) bool { return b.granted > 0 })
	l.leased = s.leased
	if s.leased > 0 {
		l.balances = append(l.balances, balance{node: unregistered, granted: uint64(s.leased), expiresAt: limit.Never})
	}
	l.isCopy = true
	l.startedAt = now
	l.lapsed = decide.State{}
}

// activate makes this node's copy of a ledger the authoritative one, after the node has become the counter's owner. Leases
// never expire in a copy, so it gives those of the previous owner a deadline, at most Term from now. It does nothing if the
// ledger is not a copy.
func (l *ledger) activate(now limit.Instant) {
	if !l.isCopy {
		return
	}
	l.isCopy = false
	l.pureCopy = false
	if b := l.balance(unregistered); b != nil {
		b.expiresAt = min(now.Add(Term), l.params.WindowEnd(l.startedAt))
	}
}

// chargeMissing merges another node's version of the ledger that arrives late or twice, when this node already owns the
// counter. It charges only the amount by which the used and leased tokens of s exceed its own, so a repeat adds nothing.
func (l *ledger) chargeMissing(now limit.Instant, s summary) {
	known := l.summary(now)
	l.lapse(now, max(0, s.used.Add(s.leased)-known.used.Add(known.leased)))
}

// rescale converts the ledger to the parameters p. It switches to p even if the values are equal, so that the old policy
// snapshot can be garbage collected.
func (l *ledger) rescale(now limit.Instant, p *decide.Params) {
	if *l.params != *p {
		l.expireLeases(now)
		l.state, l.lapsed = decide.Rescale(l.state, now, l.params, p), decide.Rescale(l.lapsed, now, l.params, p)
	}
	l.params = p
}

// idle reports whether the ledger can be forgotten: it equals a new one, and has been unused for long enough.
func (l *ledger) idle(now limit.Instant) bool {
	l.expireLeases(now)
	state := l.state
	if l.rule != nil {
		state = l.lapsed
	}
	return l.leased == 0 && l.params.IdleAt(state) <= now && now.Sub(l.usedAt) > l.ttl()
}

// ttl returns how long an unused ledger is kept. A ledger that other nodes have leased from stays longer, and longest after a
// refund. While a node may repeat an Ask, the owner needs its earlier counts to tell what is new.
func (l *ledger) ttl() limit.Span {
	switch {
	case slices.ContainsFunc(l.balances, func(b balance) bool { return b.refunded > 0 }):
		return balanceTTL
	case len(l.balances) > 0:
		return holderTTL
	}
	return ledgerTTL
}

// excess returns a-b, or 0 if b is larger.
func excess(a, b uint64) uint64 { return a - min(a, b) }
