package queueing

import (
	"cmp"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
)

// Lines has the waiting requests of one limit, in one line for each client. It is not safe for concurrent use. Make one
// with NewLines.
type Lines[T any] struct {
	byClient   map[limit.Key]*Line[T]
	byPriority [fair.High - fair.Low + 1]linesOfPriority[T]
	len        int
	overloads  map[limit.Key]*overload // of the clients that have recently lost a request
}

// linesOfPriority finds the line that loses a request when the queue is full.
type linesOfPriority[T any] struct {
	longest Ranking[*Line[T]]
	places  int
}

// Line has the requests of one client, in the order of their arrival. It is never empty.
type Line[T any] struct {
	Oldest, Newest *Place[T]
	Len            int

	leader        *Place[T]     // the oldest request that has arrived after the client's last overload period, or nil
	patientBefore limit.Instant // requests that have arrived earlier keep their places in an overload period

	client   limit.Key
	weight   float64
	position int // in linesOfPriority.longest
	priority fair.Priority
	spared   bool
}

// Place is one request in a Line.
type Place[T any] struct {
	Value T
	Since limit.Instant // when the request arrived

	line         *Line[T]
	older, newer *Place[T]
}

// NewLines returns Lines without a request.
func NewLines[T any]() *Lines[T] {
	before := func(a, b *Line[T]) bool { return a.compare(b) < 0 }
	q := &Lines[T]{byClient: map[limit.Key]*Line[T]{}, overloads: map[limit.Key]*overload{}}
	for i := range q.byPriority {
		q.byPriority[i].longest = NewRanking(before, func(l *Line[T]) *int { return &l.position })
	}
	return q
}

// compare is negative if l gives up a request before o does. Both must have the same priority.
func (l *Line[T]) compare(o *Line[T]) int {
	switch {
	case l.spared == o.spared:
		return cmp.Compare(float64(o.Len)*l.weight, float64(l.Len)*o.weight)
	case l.spared:
		return 1
	}
	return -1
}

// Len returns the number of requests of all clients.
func (q *Lines[T]) Len() int { return q.len }

// Clients returns the number of lines.
func (q *Lines[T]) Clients() int { return len(q.byClient) }

// Of returns the line of a client, or nil.
func (q *Lines[T]) Of(client limit.Key) *Line[T] { return q.byClient[client] }

// Line returns the line in which a request stands, or nil.
func (p *Place[T]) Line() *Line[T] { return p.line }

// Newer returns the next request of a line, or nil.
func (p *Place[T]) Newer() *Place[T] { return p.newer }

// All yields the lines, in an order that makes simulations repeatable.
func (q *Lines[T]) All(yield func(limit.Key, *Line[T]) bool) {
	for i := range q.byPriority {
		for _, l := range q.byPriority[i].longest.sorted.all {
			if !yield(l.client, l) {
				return
			}
		}
	}
}

func (q *Lines[T]) peersOf(l *Line[T]) *linesOfPriority[T] { return &q.byPriority[l.priority-fair.Low] }

// Push adds a request to the line of a client, behind all that have arrived no later. The class may be zero.
func (q *Lines[T]) Push(client limit.Key, class fair.Class, p *Place[T]) {
	l := q.byClient[client]
	switch {
	case l == nil:
		l = &Line[T]{client: client, priority: class.Priority}
		q.byClient[client] = l
	case l.priority != class.Priority:
		q.peersOf(l).longest.Drop(l)
		q.peersOf(l).places -= l.Len
		l.priority = class.Priority
		q.peersOf(l).places += l.Len
	}
	l.weight = max(1, class.Weight)
	l.insert(p)
	if (l.leader == nil || p.Since < l.leader.Since) && !q.overloads[client].covers(p.Since) {
		l.leader = p
	}
	q.resize(l, 1)
}

func (l *Line[T]) insert(p *Place[T]) {
	var newer *Place[T]
	older := l.Newest
	for older != nil && older.Since > p.Since {
		newer = older
		older = older.older
	}
	p.line = l
	l.link(older, p)
	l.link(p, newer)
}

// link makes two requests neighbours. Nil stands for an end of the line.
func (l *Line[T]) link(older, newer *Place[T]) {
	if older == nil {
		l.Oldest = newer
	} else {
		older.newer = newer
	}
	if newer == nil {
		l.Newest = older
	} else {
		newer.older = older
	}
}

// Remove takes a request out of its line, if it is in one.
func (q *Lines[T]) Remove(p *Place[T]) {
	l := p.line
	if l == nil {
		return
	}
	if l.leader == p {
		l.leader = p.newer
	}
	l.link(p.older, p.newer)
	p.line = nil
	p.older = nil
	p.newer = nil
	q.resize(l, -1)
}

// resize follows each request that joins or leaves a line.
func (q *Lines[T]) resize(l *Line[T], by int) {
	peers := q.peersOf(l)
	l.Len += by
	peers.places += by
	q.len += by
	if l.Len > 0 {
		peers.longest.Put(l)
		return
	}
	peers.longest.Drop(l)
	delete(q.byClient, l.client)
}

// Spare sets whether all requests of a line are within its client's minimum.
func (q *Lines[T]) Spare(l *Line[T], spared bool) {
	if l.spared != spared {
		l.spared = spared
		q.peersOf(l).longest.Put(l)
	}
}

// Yielding returns the line that gives up a request if the last one, p, is one too many. See "A full queue" in the package
// comment. Of equal lines it is that of p, if possible.
func (q *Lines[T]) Yielding(p *Place[T]) *Line[T] {
	var loser *Line[T]
	for i := range q.byPriority {
		l := q.byPriority[i].longest.First()
		if l != nil && !l.spared && (loser == nil || q.peersOf(l).places > q.peersOf(loser).places) {
			loser = l
		}
	}
	if loser == nil || loser.priority == p.line.priority && loser.compare(p.line) == 0 {
		return p.line
	}
	return loser
}
