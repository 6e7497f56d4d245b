package hold

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// This file has the owner's queues: how an Ask joins and leaves one. wait_supply.go decides when its turn has come.

// QueueRule describes a limit whose Asks may wait.
type QueueRule struct {
	queueing.Rule

	// Most is the number of slots that a counter allows, by variant (0 for the limit itself, others for its overrides). A
	// variant without an entry uses Most[0]. Most is nil for a token bucket.
	Most map[uint16]limit.Amount

	// SharedRate is nil unless all clients share one token bucket, whose key is the limit's Capacity.
	SharedRate *fair.Rule

	// Shadow means that no Ask waits. The owner only estimates whether it would have been served, see Ask.CouldWait.
	Shadow bool
}

// queue has the waiting Asks of one limit, for the counters that this node owns.
type queue struct {
	QueueRule
	limit    uint64
	lines    *queueing.Lines[*queued]
	crowds   *queueing.Lines[*queued] // see joinLine
	supplies map[limit.Key]*supply    // by counter
	keeping  []*queued                // with the status kept; some have left since

	leavingAge limit.Span // of the last request that has timed out or left

	// Only if the clients share a capacity.
	order          *queueing.Order
	setAside       map[limit.Key]int // slots, by client
	asideByVariant map[uint16]int    // the same by override
	reserved       []reservedMinimum

	// Only if its Group has further limits, see wait_loads.go.
	hasRivals bool
	askedAt   limit.Instant // of the last Ask
	counter   estimate.ID   // zero until the first Ask
	gauge     queueing.Gauge

	usage    usage         // of a SharedRate
	refundAt limit.Instant // of its last request that has cost less than its estimate
	inherits bool          // Asks have joined during a takeover, and order.Inherit has yet to credit the saved-up tokens
	lengths  lengths       // of the requests of a Shadow
}

// queued is an Ask in a queue.
type queued struct {
	place   queueing.Place[*queued]
	supply  *supply
	ask     Ask
	asker   int32
	round   uint32 // the highest Ask.round seen while it was in line
	status  status
	hadTurn bool // after a time in line

	crowd   limit.Key // zero unless it has joined one
	inCrowd queueing.Place[*queued]

	joinedAt, calledAt, sentAt limit.Instant
}

// status is how far an Ask has come in its queue. The package comment has the transitions.
type status uint8

const (
	inLine    status = iota
	called           // its slot or its tokens are set aside until it asks again
	kept             // they stay set aside while its request waits at another limit
	pushedOut        // it learns that when it asks again
	gone
)

func (e *queued) client() estimate.ID { return e.ask.Parts[0].Counter }

// hasWaited reports whether a request has waited in this queue, or arrived so long ago that it must have waited in the queue of
// another limit.
func (e *queued) hasWaited(now limit.Instant) bool {
	return e.hadTurn || now.Sub(e.place.Since) >= lease.Patience
}

// queues has the state of all queues that a node runs as an owner, one for each limit whose Asks may wait.
type queues struct {
	queueRules map[uint64]QueueRule // by limit
	byLimit    map[uint64]*queue
	byHold     map[ID]*queued
	changed    []estimate.ID             // clients whose line or counter has changed since the last dispatch
	refills    queueing.Ranking[*supply] // buckets with a line, by the time of their next turn
	unanswered map[uint64]uint64         // see LeftUnanswered
	buckets    Buckets
	sweptAt    limit.Instant
	paused     bool // see SetPaused
}

func newQueues() queues {
	before := func(a, b *supply) bool { return a.refillAt < b.refillAt }
	return queues{
		byLimit: map[uint64]*queue{}, byHold: map[ID]*queued{}, unanswered: map[uint64]uint64{},
		refills: queueing.NewRanking(before, func(s *supply) *int { return &s.position }),
	}
}

// SetPaused says whether the limits of the pool are paused. The owner then serves each Ask at a limit with a queue, because its
// node may not know of the pause yet.
func (n *Node) SetPaused(paused bool) { n.paused = paused }

