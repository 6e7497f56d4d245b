package hold

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file has the owner's queues: it decides which waiting Take gets a free slot. turns.go has the messages.

// QueueRule describes a limit whose Takes may wait.
type QueueRule struct {
	waiting.Rule
	Most map[uint16]limit.Amount // slots of a counter, by variant; without an entry, that of variant 0
}

// queue has the waiting Takes of one limit whose slots this node owns.
type queue struct {
	QueueRule
	limit uint64
	lines *waiting.Lines[*queued]
	order *waiting.Order // nil unless the clients share a capacity

	called  map[limit.Key]int // slots that are kept for called Takes, by client
	calls   int               // their sum
	sweptAt limit.Instant
}

// queued is a Take that waits at the owner.
type queued struct {
	place  waiting.Place[*queued]
	queue  *queue
	ask    Ask
	asker  int32
	round  uint32 // of the asker, see pendingAsk
	since  limit.Instant
	status status

	calledAt, sentAt limit.Instant
}

type status uint8

const (
	inLine    status = iota
	called           // a slot is kept for it until it asks again
	pushedOut        // it learns that when it asks again
	gone
)

func (e *queued) client() estimate.ID { return e.ask.Parts[0].Counter }

// queues are those of a node.
type queues struct {
	queueRules map[uint64]QueueRule // by limit
	byLimit    map[uint64]*queue
	byHold     map[ID]*queued
	changed    []estimate.ID // clients whose counter may have a free slot
}

// SetQueues replaces the rules of the limits whose Takes may wait. Call it after SetCapacities.
func (n *Node) SetQueues(now limit.Instant, rules map[uint64]QueueRule) {
	n.queueRules = rules
	for _, id := range slices.Sorted(maps.Keys(n.byLimit)) {
		q := n.byLimit[id]
		if q.QueueRule = rules[id]; q.UpTo == 0 {
			n.dropQueues()
			return
		}
		if q.order != nil {
			q.order.SetRule(now, n.capacities[id])
		}
		for _, line := range q.lines.All {
			n.changed = append(n.changed, line.Oldest.Value.client())
		}
	}
}

// queueOf returns the queue of the limit of a Take, or nil if the limit has none.
func (n *Node) queueOf(a *Ask) *queue {
	if len(a.Parts) == 0 {
		return nil
	}
	id := a.Parts[0].Counter.Limit
	if rule, ok := n.queueRules[id]; ok && n.byLimit[id] == nil {
		q := &queue{QueueRule: rule, limit: id, lines: waiting.NewLines[*queued](), called: map[limit.Key]int{}}
		if n.capacities[id] != nil {
			q.order = waiting.NewOrder(n.capacities[id])
		}
		n.byLimit[id] = q
	}
	return n.byLimit[id]
}

// free returns how many slots of a client's counter are neither in use nor kept for a called Take.
func (n *Node) free(q *queue, c estimate.ID) int {
	if q.order != nil {
		return int(q.Most[0]) - n.slots[Capacity(q.limit).Hi].inUse - q.calls
	}
	return int(cmp.Or(q.Most[c.Variant], q.Most[0])) - n.slots[c.Key.Hi].inUse - q.called[c.Key]
}

// isContended reports whether waiting Takes need all slots that a client could get.
func (n *Node) isContended(q *queue, c estimate.ID) bool {
	if q.order != nil {
		return q.lines.Len() > 0 || q.calls > 0 && n.free(q, c) <= 0
	}
	return q.lines.Of(c.Key) != nil || q.called[c.Key] > 0 && n.free(q, c) <= 0
}

// takeInTurn performs a Take that may wait, and whose hold has no record. The result is Queued while it waits.
func (n *Node) takeInTurn(now limit.Instant, q *queue, a *Ask, from int32) Result {
	e := n.byHold[a.Hold]
	switch {
	case e == nil && n.free(q, a.Parts[0].Counter) > 0 && !n.isContended(q, a.Parts[0].Counter):
		return n.grant(now, a, from)
	case e == nil:
		return n.enqueue(now, q, a, from)
	case e.status == inLine:
		e.round = max(e.round, a.round)
		return Queued
	case a.round <= e.round: // its Turn is on the way
		return Queued
	case e.status == pushedOut:
		n.dequeue(now, e)
		return PushedOut
	}
	if n.dequeue(now, e); n.free(q, e.client()) <= 0 { // the limit has shrunk, or a node has granted slots alone
		return n.enqueue(now, q, a, from)
	}
	return n.grant(now, a, from)
}

// enqueue adds a Take to the line of its client. If the queue is full, the oldest Take of the longest line has to go.
func (n *Node) enqueue(now limit.Instant, q *queue, a *Ask, from int32) Result {
	e := &queued{queue: q, ask: *a, asker: from, round: a.round, since: now.Add(-a.age)}
	c, priority := e.client(), fair.Normal
	if q.order != nil {
		priority = n.capacities[q.limit].Class(c.Variant).Priority
	}
	e.place.Value, n.byHold[a.Hold] = e, e
	q.lines.Push(c.Key, priority, &e.place)
	n.reorder(now, q, c)
	if q.lines.Len() <= q.Requests {
		return Queued
	}
	if last := q.lines.Yielding(&e.place).Oldest.Value; last != e {
		n.call(now, last, pushedOut)
		return Queued
	}
	n.dequeue(now, e)
	return PushedOut
}

