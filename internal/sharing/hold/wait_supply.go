package hold

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// This file hands the slots and tokens of a counter to the Asks in its queue.

// Buckets are the token buckets that this node owns. Aside is the number of tokens that are set aside for other Asks.
type Buckets interface {
	// TimeUntil returns when a bucket has the tokens for a cost: 0 if it has them now, and limit.Forever if it never will.
	TimeUntil(now limit.Instant, id estimate.ID, aside, cost limit.Amount) limit.Span

	// Level returns the tokens of a bucket, and whether it is full.
	Level(now limit.Instant, id estimate.ID) (tokens limit.Amount, full bool)

	// Charge takes a cost from a bucket, and reports whether it had the tokens. The refill counts from the time at.
	Charge(now limit.Instant, id estimate.ID, aside, cost limit.Amount, at limit.Instant) bool

	// Promise sets how many tokens of a bucket are saved for its queue. Other requests get only what it has beyond that.
	Promise(key limit.Key, tokens limit.Amount)

	// Spent returns how many tokens a bucket has given out. The count may begin again at 0.
	Spent(key limit.Key) limit.Amount

	// FullAt returns when a bucket has refilled its used tokens.
	FullAt(key limit.Key) limit.Instant
}

// SetBuckets sets the token buckets from which queued requests get their tokens. Call it before SetQueues.
func (n *Node) SetBuckets(b Buckets) { n.buckets = b }

// supply is a counter for which Asks wait: the slots or the bucket of one client, or the capacity of all.
type supply struct {
	queue  *queue
	client estimate.ID // one of those that wait for it

	wanted, aside limit.Amount // slots or tokens of the Asks in line, and of those that are called or kept

	refillAt limit.Instant
	position int // in queues.refills
}

// counterOf returns the counter from which a client gets slots or tokens.
func (q *queue) counterOf(client estimate.ID) estimate.ID {
	if q.order != nil {
		return estimate.ID{Key: Capacity(q.limit), Limit: q.limit}
	}
	return client
}

// supplyOf returns the queue's totals for the counter that serves a client, and creates them if necessary. The next dispatch
// for that counter removes them if no Ask needs them.
func (q *queue) supplyOf(client estimate.ID) *supply {
	key := q.counterOf(client).Key
	s := q.supplies[key]
	if s == nil {
		s = &supply{queue: q, client: client}
		q.supplies[key] = s
	}
	return s
}

// asideOf returns how many slots or tokens of a client's counter are set aside for Asks that have had their turn, but have
// not collected them yet.
func (q *queue) asideOf(client estimate.ID) limit.Amount {
	if s := q.supplies[q.counterOf(client).Key]; s != nil {
		return s.aside
	}
	return 0
}

// amountOf returns the slots or tokens that an Ask wants.
func (q *queue) amountOf(a *Ask) limit.Amount {
	if q.hasSlots() {
		return 1
	}
	return a.Parts[0].Tokens
}

// count adds the slots or tokens of an Ask to the counter's totals (sign 1), or subtracts them (sign -1). They count as
// wanted while the Ask is in line, and as set aside after its turn has come.
func (s *supply) count(e *queued, sign int) {
	q := s.queue
	amount := limit.Amount(sign) * q.amountOf(&e.ask)
	switch e.status {
	case inLine:
		s.wanted += amount
	case called, kept:
		s.aside += amount
		if q.order != nil && q.hasSlots() {
			addTo(q.setAside, e.client().Key, sign)
			if variant := e.client().Variant; variant > 0 {
				addTo(q.asideByVariant, variant, sign)
			}
		}
	}
}

// mostOf returns the slots that a counter allows.
func (q *queue) mostOf(counter estimate.ID) limit.Amount {
	if most := q.Most[counter.Variant]; most > 0 {
		return most
	}
	return q.Most[0]
}

// freeSlots returns how many slots of a client's counter are not in use, set aside, or reserved for others.
func (n *Node) freeSlots(q *queue, client estimate.ID) limit.Amount {
	counter := q.counterOf(client)
	return q.mostOf(counter) - limit.Amount(n.slots[counter.Key.Hi].inUse) - q.asideOf(client) - n.reservedForOthers(q, client.Variant)
}

// timeUntil returns how long it takes until a client's counter has amount slots or tokens free, or 0 if it has them now.
// Nobody knows when a slot will be returned, so with too few free slots the result is limit.Forever.
func (n *Node) timeUntil(now limit.Instant, q *queue, client estimate.ID, amount limit.Amount) limit.Span {
	switch {
	case !q.hasSlots():
		return n.buckets.TimeUntil(now, q.counterOf(client), q.asideOf(client), amount)
	case n.freeSlots(q, client) < amount:
		return limit.Forever
	}
	return 0
}

