package share

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Local is one node's estimate of a shared counter. It is not safe for concurrent use.
type Local struct {
	// Estimate provides Settle, Admits, Count and Rescale. Counter.Estimate takes its address.
	estimate.Estimate

	Home HomeRef
	Era  uint16 // distinguishes this Local from earlier ones of the same counter
	Seq  uint32 // orders the owner's messages
	Heir bool   // this is the backup's copy, so it is never idle
}

// HomeRef is a counter's owner in one view of the pool.
type HomeRef struct {
	Node int32
	View uint32 // 0: not looked up yet
}

// synced returns the estimate, with the fields of l that the caller may have set.
func (l *Local) synced() *estimate.Estimate {
	l.Generation = l.Era
	l.Backup = l.Heir
	return &l.Estimate
}

func (l *Local) counter(p *decide.Params, r *Rule, s *decide.State) *Counter {
	return &Counter{Params: p, Rule: r, State: s, Estimate: l.synced()}
}

// Start resets l for a counter from which this node has taken tokens without reporting them. Untold
// is how many of them still count against its allowance.
func (l *Local) Start(r *Rule, now limit.Instant, s decide.State, taken int64, untold float64, era uint16) {
	*l = Local{Era: era}
	l.Estimate.Start(r, now, s, taken, untold, era)
}

// First adds the request that led to Start to the measured rates.
func (l *Local) First(now limit.Instant, cost limit.Amount) { l.CountFirst(now, cost) }

// Fresh reports whether all usage is less than a second old, or was never reported.
func (l *Local) Fresh(now limit.Instant) bool { return l.IsFresh(now) }

// Hear applies the owner's message to a settled state, and returns the new state.
func (l *Local) Hear(p *decide.Params, r *Rule, s decide.State, now limit.Instant, told *State) decide.State {
	l.counter(p, r, &s).Hear(now, told)
	l.Heir = l.Backup
	return s
}

// Idle reports whether l can be deleted without an effect.
func (l *Local) Idle(now limit.Instant) bool { return l.synced().Idle(now) }

// Rest returns the partial token that other nodes used and a settled state does not contain.
func (l *Local) Rest() float64 { return l.Uncharged() }

// Untold returns the unreported tokens, and how many of them still count against the allowance.
func (l *Local) Untold() (taken int64, untold float64) { return l.Unreported() }

// Due reports whether the owner needs a report of a settled state.
func (l *Local) Due(p *decide.Params, r *Rule, s decide.State, now limit.Instant) bool {
	return l.counter(p, r, &s).Due(now)
}

// Owes reports whether the owner's prediction for this node is wrong by a token.
func (l *Local) Owes(now limit.Instant) bool { return l.HasUnreported(now) }

// Report makes the report of a settled state. It assumes that the report is sent.
func (l *Local) Report(p *decide.Params, r *Rule, s decide.State, now limit.Instant) Report {
	return l.counter(p, r, &s).Report(now)
}

// Register makes a report for a new owner.
func (l *Local) Register(p *decide.Params, r *Rule, s decide.State, now limit.Instant) Report {
	return l.counter(p, r, &s).Register(now)
}

// Again makes the next report due, because the last one may be lost.
func (l *Local) Again() { l.ReportAgain() }
