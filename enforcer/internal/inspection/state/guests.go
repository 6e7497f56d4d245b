package state

import (
	"math"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/guest"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/console"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// GuestUsage returns what the enforcer has decided since its start, for its host.
func (e *Reporter) GuestUsage() guest.Usage {
	r := e.Engine.Report()
	out := guest.Usage{Limits: make(map[uint64]guest.LimitUsage, len(r.Usage)), Unavailable: e.Observer.Unavailable(), Waiting: map[uint64]int64{}}
	for id, u := range r.Usage {
		out.Limits[id] = guest.LimitUsage{
			Admitted: u.Admitted, Limited: u.Limited, AdmittedCalls: u.AdmittedCalls, LimitedCalls: u.LimitedCalls,
			Uncounted: int64(r.Uncounted[id]),
		}
	}
	e.Observer.NoteQueues(r.Queues)
	for id := range r.Queues {
		u := out.Limits[id]
		queue := r.Queues[id]
		u.Queue = guest.QueueUsageOf(&queue)
		out.Limits[id] = u
		if queue.Waiting > 0 {
			out.Waiting[id] = int64(queue.Waiting)
		}
	}
	return out
}

// Shares returns the sampled clients of capacities and of limits with keyVisibility: Plain, at this
// enforcer and at its guests.
func (e *Reporter) Shares() *inspect.Shares {
	shares := e.Observer.Shares()
	if e.Host == nil {
		return shares
	}
	plain := console.PlainLimits(e.document())
	for _, c := range e.Host.Clients() {
		if !plain[c.Name] {
			c.PlainKey = nil // the guest had older policies
		}
		shares.Clients = append(shares.Clients, c)
	}
	return shares
}

// reportWithGuests is report, plus the usage of this enforcer's guests.
func (e *Reporter) reportWithGuests() engine.Report {
	r := e.report()
	if e.Host == nil {
		return r
	}
	usage := e.Host.Usage()
	addGuestQueues(&r, usage, e.Host.Waiting())
	for id, hosted := range usage {
		u := r.Usage[id]
		u.Admitted += min(hosted.Admitted, math.MaxInt64-u.Admitted)
		u.Limited += min(hosted.Limited, math.MaxInt64-u.Limited)
		u.AdmittedCalls += hosted.AdmittedCalls
		u.LimitedCalls += hosted.LimitedCalls
		r.Usage[id] = u
		r.Uncounted[id] += uint64(hosted.Uncounted)
	}
	return r
}
