package estimate

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Package share exports Rule and Counter as aliases, because packages account and gossip pass them
// to their callers. An alias cannot have methods of its own, so their former names are here.

// Leak is the former name of DecayUnreported.
//
// Deprecated: use DecayUnreported.
func (r *Rule) Leak(unreported float32, passed limit.Span) float32 {
	return r.DecayUnreported(unreported, passed)
}

// LeakTime is the former name of DecayTime.
//
// Deprecated: use DecayTime.
func (r *Rule) LeakTime(unreported float32) limit.Span { return r.DecayTime(unreported) }

// MustTell is the former name of MustReport.
//
// Deprecated: use MustReport.
func (r *Rule) MustTell(unreported float32) bool { return r.MustReport(unreported) }

// Flash is the former name of AllowsFirst.
//
// Deprecated: use AllowsFirst.
func (r *Rule) Flash(p *decide.Params, s decide.State, now limit.Instant, cost limit.Amount) bool {
	return r.AllowsFirst(p, s, now, cost)
}

// Rest is ScheduleCheck with its result in Look.
//
// Deprecated: use ScheduleCheck.
func (c *Counter) Rest(now limit.Instant) {
	scheduled := *c
	scheduled.ScheduleCheck(now)
	c.Look = scheduled.NextCheck
}

// Patience is the former name of BatchingDelay.
//
// Deprecated: use BatchingDelay.
func (c *Counter) Patience(now limit.Instant) limit.Span { return c.BatchingDelay(now) }

// Hear is Receive for a ShareState.
//
// Deprecated: use Receive.
func (c *Counter) Hear(now limit.Instant, s *ShareState) {
	c.Receive(now, &Update{
		Level: s.Level, Rate: s.Rate, Demand: s.Demand, Others: s.Others,
		Precise: s.Exact, Backup: s.Heir, KnowsNode: s.Line, Seen: s.Seen, Generation: s.Era,
	})
}

// ShareState is an Update with the field names of package share.
type ShareState struct {
	Level        float64
	Rate, Demand float64
	Others       int32
	Exact        bool // Precise
	Heir         bool // Backup
	Line         bool // KnowsNode
	Seen         int64
	Era          uint16 // Generation
}

// withShareFields returns rep with the fields that users of package share read.
func (rep Report) withShareFields() Report {
	rep.Era = rep.Generation
	rep.Taken = rep.Used
	rep.Untold = rep.Unreported
	return rep
}
