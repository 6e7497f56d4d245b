package queueing

import (
	"cmp"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file decides which request of a line goes first, see "Overload" in the package comment.

const (
	// An overload period begins at a score of overloadLosses. Larger: more capacity is wasted before it begins. Smaller: a few
	// callers that cancel make patient ones lose their places.
	overloadLosses = 4

	// forgiven is what an answered request takes off the score. Larger: a slight overload goes unnoticed. Smaller: as for overloadLosses.
	forgiven = 1. / 8

	// lastingTime is how long losses must go on. Smaller: workers that restart together cause an overload period. Larger: as for overloadLosses.
	lastingTime = limit.Second

	// A caller that has waited patientFactor times as long as any lost one keeps its place in an overload period. Larger: patient callers
	// time out because others cancel early. Smaller: more requests begin just before their callers leave.
	patientFactor = 2

	// overloadTime is the length of an overload period. Larger: patient callers are denied for longer after an overload. Smaller: a lasting
	// overload has to prove itself more often, which wastes capacity.
	overloadTime = 20 * limit.Second

	// repeatedOverloadTime is the length of an overload period that begins within that time after the last one.
	repeatedOverloadTime = 30 * limit.Second
)

// overload has the evidence that a line is overloaded.
type overload struct {
	score         float64
	since, lostAt limit.Instant // of the first and of the last loss in the score
	until         limit.Instant // the end of the last overload period
	patience      limit.Span    // the highest age of a lost request, since the first loss in the score
}

// covers reports whether a request has arrived before the end of the last overload period. s may be nil.
func (s *overload) covers(arrival limit.Instant) bool { return s != nil && arrival < s.until }

// Next returns the request to serve. That is the oldest one, but those that an overload period covers go last, and the newest of them first.
func (l *Line[T]) Next() *Place[T] {
	if l.Oldest.Since < l.patientBefore {
		return l.Oldest
	}
	return cmp.Or(l.leader, l.Newest)
}

// Leads reports whether a request is the oldest of its line that no overload period covers.
func (p *Place[T]) Leads() bool { return p.line != nil && p.line.leader == p }

// GoesLast reports whether a request stands in a line, and an overload period covers it.
func (p *Place[T]) GoesLast() bool {
	return p.line != nil && (p.line.leader == nil || p.Since < p.line.leader.Since)
}

// NoteLoss notes that a request of a client is lost. That can change the result of Next.
func (q *Lines[T]) NoteLoss(now limit.Instant, client limit.Key, arrival limit.Instant) {
	s := q.overloads[client]
	switch {
	case s.covers(arrival):
		s.patience = max(s.patience, now.Sub(arrival))
		return
	case s == nil && len(q.overloads) >= maxUnserved:
		return
	case s == nil:
		s = &overload{}
		q.overloads[client] = s
	}
	if s.score == 0 {
		s.since = now
		s.patience = 0
	}
	s.patience = max(s.patience, now.Sub(arrival))
	s.lostAt = now
	s.score = min(s.score+1, 2*overloadLosses)
	if s.score < overloadLosses || now.Sub(s.since) < lastingTime {
		return
	}
	s.score = 0
	length := overloadTime
	if s.until > 0 && now.Sub(s.until) < repeatedOverloadTime {
		length = repeatedOverloadTime
	}
	s.until = now.Add(length)
	if l := q.byClient[client]; l != nil {
		l.leader = nil
	}
}

// NoteSuccess notes that a request of a client was served in time.
func (q *Lines[T]) NoteSuccess(client limit.Key, arrival limit.Instant) {
	if s := q.overloads[client]; s != nil && !s.covers(arrival) {
		s.score = max(0, s.score-forgiven)
	}
}

// Sweep finds the callers that have proved patient, and forgets the old losses of clients that no longer wait. Call it about
// once a second.
func (q *Lines[T]) Sweep(now limit.Instant) {
	for client, s := range q.overloads {
		if l := q.byClient[client]; l != nil {
			l.patientBefore = now.Add(-patientFactor * s.patience)
		} else if now.Sub(max(s.lostAt, s.until)) > memoryTime {
			delete(q.overloads, client)
		}
	}
}
