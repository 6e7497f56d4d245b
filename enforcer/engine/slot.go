package engine

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// retryWhenFull is when a client should try again while all slots are in use. Only their callers
// know when they return.
const retryWhenFull = limit.Second

// slotCharge is what a request needs from a limit on requests in flight.
type slotCharge struct {
	ask    hold.Ask
	meter  int // in Snapshot.Meters
	match  int // in scratch.matched
	shadow bool
	free   bool // result: a slot was free, or the request has returned its slot
	inUse  limit.Amount
}

// addSlot appends the charge of a match. A request takes a slot only if it can return it: it
// reserves, or the limit identifies it. Others only ask whether a slot is free.
func (s *scratch) addSlot(rules *ruleset, m *match.Charge) {
	a := rules.countAsk(m)
	switch {
	case s.hold != hold.ID{}:
		a.Op, a.Hold.Lo = hold.Take, s.hold.Lo
	case m.Slot != 0 && m.Cost > 0:
		a.Op, a.Hold.Lo = hold.Take, a.Hold.Lo^m.Slot
	case m.Slot != 0 && m.Cost < 0:
		a.Op, a.Hold.Lo = hold.Settle, a.Hold.Lo^m.Slot
	}
	a.Number = askNumber(a.Op, a.Hold)
	s.slots = append(s.slots, slotCharge{ask: a, meter: m.Meter, shadow: m.Quota.Shadow})
}

// countAsk returns the Ask whether a slot is free for a match. Clients that share a capacity have one
// counter, so the second half of the ID tells them apart.
func (rules *ruleset) countAsk(m *match.Charge) hold.Ask {
	meter := &rules.snapshot.Meters[m.Meter]
	a := hold.Ask{
		Op: hold.Count, Hold: hold.Slot(m.Key, 0), Most: meter.Params.Burst(), Timeout: meter.Params.Per(),
		Parts: []hold.Part{{Counter: estimate.ID{Key: m.Key, Limit: meter.Limit, Variant: meter.Variant}}},
	}
	if meter.Fair != nil {
		a.Hold = hold.Slot(hold.Capacity(meter.Limit), m.Key.Lo)
	}
	return a
}

// askNumber returns the number of an Ask. A repeated request has the same one, at each node.
func askNumber(op hold.Op, id hold.ID) uint64 {
	x := (id.Hi ^ id.Lo<<1 ^ uint64(op)<<56) * 0x9e3779b97f4a7c15
	return (x ^ x>>32) | 2
}

// takeSlots takes the slots of a request, and reports whether the enforced limits admit it. If an
// owner has to answer first, it returns waits: the caller then tries again.
func (e *Engine) takeSlots(now limit.Instant, s *scratch, allowed bool, w lease.Waiter) (admitted, waits bool) {
	if w == lease.Waiter(lease.GivesUp{}) {
		w = nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.protocols.start(now, hold.Version)
	admitted = allowed
	for i := range s.slots {
		c := &s.slots[i]
		if !allowed && !c.shadow { // another limit denies, so this one is not asked
			c.free, c.inUse = true, e.holds.InUse(c.ask)
			continue
		}
		result := e.holds.Do(now, c.ask, w)
		waits = waits || result == hold.Waiting
		c.free, c.inUse = result == hold.Done || c.ask.Op == hold.Settle, e.holds.InUse(c.ask)
		admitted = admitted && (c.free || c.shadow)
	}
	e.sendHoldsLocked()
	if waits {
		return false, true
	}
	if !admitted {
		e.returnSlotsLocked(now, s)
	}
	return admitted, false
}

// returnSlots returns the slots of a request that another limit denies.
func (e *Engine) returnSlots(now limit.Instant, s *scratch) {
	if len(s.slots) == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.returnSlotsLocked(now, s)
	e.sendHoldsLocked()
}

func (e *Engine) returnSlotsLocked(now limit.Instant, s *scratch) {
	for i := range s.slots {
		if c := &s.slots[i]; c.ask.Op == hold.Take && !c.shadow {
			e.holds.Drop(c.ask.Number)
			e.holds.Do(now, hold.Ask{Op: hold.Settle, Hold: c.ask.Hold, Number: askNumber(hold.Settle, c.ask.Hold)}, nil)
		}
	}
}

// countSlots adds the decisions to the usage.
func (e *Engine) countSlots(rules *ruleset, s *scratch, admitted bool) {
	for i := range s.slots {
		if c := &s.slots[i]; c.ask.Op != hold.Settle && (admitted || c.shadow || !c.free) {
			e.store.TallyCall(rules.refs[c.meter], c.free, 1, s.matched[c.match].Group != 0)
		}
	}
}

// reading describes the slots to the client.
func (c *slotCharge) reading() decide.Reading {
	r := decide.Reading{Remaining: max(0, c.ask.Most-c.inUse)}
	if !c.free {
		r.Remaining, r.RetryAfter = 0, retryWhenFull
	}
	return r
}

// lookForSlots reports whether the enforced limits have free slots, as far as this node knows: only
// the owner of a counter knows it exactly.
func (e *Engine) lookForSlots(s *scratch) (admitted bool) {
	if len(s.slots) == 0 {
		return true
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	admitted = true
	for i := range s.slots {
		c := &s.slots[i]
		c.inUse = e.holds.InUse(c.ask)
		c.free = c.inUse < c.ask.Most
		admitted = admitted && (c.free || c.shadow)
	}
	return admitted
}

// isInFlight reports whether a match is of a limit on requests in flight.
func (rules *ruleset) isInFlight(m *match.Charge) bool {
	return rules.kinds != nil && m.Meter != match.OwnMeter && rules.kinds[m.Meter] == inFlight
}

// lookAtSlots returns the reading of a counter whose slots this node owns.
func (e *Engine) lookAtSlots(rules *ruleset, m *match.Charge) decide.Reading {
	e.mu.Lock()
	defer e.mu.Unlock()
	a := rules.countAsk(m)
	return decide.Reading{Remaining: max(0, a.Most-e.holds.InUse(a))}
}
