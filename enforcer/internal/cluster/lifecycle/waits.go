package lifecycle

import (
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
)

// HandOver is what an enforcer knows about the transfer of counts to it, or from it.
type HandOver struct {
	Done        bool
	MovedAt     limit.Instant // when records last arrived or were taken, or 0
	OthersServe bool          // another enforcer takes the calls, so waiting causes no outage
}

// Stops is what a new enforcer knows about the peers that are stopping.
type Stops struct {
	Announced   bool // the pod of one is being deleted, but may not have got its SIGTERM yet
	Leaving     bool // one has begun its hand-over, and is still running
	OthersReady bool // discovery lists an enforcer that gets calls
}

// Join decides how long a new enforcer waits for the counts of its peers, and for the peers that are stopping.
type Join struct {
	began, copiesUntil limit.Instant
	leavingSince       limit.Instant // the last poll before a peer's hand-over
	stopAwaitedAt      limit.Instant
}

// NewJoin begins the wait of an enforcer that has just got its policies.
func NewJoin(now limit.Instant) *Join { return &Join{began: now, leavingSince: now} }

// IsLate reports whether JoinTime is over. It starts again after a peer's stop, which makes all enforcers sync once more.
func (j *Join) IsLate(now limit.Instant) bool {
	return now.Sub(max(j.began, j.stopAwaitedAt)) >= limit.Span(JoinTime)
}

// AwaitsStop reports whether the enforcer stays unready, because a peer has yet to hand its counts over. Call it at every poll.
//
// A Deployment ignores terminating pods, and deletes the next old pod as soon as a new one is ready. So does the drain of a node.
// This wait gives both one hand-over at a time, and needs nothing from the old pods. A peer that is still running when no record has
// moved for LeaveTime only waits for long requests, or has been killed.
func (j *Join) AwaitsStop(now limit.Instant, h HandOver, s Stops) bool {
	if s.Announced || !s.Leaving {
		j.leavingSince = now
	}
	handsOver := s.Leaving && now.Sub(max(j.leavingSince, h.MovedAt)) < limit.Span(LeaveTime)
	waits := (s.Announced || handsOver) && s.OthersReady && h.OthersServe && now.Sub(j.began) < limit.Span(MaxJoinTime)
	if waits {
		j.stopAwaitedAt = now
	}
	return waits
}

// AwaitsCopy reports whether the enforcer stays unready, because its copy makes progress. Call it at every poll.
func (j *Join) AwaitsCopy(now limit.Instant, h HandOver) bool {
	if h.OthersServe {
		j.copiesUntil = min(h.MovedAt.Add(limit.Span(JoinTime)), j.began.Add(limit.Span(MaxJoinTime)))
	}
	return !h.Done && now < j.copiesUntil
}

// Leave decides how long a stopping enforcer waits until the others have its counts.
type Leave struct{ began, drainEnds, givesUpAt limit.Instant }

// NewLeave begins the wait. Its drain time lasts until drainEnds.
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
func Joining(e engine.Driver, othersServe bool) HandOver {
	m := e.Members()
	return HandOver{Done: !m.MovingRecords && !m.Minority, MovedAt: e.Records().MovedAt(), OthersServe: othersServe && !m.Self.Guest}
}

// Draining describes the hand-over from a stopping enforcer that still answers calls. Only that of its records can end then.
func Draining(e engine.Driver, othersServe bool) HandOver {
	return HandOver{Done: !e.Members().MovingRecords, MovedAt: e.Records().MovedAt(), OthersServe: othersServe}
}

// Leaving describes the hand-over from a stopping enforcer after its last call. A cost that waits for its payer counts as
// progress, so the enforcer stays for it until the drain time is over.
func Leaving(e engine.Driver, othersServe bool) HandOver {
	if costs, at := e.WaitingCosts(); costs > 0 {
		return HandOver{MovedAt: at, OthersServe: othersServe}
	}
	return HandOver{Done: e.Left(), MovedAt: e.Records().MovedAt(), OthersServe: othersServe}
}