// SetQueues replaces the queue settings of all limits, keyed by limit ID. Call it after SetCapacities.
func (n *Node) SetQueues(now limit.Instant, rules map[uint64]QueueRule) {
	n.queueRules = rules
	n.groups = groupsOf(rules)
	maps.DeleteFunc(n.unanswered, func(id, _ uint64) bool { return rules[id].UpTo == 0 })
	for _, id := range slices.Sorted(maps.Keys(n.byLimit)) {
		q := n.byLimit[id]
		rule := rules[id]
		if rule.UpTo == 0 || rule.Shadow != q.Shadow || rule.hasSlots() != q.hasSlots() {
			n.dropQueues()
			return
		}
		q.QueueRule = rule
		q.hasRivals = n.groups[rule.Group] != nil
		if q.order != nil {
			q.order.SetRule(now, n.capacityOf(q))
			n.setReserved(q)
		}
		for _, line := range q.lines.All {
			n.changed = append(n.changed, line.Oldest.Value.client())
		}
	}
}

func (r *QueueRule) hasSlots() bool { return r.Most != nil }

// capacityOf returns the capacity that the clients of a queue share, or nil.
func (n *Node) capacityOf(q *queue) *fair.Rule { return cmp.Or(q.SharedRate, n.capacities[q.limit]) }

// queueOf returns the queue of limit id, and creates it on first use. It returns nil if the limit has no queue configured.
func (n *Node) queueOf(id uint64) *queue {
	if q := n.byLimit[id]; q != nil {
		return q
	}
	rule, ok := n.queueRules[id]
	if !ok {
		return nil
	}
	q := &queue{QueueRule: rule, limit: id, lines: queueing.NewLines[*queued](), crowds: queueing.NewLines[*queued](), supplies: map[limit.Key]*supply{}}
	q.hasRivals = n.groups[rule.Group] != nil
	q.gauge = queueing.NewGauge(n.announced[id].load)
	if capacity := n.capacityOf(q); capacity != nil && !rule.Shadow {
		q.order = queueing.NewOrder(capacity)
		q.setAside = map[limit.Key]int{}
		q.asideByVariant = map[uint16]int{}
		n.setReserved(q)
	}
	n.byLimit[id] = q
	return q
}

// concernsQueue reports whether an Ask must go through the queue of its limit. It must if it may wait, collects a slot that
// the queue has kept for it, or wants tokens that the queue charges.
func (n *Node) concernsQueue(a *Ask) bool {
	if len(a.Parts) == 0 {
		return false
	}
	switch a.Op {
	case Take:
		mayHaveBeenKept := n.paused && n.queueRules[a.Parts[0].Counter.Limit].UpTo > 0
		return a.Wait > 0 || n.byHold[a.Hold] != nil || mayHaveBeenKept
	case Keep:
		return true
	default:
		return a.Op == Reserve && a.Terms.fromQueue
	}
}

// ForTokens returns a copy of a Keep or Reserve that wants the tokens of a client from the queue of its limit.
func (a *Ask) ForTokens(client estimate.ID, cost limit.Amount) Ask {
	marked := *a
	marked.Timeout = refundTime
	marked.Parts = []Part{{Counter: client, Tokens: cost}}
	marked.Terms = Terms{StaysCharged: true, fromQueue: true}
	return marked
}

// applyInQueue performs an Ask that must go through the queue of its limit, at the owner. The result is Queued while the Ask
// waits for its turn, and Waiting if the owner cannot answer yet. from is the asker's node number.
func (n *Node) applyInQueue(now limit.Instant, a *Ask, from int32) Result {
	r := n.holds[a.Hold]
	q := n.queueOf(a.Parts[0].Counter.Limit)
	switch {
	case r != nil && r.open():
		return n.granted(r)
	case r != nil:
		return PushedOut // a late frame, because the ID is not used again
	case !n.decides(now, a.Hold) && !n.returnsToLine(a), from != self && n.canceled.has(now, a.Hold):
		return Waiting
	case q != nil && !q.Shadow && q.hasSlots() == (a.Parts[0].Tokens == 0):
		return n.advance(now, q, a, from)
	case n.paused && a.Op == Keep:
		return Done
	case n.paused:
		return n.grant(now, a, from)
	case a.Op == Take: // the asker has another policy
		return n.takeSlot(now, a, from)
	}
	return Full
}

