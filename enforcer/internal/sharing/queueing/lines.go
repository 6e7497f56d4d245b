package queueing

import (
	"cmp"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Lines has the waiting requests of one limit, in one line for each client. It is not safe for concurrent use. Make one
// with NewLines.
type Lines[T any] struct {
	byClient map[limit.Key]*Line[T]
	longest  Ranking[*Line[T]]
	len      int
}

// Line has the requests of one client, in the order of their arrival. It is never empty.
type Line[T any] struct {
	Oldest, Newest *Place[T]
	Len            int

	client   limit.Key
	priority fair.Priority
	position int // in Lines.longest
	jumps    int // see Next
}

// Place is one request in a Line.
type Place[T any] struct {
	Value T

	line         *Line[T]
	older, newer *Place[T]
}

// NewLines returns Lines without a request.
func NewLines[T any]() *Lines[T] {
	before := func(a, b *Line[T]) bool { return cmp.Or(a.compare(b), compareKeys(a.client, b.client)) < 0 }
	return &Lines[T]{byClient: map[limit.Key]*Line[T]{}, longest: NewRanking(before, func(l *Line[T]) *int { return &l.position })}
}

// compare is negative if l gives up a request before o does.
func (l *Line[T]) compare(o *Line[T]) int {
	return cmp.Or(cmp.Compare(o.Len, l.Len), cmp.Compare(l.priority, o.priority))
}

func compareKeys(a, b limit.Key) int { return cmp.Or(cmp.Compare(a.Hi, b.Hi), cmp.Compare(a.Lo, b.Lo)) }

// Len returns the number of requests of all clients.
func (q *Lines[T]) Len() int { return q.len }

// Clients returns the number of lines.
func (q *Lines[T]) Clients() int { return len(q.byClient) }

// Of returns the line of a client, or nil.
func (q *Lines[T]) Of(client limit.Key) *Line[T] { return q.byClient[client] }

// All yields the lines, the longest one first.
func (q *Lines[T]) All(yield func(limit.Key, *Line[T]) bool) {
	for _, l := range q.longest.sorted.all {
		if !yield(l.client, l) {
			return
		}
	}
}

// Push appends a request to the line of a client.
func (q *Lines[T]) Push(client limit.Key, priority fair.Priority, p *Place[T]) {
	l := q.byClient[client]
	if l == nil {
		l = &Line[T]{client: client, Oldest: p}
		q.byClient[client] = l
	} else {
		l.Newest.newer = p
	}
	p.line = l
	p.older = l.Newest
	p.newer = nil
	l.Newest = p
	l.Len++
	l.priority = priority
	q.len++
	q.longest.Put(l)
}

// Remove takes a request out of its line, if it is in one.
func (q *Lines[T]) Remove(p *Place[T]) {
	l := p.line
	if l == nil {
		return
	}
	if p.older == nil {
		l.Oldest = p.newer
	} else {
		p.older.newer = p.newer
	}
	if p.newer == nil {
		l.Newest = p.older
	} else {
		p.newer.older = p.older
	}
	p.line = nil
	p.older = nil
	p.newer = nil
	q.len--
	l.Len--
	if l.Len > 0 {
		q.longest.Put(l)
		return
	}
	q.longest.Drop(l)
	delete(q.byClient, l.client)
}

// jumpsPerLoss is the number of newest requests that go first for each one that has timed out. Larger: a client whose
// requests would all be served in time keeps losing the oldest ones. Smaller: under overload, more are served too late.
const jumpsPerLoss = 2

// NoteGivenUp notes that a request of a client has timed out, or that its caller has left.
func (q *Lines[T]) NoteGivenUp(client limit.Key) {
	if l := q.byClient[client]; l != nil {
		l.jumps = min(l.jumps+jumpsPerLoss, l.Len)
	}
}

// Next returns the request to serve. That is the oldest one. But a client whose requests time out has too many, and the
// callers of its oldest ones are about to leave too. So its newest ones go first.
func (l *Line[T]) Next() *Place[T] {
	if l.jumps == 0 {
		return l.Oldest
	}
	return l.Newest
}

// NoteServed notes that the request from Next is served.
func (l *Line[T]) NoteServed() { l.jumps = max(0, l.jumps-1) }

// Yielding returns the line that gives up a request if the last one, p, is one too many. That is the longest line, so a
// flood pushes out only its own requests. Of equally long lines it is one of the lowest priority, and that of p if possible.
func (q *Lines[T]) Yielding(p *Place[T]) *Line[T] {
	if longest := q.longest.First(); longest.compare(p.line) < 0 {
		return longest
	}
	return p.line
}
