package account

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// This file reads entries by their meters.

// rescale converts the state of an entry to another meter.
func (e *entry) rescale(sh *shard, rows []meterRow, now limit.Instant, ref Ref) {
	from := e.ref()
	if from == ref {
		return
	}
	if old, new := paramsOf(rows, from), paramsOf(rows, ref); old != nil && new != nil {
		if l := sh.estimateOf(e); l != nil {
			e.state = l.Settle(old, &rows[from].rule, e.state, now) // later, the refill until now would not repay this usage
			l.Rescale(now, old, new)
		}
		e.state = decide.Rescale(e.state, now, old, new)
	}
	sh.usage.of(from).Active--
	sh.usage.of(ref).Active++
	countRoom(rows, e, -1)
	e.meter = e.meter&flagBits | uint32(ref)
	countRoom(rows, e, 1)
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

// nearlyOne is the part of a token from which on it counts as used in a Reading. Larger: after a little
// refill, clients read one token too many. Smaller: they read too few.
const nearlyOne = 0.95

// describe sets the Reading. It needs no lock, because it uses a copy of the state.
func (c *Charge) describe(now limit.Instant) {
	if c.params == nil {
		c.Reading = decide.Reading{}
		return
	}
	state := c.state
	if c.asksOwner && c.params.Algorithm() == decide.Bucket { // a part of a token can be seconds of Retry-After
		state = c.params.MovePart(state, now, c.uncharged)
	} else if c.uncharged > nearlyOne {
		state = c.params.Debit(state, now, 1)
	}
	if c.Admitted {
		c.Reading = c.params.DescribeNext(state, now)
		return
	}
	c.Reading = c.params.Describe(state, now)
	c.Reading.RetryAfter = c.params.RetryAfter(state, now, c.Cost)
	if c.Reading.RetryAfter == 0 { // denied for the clients of other nodes, though the counter has enough tokens
		c.Reading.Remaining = 0
		c.Reading.RetryAfter = max(1, c.params.Per()/limit.Span(c.params.Requests()))
	}
}
