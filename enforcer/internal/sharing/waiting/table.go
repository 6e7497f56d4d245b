package waiting

import (
	"maps"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/room"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// MaxRequests is the number of requests of one namespace that can wait at a node. Each takes about 16 KB in its front end.
// Other namespaces still find room, see package room.
const MaxRequests = 10_000

// minSleep is the shortest time between two attempts of a request to get tokens.
const minSleep = limit.Millisecond

// Table has the requests that wait at one node. It is safe for concurrent use. Make one with NewTable.
//
// The owner of the slots orders the requests that wait for them. For tokens, the Table has one line for each client, and only
// the oldest request of a line asks. Clients have separate buckets, so they need no order across the pool.
type Table struct {
	mu      sync.Mutex
	room    *room.Table
	waiting int
	queues  map[uint64]*queue // by limit
	alarms  ranking[*Turn]    // the oldest of each line, while it sleeps
}

// queue is the part of one limit.
type queue struct {
	Rule
	Stats
	room  *room.Limit
	lines *Lines[*Turn]
}

// NewTable returns an empty Table.
func NewTable(plan *room.Plan) *Table {
	return &Table{room: plan.NewTable(), queues: map[uint64]*queue{}, alarms: ranking[*Turn]{
		before:   func(a, b *Turn) bool { return a.wakeAt < b.wakeAt },
		position: func(t *Turn) *int { return &t.position },
	}}
}

// SetRules replaces the limits with a queue. Requests that wait for other limits go on until they are decided.
func (t *Table) SetRules(rules map[uint64]Rule) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.queues, func(id uint64, _ *queue) bool { return rules[id].UpTo == 0 })
	for id, rule := range rules {
		if t.queues[id] == nil {
			t.queues[id] = &queue{room: t.room.Of(id, 0), lines: NewLines[*Turn]()}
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

// take gives a request a seat, unless its namespace has no room.
func (t *Table) take(now limit.Instant, s *seat, q *queue, deadline limit.Instant) bool {
	if t.waiting >= MaxRequests && !t.room.Admits(now, q.room, t.waiting, MaxRequests) {
		q.Ended[Full]++
		return false
	}
	s.queue, s.deadline = q, deadline
	q.room.Add(1)
	q.Waiting++
	t.waiting++
	return true
}

// vacate undoes take, and counts the end of the wait.
func (t *Table) vacate(now limit.Instant, turn *Turn, s *seat, end End) {
	q := s.queue
	if q == nil {
		return
	}
	s.queue, turn.Waited = nil, now.Sub(turn.Began)
	q.room.Add(-1)
	q.Waiting--
	t.waiting--
	q.count(end, turn.Waited)
}

func (s *Stats) count(end End, waited limit.Span) {
	if s.Ended[end]++; end == Served {
		at, _ := slices.BinarySearch(Bounds[:], waited)
		s.Waits[min(at, len(Bounds)-1)]++
		s.WaitTime += waited
	}
}

// AwaitSlot notes that a request is going to wait for a slot of a limit. It does not if there is no room for it.
func (t *Table) AwaitSlot(now limit.Instant, turn *Turn, id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	turn.SlotLimit = id
	if q := t.queues[id]; q != nil {
		t.take(now, &turn.slot, q, turn.deadline(q.Rule))
	}
}

// EndSlot ends the wait of AwaitSlot, if there is one.
func (t *Table) EndSlot(now limit.Instant, turn *Turn, end End) {
	if turn.slot.queue != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.vacate(now, turn, &turn.slot, end)
	}
}

// Bucket describes a token bucket as one request finds it.
type Bucket struct {
	Limit   uint64
	Counter limit.Key
	Admits  bool
	Retry   limit.Span // until it admits, if it does not
	Refill  limit.Span // the time in which the cost of the request refills; at most about an hour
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
	line, seated := q.lines.Of(b.Counter), turn.tokens.queue == q && turn.counter == b.Counter
	leads, sleep := line == nil || line.Oldest.Value == turn, max(b.Retry, minSleep)
	if !leads {
		sleep = max(0, line.Oldest.Value.wakeAt.Sub(now)) + limit.Span(line.Len)*b.Refill
	}
	switch late := sleep > turn.deadline(q.Rule).Sub(now); {
	case seated && turn.pushedOut:
		t.endTokens(now, turn, Full)
		return false, true
	case b.Admits && (leads || !seated && turn.tokens.queue != nil): // or it has had its turn in another line
		return false, false
	case seated && !leads:
		return true, false
	case seated && late:
		t.endTokens(now, turn, TimedOut)
		return false, true
	case late:
		q.Ended[Full]++
		return false, true
	case !seated && !t.join(now, turn, q, b):
		return false, true
	}
	if turn.waiter = w; leads {
		turn.wakeAt = now.Add(sleep)
		t.alarms.put(turn)
	}
	return true, false
}

// join appends a request to the line of a bucket. If the queue is full, the newest request of the longest line has to go.
// It returns false if that is this one.
func (t *Table) join(now limit.Instant, turn *Turn, q *queue, b *Bucket) bool {
	t.endTokens(now, turn, Served) // by another bucket
	if !t.take(now, &turn.tokens, q, turn.deadline(q.Rule)) {
		return false
	}
	turn.place.Value, turn.counter = turn, b.Counter
	if q.lines.Push(b.Counter, fair.Normal, &turn.place); q.lines.Len() <= q.Requests {
		return true
	}
	last := q.lines.Yielding(&turn.place).Newest.Value
	if last == turn {
		t.endTokens(now, turn, Full)
		return false
	}
	q.lines.Remove(&last.place)
	last.pushedOut = true
	last.waiter.Wake()
	return true
}

// EndTokens takes a request out of the line of its bucket, if it is in one.
func (t *Table) EndTokens(now limit.Instant, turn *Turn, end End) {
	if turn.tokens.queue != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.endTokens(now, turn, end)
	}
}

func (t *Table) endTokens(now limit.Instant, turn *Turn, end End) {
	q := turn.tokens.queue
	if q == nil {
		return
	}
	if p := &turn.place; p.older == nil && p.newer != nil {
		p.newer.Value.waiter.Wake()
	}
	q.lines.Remove(&turn.place)
	t.alarms.drop(turn)
	turn.sleeper = sleeper{}
	t.vacate(now, turn, &turn.tokens, end)
}

// Tick wakes the requests whose tokens are due. It returns the time until the next one is.
func (t *Table) Tick(now limit.Instant) limit.Span {
	t.mu.Lock()
	defer t.mu.Unlock()
	for turn := t.alarms.first(); turn != nil; turn = t.alarms.first() {
		if turn.wakeAt > now {
			return turn.wakeAt.Sub(now)
		}
		t.alarms.drop(turn)
		turn.waiter.Wake()
	}
	return limit.Forever
}