// isContended reports whether serving a new request of a client would overtake the queue. It would if Asks are in line for the
// same counter, or all its unused slots are set aside for earlier Asks or reserved for others.
func (n *Node) isContended(q *queue, client estimate.ID) bool {
	switch {
	case q.reserved == nil:
	case n.hasReservedSlot(q, client):
		return false
	case n.freeSlots(q, client) <= 0:
		return true
	}
	s := q.supplies[q.counterOf(client).Key]
	if s == nil {
		return false
	}
	if s.wanted > 0 { // others are in line
		return true
	}
	hasSlotsAside := s.aside > 0 && q.hasSlots()
	return hasSlotsAside && n.freeSlots(q, client) <= 0
}

// comesTooLate reports whether an Ask at the end of its line would not get its tokens in time.
func (n *Node) comesTooLate(now limit.Instant, q *queue, a *Ask) bool {
	if !q.keepsArrivalOrder() {
		return false
	}
	client := a.Parts[0].Counter
	ahead := limit.Amount(0)
	if s := q.supplies[client.Key]; s != nil {
		ahead = s.wanted + s.aside
	}
	return n.buckets.TimeUntil(now, client, ahead, q.amountOf(a)) > a.Wait-a.age
}

// noteClient marks a client's line or counter as changed, so that the next Flush checks whether a waiting Ask can be served.
func (n *Node) noteClient(client estimate.ID) {
	if last := len(n.changed) - 1; last < 0 || n.changed[last] != client {
		n.changed = append(n.changed, client)
	}
}

// noteSlot tells the queue of a slot's limit, if there is one, that the client's slots have changed, so a turn may have
// come.
func (n *Node) noteSlot(r *hold) {
	if len(n.byLimit) > 0 && len(r.parts) > 0 && n.byLimit[r.parts[0].Counter.Limit] != nil {
		n.noteClient(r.parts[0].Counter)
	}
}

// noteEnd tells a limit's queue how long the slot r was in use, when the slot ends. The queue needs that to serve clients fairly,
// or in mode Shadow to estimate waiting times.
func (n *Node) noteEnd(now limit.Instant, r *hold) {
	if len(n.byLimit) == 0 || !r.slot || len(r.parts) == 0 {
		return
	}
	client := r.parts[0].Counter
	switch q := n.byLimit[client.Limit]; {
	case q == nil || !q.hasSlots():
	case q.Shadow:
		q.lengths.add(now, now.Sub(r.since))
	case q.order != nil:
		q.order.EndSlot(now, client.Key, now.Sub(r.since))
	}
}

// noteRefills marks the buckets that should by now have refilled enough for a queued Ask, so that the next dispatch gives that
// Ask its turn.
func (n *Node) noteRefills(now limit.Instant) {
	for s := n.refills.First(); s != nil && s.refillAt <= now; s = n.refills.First() {
		n.refills.Drop(s)
		n.noteClient(s.client)
	}
}

// nextRefill returns the earliest time at which a bucket will have refilled enough to serve a queued Ask, or limit.Never if none
// waits for that.
func (n *Node) nextRefill() limit.Instant {
	if s := n.refills.First(); s != nil {
		return s.refillAt
	}
	return limit.Never
}

// dispatch gives waiting Asks their turns, at all counters that have changed. It first updates the fair order for all
// changed clients, so that no turn is based on outdated usage.
func (n *Node) dispatch(now limit.Instant) {
	for _, client := range n.changed {
		if q := n.byLimit[client.Limit]; q != nil {
			n.tellOrder(now, q, client)
		}
	}
	for _, client := range n.changed { // without those that its own calls add
		if q := n.byLimit[client.Limit]; q != nil {
			n.dispatchCounter(now, q, client)
			n.measure(now, q)
		}
	}
	n.changed = n.changed[:0]
}

// doubtSlots stops counting the open FairShare slots against their clients when the queue picks whom to serve next. It runs
// when a peer is lost: requests may have died with that peer, and their slots stay in use until they expire, which could
// starve their clients. The owner cannot tell which slots those are, so each slot counts again only once it is renewed.
func (n *Node) doubtSlots() {
	for _, r := range n.expiries {
		n.setDoubted(r, true)
	}
}

func (n *Node) setDoubted(r *hold, doubted bool) {
	client, isShared := clientOf(r.id, r.parts)
	if r.doubted == doubted || !r.slot || !isShared {
		return
	}
	r.doubted = doubted
	if doubted {
		addTo(n.doubted, client.Key, 1)
	} else {
		addTo(n.doubted, client.Key, -1)
	}
	n.noteSlot(r)
}

// tellOrder passes a client's slots in use and its waiting requests to the queueing.Order, which picks the next client of a
// shared capacity. It does nothing if each client has its own counter.
func (n *Node) tellOrder(now limit.Instant, q *queue, client estimate.ID) {
	if q.order == nil {
		return
	}
	d := queueing.Demand{Variant: client.Variant}
	if q.hasSlots() {
		d.InUse = n.slotsOf(q, client.Key)
	}
	if line := q.lines.Of(client.Key); line != nil {
		d.Waits = true
		d.Since = line.Oldest.Since
		d.Variant = line.Newest.Value.client().Variant
		d.Cost = line.Next().Value.ask.Parts[0].Tokens
		q.lines.Spare(line, n.isWithinMinimum(q, line))
	}
	q.order.Set(now, client.Key, d)
}

