package queueing

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// MaxRequests is the number of requests of one namespace that can wait at a node. Each takes about 16 KB in its front end.
// Other namespaces still find room, see package memquota.
const MaxRequests = 10_000

// A request takes memory for its headers too, about twice their size. So the Table also bounds the bytes that requests have
// beyond ordinaryBytes, to maxBytes for one namespace. A request must leave room for spareRequests of its own size. So a
// flood of large ones does not keep smaller ones from waiting.
const ordinaryBytes, maxBytes, spareRequests = 2 << 10, 24 << 20, 64

// minSleep is the shortest time between two attempts of a request to get tokens.
const minSleep = limit.Millisecond

// Table has the requests that wait at one node. It is safe for concurrent use. Make one with NewTable.
//
// Most of them are in a queue at the owner of their counter, and the Table only counts them. A bucket with sharing Gossip or
// Local has no such owner. For it, the Table has one line for each client, and only the oldest request of a line asks.
type Table struct {
	number atomic.Uint64 // see NewNumber

	mu              sync.Mutex
	requests, bytes budget
	queues          map[uint64]*queue // by limit
	alarms          Ranking[*Turn]    // the oldest of each line, while it sleeps
}

// budget is a bounded amount that namespaces share.
type budget struct {
	memory     *memquota.Table
	used, most int
}

func (b *budget) admits(now limit.Instant, part *memquota.Limit, amount int) bool {
	return b.used+amount <= b.most || b.memory.Admits(now, part, b.used, b.most-amount)
}

func (b *budget) add(part *memquota.Limit, amount int) {
	part.Add(amount)
	b.used += amount
}

// queue is the part of one limit.
type queue struct {
	Rule
	Stats
	requests, bytes *memquota.Limit
	lines           *Lines[*Turn]
}

// NewTable returns an empty Table. Its numbers follow the first one, which must be a hash of this node and its start.
func NewTable(plan *memquota.Plan, firstNumber uint64) *Table {
	alarms := NewRanking(func(a, b *Turn) bool { return a.wakeAt < b.wakeAt }, func(t *Turn) *int { return &t.position })
	t := &Table{queues: map[uint64]*queue{}, alarms: alarms}
	t.requests = budget{memory: plan.NewTable(), most: MaxRequests}
	t.bytes = budget{memory: plan.NewTable(), most: maxBytes}
	t.number.Store(firstNumber)
	return t
}

// NewNumber returns a number that no other request in the pool has.
func (t *Table) NewNumber() uint64 { return t.number.Add(1) }

// SetRules replaces the limits with a queue. Requests that wait for other limits go on until they are decided.
func (t *Table) SetRules(rules map[uint64]Rule) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.queues, func(id uint64, _ *queue) bool { return rules[id].UpTo == 0 })
	for id, rule := range rules {
		if t.queues[id] == nil {
			t.queues[id] = &queue{requests: t.requests.memory.Of(id, 0), bytes: t.bytes.memory.Of(id, 0), lines: NewLines[*Turn]()}
		}
		t.queues[id].Rule = rule
	}
}

// Stats returns those of each limit.
func (t *Table) Stats() map[uint64]Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(map[uint64]Stats, len(t.queues))
	for id, q := range t.queues {
		all[id] = q.Stats
	}
	return all
}

// NoteCouldNotWait counts a Stats.CouldNotWait.
func (t *Table) NoteCouldNotWait(id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q := t.queues[id]; q != nil {
		q.CouldNotWait++
	}
}

// extraBytes returns what a request takes of maxBytes.
func (t *Turn) extraBytes() int { return max(0, t.Bytes-ordinaryBytes) }

// take gives a request a seat, unless its namespace has no room.
func (t *Table) take(now limit.Instant, turn *Turn, s *seat, q *queue) bool {
	extra := turn.extraBytes()
	if !t.requests.admits(now, q.requests, 1) || extra > 0 && !t.bytes.admits(now, q.bytes, min(spareRequests*extra, maxBytes/2)) {
		q.Ended[Full]++
		return false
	}
	s.queue = q
	s.deadline = turn.deadline(q.Rule)
	turn.lastDeadline = s.deadline
	t.requests.add(q.requests, 1)
	t.bytes.add(q.bytes, extra)
	q.Waiting++
	return true
}

// vacate undoes take, and counts the end of the wait.
func (t *Table) vacate(now limit.Instant, turn *Turn, s *seat, end End) {
	q := s.queue
	if q == nil {
		return
	}
	s.queue = nil
	turn.Waited = now.Sub(turn.Began)
	turn.WaitedInTime = max(turn.WaitedInTime, min(now, s.deadline).Sub(turn.Began))
	t.requests.add(q.requests, -1)
	t.bytes.add(q.bytes, -turn.extraBytes())
	q.Waiting--
	q.count(end, turn.Waited)
}

