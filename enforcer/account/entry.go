package account

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file connects an entry with its meter.

// rescale converts the state of an entry to another meter.
func (e *entry) rescale(sh *shard, rows []meterRow, now limit.Instant, ref Ref) {
	from := e.ref()
	if from == ref {
		return
	}
	if old, new := paramsOf(rows, from), paramsOf(rows, ref); old != nil && new != nil {
		e.state = decide.Rescale(e.state, now, old, new)
		if l := sh.estimateOf(e); l != nil {
			l.Rescale(now, old, new)
		}
	}
	sh.usage.of(from).Active--
	sh.usage.of(ref).Active++
	e.meter = e.meter&flagBits | uint32(ref)
}

// idleAt returns when an entry can be removed: the counter is full, and no other node waits for a
// report. It returns 0 if the meter is unknown.
func idleAt(rows []meterRow, e *entry, now limit.Instant) limit.Instant {
	p, r := rulesOf(rows, e.ref())
	if p == nil {
		return 0
	}
	due := p.IdleAt(e.state)
	switch {
	case e.shared(): // other nodes may predict its usage
		due = max(due, now.Add(limit.Second))
	case e.unreported > 0:
		due = max(due, now.Add(r.DecayTime(e.unreported)-e.sinceDecay(now)))
	}
	return due
}

// rulesOf returns the parameters and the sharing rule of a meter, or nil if it does not exist.
func rulesOf(rows []meterRow, ref Ref) (*decide.Params, *estimate.Rule) {
	if int(ref) < len(rows) {
		return rows[ref].params, &rows[ref].rule
	}
	return nil, nil
}

// paramsOf returns the parameters of a meter, or nil if it does not exist.
func paramsOf(rows []meterRow, ref Ref) *decide.Params {
	if int(ref) < len(rows) {
		return rows[ref].params
	}
	return nil
}