// advance handles each arrival of an Ask at its queue. A new Ask is served if nothing is ahead of it, and otherwise joins its
// client's line. A repeated Ask stays queued, collects what was set aside for it, or learns that it has lost its place. from
// is the asker's node number.
func (n *Node) advance(now limit.Instant, q *queue, a *Ask, from int32) Result {
	q.askedAt = now
	q.noteDemand(a.Parts[0].Counter.Variant)
	q.counter = q.counterOf(a.Parts[0].Counter)
	e := n.byHold[a.Hold]
	if e == nil && a.Remark == Moved {
		q.gauge.NoteMove(now)
	}
	switch {
	case e == nil && !n.decides(now, a.Hold):
		q.inherits = true
		return n.enqueue(now, q, a, from)
	case e == nil && n.isContended(q, a.Parts[0].Counter):
		return n.enqueue(now, q, a, from)
	case e == nil:
		return n.serve(now, q, a, from, nil)
	case e.status == kept && a.Op == Keep: // repeated
		return Done
	case e.status == kept:
		n.dequeue(e)
		return n.serve(now, q, a, from, e)
	case e.ask.Number != a.Number: // its request has stopped waiting
		return Full
	case e.status == inLine:
		e.round = max(e.round, a.round)
		return Queued
	case a.round <= e.round: // its Turn is on the way
		return Queued
	case e.status == pushedOut:
		n.dequeue(e)
		return PushedOut
	}
	n.dequeue(e)
	return n.serve(now, q, a, from, e)
}

// serve grants an Ask its slot or tokens, or for a Keep sets them aside. If they are not available, the Ask goes to its
// client's line. That can happen even after its turn has come: the limit may have shrunk, or a node may have granted slots
// alone. from is the asker's node number. earlier is the entry that the request has had in this queue, or nil.
func (n *Node) serve(now limit.Instant, q *queue, a *Ask, from int32, earlier *queued) Result {
	client := a.Parts[0].Counter
	amount := q.amountOf(a)
	chargeAt := now
	if earlier != nil {
		chargeAt = max(earlier.joinedAt, now.Add(-catchUpTime))
	}
	switch {
	case n.timeUntil(now, q, client, amount) > 0:
	case a.Op == Keep:
		n.keep(n.newQueued(now, q, a, from), earlier)
		return Done
	case q.hasSlots():
		return n.grantSlot(now, q, a, from, earlier)
	case !n.mayGrant(now, a):
		return Full
	case n.buckets.Charge(now, q.counterOf(client), q.asideOf(client), amount, chargeAt):
		n.measure(chargeAt, q)
		q.noteSuccess(now, client.Key, earlier) // count it now, because a rate's queue does not see how the request ends
		return n.grant(now, a, from)
	}
	return n.enqueue(now, q, a, from)
}

// grantSlot grants a slot, and remembers whether its request has waited, here or at an earlier stop.
func (n *Node) grantSlot(now limit.Instant, q *queue, a *Ask, from int32, earlier *queued) Result {
	if earlier == nil && a.age >= lease.Patience {
		earlier = n.newQueued(now, q, a, from)
		n.dequeue(earlier)
	}
	result := n.grant(now, a, from)
	if client := a.Parts[0].Counter; q.order != nil && earlier == nil {
		q.order.Remember(now, client.Key, client.Variant)
	}
	if result != Full && earlier != nil && earlier.hasWaited(now) {
		n.holds[a.Hold].waited = earlier
	}
	return result
}

// keep sets the slot or the tokens of e aside. It takes over from the entry with which its request has stood in line, if any.
func (n *Node) keep(e, earlier *queued) {
	if earlier != nil {
		e.joinedAt = earlier.joinedAt
		e.hadTurn = earlier.hadTurn
		e.crowd = earlier.crowd
	}
	q := e.supply.queue
	q.keeping = append(q.keeping, e)
	n.setStatus(e, kept)
}

// enqueue adds an Ask to its client's line, and returns Queued. It returns Full if the Ask may not wait, and PushedOut if it
// would not be served in time. If the queue overflows, an Ask is pushed out, which may be the new one.
// from is the asker's node number.
func (n *Node) enqueue(now limit.Instant, q *queue, a *Ask, from int32) Result {
	if a.Wait == 0 {
		n.denied = a.Number // the free slots may all be set aside
		return Full
	}
	if n.comesTooLate(now, q, a) {
		return PushedOut
	}
	e := n.newQueued(now, q, a, from)
	n.joinLine(q, e)
	n.setStatus(e, inLine)
	if q.lines.Len() <= q.Requests {
		return Queued
	}
	loser := q.loser(e)
	n.noteLoss(now, loser)
	if loser == e {
		n.dequeue(e)
		return PushedOut
	}
	n.call(now, loser, pushedOut)
	return Queued
}