// dequeue forgets a Take.
func (n *Node) dequeue(now limit.Instant, e *queued) {
	q, c := e.queue, e.client()
	if q.lines.Remove(&e.place); e.status == called {
		q.keep(c.Key, -1)
	}
	e.status = gone
	delete(n.byHold, e.ask.Hold)
	n.reorder(now, q, c)
}

func (q *queue) keep(client limit.Key, by int) {
	addTo(q.called, client, by)
	q.calls += by
}

// giveUp removes a Take whose caller has left, or that has timed out.
func (n *Node) giveUp(now limit.Instant, id ID) {
	if e := n.byHold[id]; e != nil {
		e.queue.lines.NoteGivenUp(e.client().Key)
		n.dequeue(now, e)
	}
}

// reorder notes a change of a client's line.
func (n *Node) reorder(now limit.Instant, q *queue, c estimate.ID) {
	n.changed = append(n.changed, c)
	n.rank(now, q, c)
}

// rank tells the order of a capacity what a client has and wants.
func (n *Node) rank(now limit.Instant, q *queue, c estimate.ID) {
	if q.order == nil {
		return
	}
	d := waiting.Demand{Variant: c.Variant, InUse: n.sharesOf(q.limit).InUse(c.Key) + q.called[c.Key]}
	if line := q.lines.Of(c.Key); line != nil {
		d.Waits, d.Since, d.Variant = true, line.Oldest.Value.since, line.Newest.Value.client().Variant
	}
	q.order.Set(now, c.Key, d)
}

// noteSlot notes that a slot was taken or has returned.
func (n *Node) noteSlot(r *record) {
	if len(n.byLimit) > 0 && len(r.parts) > 0 && n.byLimit[r.parts[0].Counter.Limit] != nil {
		n.changed = append(n.changed, r.parts[0].Counter)
	}
}

// chargeSlot makes a client pay for the length of a request that ends.
func (n *Node) chargeSlot(now limit.Instant, r *record) {
	if c, ok := clientOf(r.id, r.parts); ok && n.byLimit[c.Limit] != nil && n.byLimit[c.Limit].order != nil {
		n.byLimit[c.Limit].order.Charge(c.Key, now.Sub(r.since))
	}
}

// dispatch calls the next Takes for all slots that have become free.
func (n *Node) dispatch(now limit.Instant) {
	changed := n.changed
	for _, c := range changed {
		if q := n.byLimit[c.Limit]; q != nil {
			n.rank(now, q, c)
		}
	}
	for _, c := range changed {
		for q := n.byLimit[c.Limit]; q != nil; {
			line := q.next(c.Key)
			if line == nil || n.free(q, line.Newest.Value.client()) <= 0 {
				break
			}
			n.call(now, line.Next().Value, called)
		}
	}
	n.changed = slices.Delete(n.changed, 0, len(changed))
}

// next returns the line that gets the next slot of a client's counter, or nil.
func (q *queue) next(client limit.Key) *waiting.Line[*queued] {
	if q.order != nil {
		client, _ = q.order.First()
	}
	return q.lines.Of(client)
}

// sweepQueues forgets the clients that have left.
func (n *Node) sweepQueues(now limit.Instant) {
	for _, q := range n.byLimit {
		if q.order != nil && now.Sub(q.sweptAt) >= sweepTime {
			q.sweptAt = now
			q.order.Forget(now)
		}
	}
}

// withQueue adds the waiting clients of a capacity to its status. The one with the most slots shows the water level.
func (n *Node) withQueue(limitID uint64, s fair.Status) fair.Status {
	q := n.byLimit[limitID]
	if q == nil || q.lines.Len() == 0 {
		return s
	}
	s.HeldBack, s.Level = 0, s.Guaranteed
	for key, line := range q.lines.All {
		s.HeldBack++
		s.Level = max(s.Level, n.sharesOf(limitID).LevelOf(n.capacities[limitID], key, line.Newest.Value.client().Variant))
	}
	s.Active = max(s.Active, s.HeldBack)
	return s
}

// Clients describes the clients of a limit whose slots this node owns, in any order. It visits all open holds.
func (n *Node) Clients(now limit.Instant, limitID uint64) []waiting.Client {
	all := map[limit.Key]waiting.Client{}
	for _, r := range n.expiries {
		if r.slot && len(r.parts) > 0 && r.parts[0].Counter.Limit == limitID && n.owns(r.id) {
			id := r.parts[0].Counter
			all[id.Key] = waiting.Client{Key: id.Key, Variant: id.Variant, InUse: all[id.Key].InUse + 1}
		}
	}
	if q := n.byLimit[limitID]; q != nil {
		for key, line := range q.lines.All {
			e := line.Oldest.Value
			all[key] = waiting.Client{Key: key, Variant: e.client().Variant, InUse: all[key].InUse, Waiting: line.Len, Wait: now.Sub(e.since)}
		}
	}
	return slices.Collect(maps.Values(all))
}
