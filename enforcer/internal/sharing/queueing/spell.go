package queueing

import (
	"cmp"
	"maps"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file decides which request of a line goes first, see "Overload" in the package comment.

const (
	// A spell begins at a score of spellLosses. Larger: more capacity is wasted before each spell. Smaller: a few callers that
	// cancel make patient ones lose their places.
	spellLosses = 4

	// forgiven is what an answered request takes off the score. Larger: a slight overload goes unnoticed. Smaller: as for spellLosses.
	forgiven = 1. / 8

	// lastingTime is how long losses must go on. Smaller: workers that restart together cause a spell. Larger: as for spellLosses.
	lastingTime = limit.Second

	// spellTime is the length of a spell. Larger: patient callers are denied for longer after an overload. Smaller: a lasting
	// overload has to prove itself more often, which wastes capacity.
	spellTime = 25 * limit.Second
)

// spell has the evidence that a line is overloaded.
type spell struct {
	score         float64
	since, lostAt limit.Instant // of the first and of the last loss in the score
	until         limit.Instant // the end of the last spell
}

// covers reports whether a request has arrived before the end of the last spell. s may be nil.
func (s *spell) covers(arrival limit.Instant) bool { return s != nil && arrival < s.until }

// Next returns the request to serve. That is the oldest one, but those that a spell covers go last, and the newest of them first.
func (l *Line[T]) Next() *Place[T] { return cmp.Or(l.leader, l.Newest) }

// Leads reports whether a request is the oldest of its line that no spell covers.
func (p *Place[T]) Leads() bool { return p.line != nil && p.line.leader == p }

// GoesLast reports whether a request stands in a line, and a spell covers it.
func (p *Place[T]) GoesLast() bool {
	return p.line != nil && (p.line.leader == nil || p.Since < p.line.leader.Since)
}

// NoteLoss notes that a request of a client has waited in vain. That can change the result of Next.
func (q *Lines[T]) NoteLoss(now limit.Instant, client limit.Key, arrival limit.Instant) {
	s := q.spells[client]
	if s.covers(arrival) || s == nil && len(q.spells) >= maxUnserved {
		return
	}
	if s == nil {
		s = &spell{}
		q.spells[client] = s
	}
	if s.score == 0 {
		s.since = now
	}
	s.lostAt = now
	s.score = min(s.score+1, 2*spellLosses)
	if s.score < spellLosses || now.Sub(s.since) < lastingTime {
		return
	}
	s.score = 0
	s.until = now.Add(spellTime)
	if l := q.byClient[client]; l != nil {
		l.leader = nil
	}
}

// NoteSuccess notes that a request of a client was served in time.
func (q *Lines[T]) NoteSuccess(client limit.Key, arrival limit.Instant) {
	if s := q.spells[client]; s != nil && !s.covers(arrival) {
		s.score = max(0, s.score-forgiven)
	}
}

// Forget drops the old losses of the clients that no longer wait.
func (q *Lines[T]) Forget(now limit.Instant) {
	maps.DeleteFunc(q.spells, func(client limit.Key, s *spell) bool {
		return now.Sub(max(s.lostAt, s.until)) > memoryTime && q.byClient[client] == nil
	})
}