// keepsArrivalOrder reports whether a full queue drops the newest Ask of a line rather than the oldest. It does if each client
// has its own token bucket, because the owner then knows that the earlier Asks will be served in time.
func (q *queue) keepsArrivalOrder() bool { return !q.hasSlots() && q.order == nil }

func (n *Node) newQueued(now limit.Instant, q *queue, a *Ask, from int32) *queued {
	e := &queued{supply: q.supplyOf(a.Parts[0].Counter), ask: *a, asker: from, round: a.round, status: gone, joinedAt: now}
	e.place.Value = e
	e.place.Since = now
	if !q.keepsArrivalOrder() {
		e.place.Since = now.Add(-a.age)
	}
	n.byHold[a.Hold] = e
	return e
}

// setStatus changes the status of a queued Ask, and updates how much of its counter is wanted or set aside. Any status other
// than inLine also takes the Ask out of its line.
func (n *Node) setStatus(e *queued, to status) {
	e.supply.count(e, -1)
	e.status = to
	e.supply.count(e, 1)
	if to != inLine {
		e.supply.queue.lines.Remove(&e.place)
		e.supply.queue.crowds.Remove(&e.inCrowd)
	}
	n.noteClient(e.client())
}

// dequeue removes an Ask from its queue at the owner, and releases any slot or tokens set aside for it.
func (n *Node) dequeue(e *queued) {
	n.setStatus(e, gone)
	delete(n.byHold, e.ask.Hold)
}

// giveUp removes the queued Ask for the hold of a, if there is one.
func (n *Node) giveUp(now limit.Instant, a *Ask) {
	e := n.byHold[a.Hold]
	if e == nil {
		return
	}
	if a.Op == Settle && a.Remark != Withdrawn {
		n.noteDeparture(now, e)
	}
	if e.hadTurn { // it has not used its tokens
		n.receiveCost(now, e.ask.Parts[0], 0, false)
	}
	n.dequeue(e)
}

// endWait releases the place in line, or the kept slot or tokens, of an Ask whose hold another node has granted or ended.
// The asker took that node for the owner, so it will send nothing here that would release them.
func (n *Node) endWait(now limit.Instant, id ID) {
	switch e := n.byHold[id]; {
	case e == nil:
	case e.status == inLine:
		n.call(now, e, pushedOut)
	case e.status == kept:
		n.dequeue(e)
	}
}

// sweepQueues does the periodic upkeep of the queues, if it is due. It measures usage and loads, releases slots and
// tokens that were set aside but never collected, and lets the fair order forget idle clients.
func (n *Node) sweepQueues(now limit.Instant) {
	if now.Sub(n.sweptAt) < sweepTime {
		return
	}
	n.sweptAt = now
	n.expireLoads(now)
	for _, id := range slices.Sorted(maps.Keys(n.queueRules)) {
		q := n.byLimit[id]
		if n.queueRules[id].SharedRate != nil && n.owns(ID(Capacity(id))) {
			q = n.queueOf(id)
			q.usage.update(now, n.buckets.Spent(Capacity(id)))
		}
		if q == nil {
			continue
		}
		n.announceLoad(now, q)
		n.expireKept(now, q)
		n.ageReserved(q)
		q.lines.Sweep(now)
		q.crowds.Sweep(now)
		if q.order != nil {
			q.order.Forget(now)
		}
	}
}

// expireKept releases the slots and tokens that were kept for requests waiting at another limit, if they have not been
// collected in time or the asker is unreachable.
func (n *Node) expireKept(now limit.Instant, q *queue) {
	for _, e := range q.keeping {
		asker := n.peers[e.asker]
		askerIsLost := asker != nil && !asker.Reachable
		overdue := now.Sub(e.joinedAt) > keepTime
		if e.status == kept && (overdue || askerIsLost) {
			n.dequeue(e)
		}
	}
	q.keeping = slices.DeleteFunc(q.keeping, func(e *queued) bool { return e.status != kept })
}