func (s *Stats) count(end End, waited limit.Span) {
	if end == Withdrawn {
		return
	}
	s.Ended[end]++
	if end == Served {
		at, _ := slices.BinarySearch(Bounds[:], waited)
		s.Waits[min(at, len(Bounds)-1)]++
		s.WaitTime += waited
	}
}

// Arrive notes that a request is going to wait at the owner of a limit. It returns false if there is no room for it.
func (t *Table) Arrive(now limit.Instant, turn *Turn, id uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[id]
	return q != nil && t.take(now, turn, &turn.atStop, q)
}

// Depart ends the wait of Arrive, if there is one.
func (t *Table) Depart(now limit.Instant, turn *Turn, end End) {
	if turn.atStop.queue != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.vacate(now, turn, &turn.atStop, end)
	}
}

// Bucket describes a token bucket as one request finds it.
type Bucket struct {
	Limit   uint64
	Counter limit.Key
	Admits  bool
	Retry   limit.Span // until it admits, if it does not
	Refill  limit.Span // the time in which the cost of the request refills; at most about an hour

	// Yield is how long a new request leaves a token to the lines of other nodes. It shrinks to 0 at the request's deadline,
	// so older requests ask first. Otherwise the fastest node would get every token.
	Yield limit.Span

	// Early wakes a request that much sooner. It must be less than Retry.
	Early limit.Span
}

// AwaitTokens puts a request into the line of a bucket, if the bucket denies or other requests are waiting for it. Then w is
// woken when it should try again. A request is refused if it cannot get its tokens in time, or has no place.
func (t *Table) AwaitTokens(now limit.Instant, turn *Turn, b *Bucket, w Waiter) (waits, refused bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[b.Limit]
	if q == nil {
		return false, false
	}
	line := q.lines.Of(b.Counter)
	seated := turn.inLine.queue == q && turn.counter == b.Counter
	leads := line == nil || line.Oldest.Value == turn
	sleep := max(b.Retry, minSleep)
	if !leads {
		sleep = max(0, line.Oldest.Value.wakeAt.Sub(now)) + limit.Span(line.Len)*b.Refill
	}
	switch late := sleep > turn.deadline(q.Rule).Sub(now); {
	case seated && turn.pushedOut:
		t.leaveLine(now, turn, Full)
		return false, true
	case b.Admits && (leads || !seated && turn.inLine.queue != nil): // or it has had its turn in another line
		return false, false
	case seated && !leads:
		return true, false
	case seated && late:
		t.leaveLine(now, turn, TimedOut)
		return false, true
	case late:
		q.Ended[Full]++
		return false, true
	case !seated && !t.join(now, turn, q, b):
		return false, true
	}
	turn.waiter = w
	if leads {
		due := now.Add(sleep)
		turn.wakeAt = due.Add(turn.yield(q.Rule, due, b.Yield) - b.Early)
		t.alarms.Put(turn)
	}
	return true, false
}

// join appends a request to the line of a bucket. If the queue is full, the newest request of the longest line has to go.
// It returns false if that is this one.
func (t *Table) join(now limit.Instant, turn *Turn, q *queue, b *Bucket) bool {
	t.leaveLine(now, turn, Served) // by another bucket
	if !t.take(now, turn, &turn.inLine, q) {
		return false
	}
	turn.place.Value = turn
	turn.counter = b.Counter
	q.lines.Push(b.Counter, fair.Class{}, &turn.place)
	if q.lines.Len() <= q.Requests {
		return true
	}
	last := q.lines.Yielding(&turn.place).Newest.Value
	if last == turn {
		t.leaveLine(now, turn, Full)
		return false
	}
	q.lines.Remove(&last.place)
	last.pushedOut = true
	last.waiter.Wake()
	return true
}

// LeaveLine takes a request out of the line of its bucket, if it is in one.
func (t *Table) LeaveLine(now limit.Instant, turn *Turn, end End) {
	if turn.inLine.queue != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.leaveLine(now, turn, end)
	}
}

func (t *Table) leaveLine(now limit.Instant, turn *Turn, end End) {
	q := turn.inLine.queue
	if q == nil {
		return
	}
	if p := &turn.place; p.older == nil && p.newer != nil {
		p.newer.Value.waiter.Wake()
	}
	q.lines.Remove(&turn.place)
	t.alarms.Drop(turn)
	turn.sleeper = sleeper{}
	t.vacate(now, turn, &turn.inLine, end)
}

// WakeAll lets the oldest request of each line try again, because its limit may have changed.
func (t *Table) WakeAll() { t.Tick(limit.Never) }

// Tick wakes the requests whose tokens are due. It returns the time until the next one is.
func (t *Table) Tick(now limit.Instant) limit.Span {
	t.mu.Lock()
	defer t.mu.Unlock()
	for turn := t.alarms.First(); turn != nil; turn = t.alarms.First() {
		if turn.wakeAt > now {
			return turn.wakeAt.Sub(now)
		}
		t.alarms.Drop(turn)
		turn.waiter.Wake()
	}
	return limit.Forever
}
