package lifecycle

import (
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// HandOver is what an enforcer knows about the transfer of counts to it, or from it.
type HandOver struct {
	Done        bool
	MovedAt     limit.Instant // when records last arrived or were taken, or 0
	OthersServe bool          // another enforcer takes the calls, so waiting causes no outage
}

// Join decides how long a new enforcer waits for the counts of its peers.
type Join struct{ began, copiesUntil limit.Instant }

// NewJoin begins the wait of an enforcer that has just got its policies.
func NewJoin(now limit.Instant) *Join { return &Join{began: now} }

// IsLate reports whether JoinTime is over.
func (j *Join) IsLate(now limit.Instant) bool { return now.Sub(j.began) >= limit.Span(JoinTime) }

// AwaitsCopy reports whether the enforcer stays unready, because its copy makes progress. Call it at every poll.
func (j *Join) AwaitsCopy(now limit.Instant, h HandOver) bool {
	if h.OthersServe {
		j.copiesUntil = min(h.MovedAt.Add(limit.Span(JoinTime)), j.began.Add(limit.Span(MaxJoinTime)))
	}
	return !h.Done && now < j.copiesUntil
}

// Leave decides how long a stopping enforcer waits until the others have its counts.
type Leave struct{ began, drainEnds, givesUpAt limit.Instant }

// NewLeave begins the wait of an enforcer that has finished its calls. Its drain time lasts until drainEnds.
func NewLeave(now, drainEnds limit.Instant) *Leave {
	return &Leave{began: now, drainEnds: drainEnds, givesUpAt: now.Add(limit.Span(LeaveTime))}
}

// Waits reports whether the enforcer has to stay in the pool. Call it at every poll.
func (l *Leave) Waits(now limit.Instant, h HandOver) bool {
	if h.OthersServe && now < l.drainEnds {
		l.givesUpAt = max(l.givesUpAt, h.MovedAt.Add(limit.Span(LeaveTime)))
	}
	mayLackConfirmation := h.MovedAt > l.began && now.Sub(h.MovedAt) < limit.Span(confirmTime)
	return (!h.Done || mayLackConfirmation) && now < l.givesUpAt
}

// Joining describes the hand-over to a new enforcer. In a minority, the copy only seems complete. No other enforcer takes
// the calls of a guest, because it runs inside its proxy.
func Joining(e *engine.Engine, othersServe bool) HandOver {
	m := e.Members()
	return HandOver{Done: !m.MovingRecords && !m.Minority, MovedAt: e.Records().MovedAt(), OthersServe: othersServe && !m.Self.Guest}
}

// Leaving describes the hand-over from a stopping enforcer.
func Leaving(e *engine.Engine, othersServe bool) HandOver {
	return HandOver{Done: e.Left(), MovedAt: e.Records().MovedAt(), OthersServe: othersServe}
}