// slotsOf returns the slots of a capacity that count against a client.
func (n *Node) slotsOf(q *queue, client limit.Key) int {
	return n.sharesOf(q.limit).InUse(client) - n.doubted[client] + q.setAside[client]
}

// dispatchCounter gives waiting Asks their turns for as long as a client's counter has free slots or tokens. For a bucket, it
// then saves the tokens that the queue still needs, so that other requests cannot take them.
func (n *Node) dispatchCounter(now limit.Instant, q *queue, client estimate.ID) {
	key := q.counterOf(client).Key
	s := q.supplies[key]
	if s == nil {
		return
	}
	for s.wanted > 0 && n.callNext(now, s) {
	}
	if !q.hasSlots() {
		n.buckets.Promise(key, s.wanted+s.aside)
	}
	if s.wanted == 0 {
		n.refills.Drop(s)
	}
	if s.wanted+s.aside == 0 {
		delete(q.supplies, key)
	}
}

// callNext sends a Turn to the next Ask that waits for the counter s. It returns false if there is no free slot, or too few
// tokens, so that the Ask has to go on waiting.
func (n *Node) callNext(now limit.Instant, s *supply) bool {
	if s.queue.hasSlots() {
		return n.callForSlot(now, s)
	}
	return n.callForTokens(now, s)
}

func (n *Node) callForSlot(now limit.Instant, s *supply) bool {
	q := s.queue
	key := s.client.Key
	if q.order == nil {
		e := q.skipLeaving(now, q.lines.Of(key).Next())
		if n.freeSlots(q, e.client()) <= 0 {
			return false
		}
		n.callServed(now, e)
		return true
	}
	hasSlot := func(variant uint16) bool { return n.freeSlots(q, estimate.ID{Variant: variant}) > 0 }
	found := false
	if hasSlot(0) {
		key, found = q.order.FirstForSlot(now)
	} else if q.reserved != nil {
		key, found = q.order.FirstForReservedSlot(hasSlot)
	}
	if !found {
		return false
	}
	e := q.standIn(now, q.lines.Of(key).Next().Value, 1)
	// The free slot is reserved for the client's override. Older requests may have been queued under another override, so only
	// the client's newest request is sure to qualify.
	if q.reserved != nil && !hasSlot(e.client().Variant) {
		e = q.lines.Of(key).Newest.Value
	}
	q.order.GrantSlot(now, e.client().Key)
	n.callServed(now, e)
	return true
}

func (n *Node) callForTokens(now limit.Instant, s *supply) bool {
	q := s.queue
	key := s.client.Key
	var free, missing limit.Amount
	if q.order != nil {
		level, full := n.buckets.Level(now, q.counterOf(s.client))
		// Wait for the takeover. Otherwise q.order would mistake the bucket's saved-up tokens for new refill when they arrive,
		// and share them out among all clients.
		if n.awaitsTakeover(now, q, level) {
			s.refillAt = now.Add(interval)
			n.refills.Put(s)
			return false
		}
		free = level.Sub(s.aside)
		if q.inherits {
			q.inherits = false
			q.order.Inherit(now, free)
		}
		key, missing = q.order.FirstForTokens(now, queueing.Tokens{Free: free, Overflows: full})
	}
	e := q.lines.Of(key).Next().Value
	left := n.timeUntil(now, q, e.client(), q.amountOf(&e.ask))
	switch {
	case left == limit.Forever:
		n.call(now, e, pushedOut)
		n.tellOrder(now, q, e.client())
		return true
	case missing > 0:
		left = n.timeUntil(now, q, e.client(), free.Add(missing))
	case left == 0:
		if q.order != nil {
			e = q.standIn(now, e, free)
			q.order.GrantTokens(now, e.client().Key)
		}
		n.callServed(now, e)
		return true
	}
	// Refill does not replace tokens that are only set aside, so checking the bucket again very soon may be useless.
	if s.aside > 0 {
		left = max(left, interval)
	}
	if now.Sub(q.refundAt) < refundDelay {
		left = min(left, interval)
	}
	s.refillAt = now.Add(min(max(left, 1), refillCheckTime))
	n.refills.Put(s)
	return false
}

// callServed gives a queued request its turn: it tells the request's node to collect the slot or tokens. It also notes that
// the client has been served, which affects whom the queue picks next.
func (n *Node) callServed(now limit.Instant, e *queued) {
	q := e.supply.queue
	e.hadTurn = true
	n.call(now, e, called)
	n.tellOrder(now, q, e.client())
}

// withdrawPromises makes the tokens that buckets were saving for a queue available to all requests again.
func (n *Node) withdrawPromises(q *queue) {
	if q.hasSlots() {
		return
	}
	for key := range q.supplies {
		n.buckets.Promise(key, 0)
	}
}
