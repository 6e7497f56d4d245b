package engine

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/meters"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// retryWhenFull is when a client should try again while all slots are in use. Only their callers
// know when they return.
const retryWhenFull = limit.Second

// slotBackend decides limits on requests in flight, see package hold.
type slotBackend struct{ *Engine }

// slotCharge is what a request needs from a limit on requests in flight.
type slotCharge struct {
	ask    hold.Ask
	meter  *policy.Meter
	result hold.Result
	match  int // in scratch.matched
	shadow bool
}

// add implements backend. A request takes a slot only if it can return it: it reserves, or the limit
// identifies it. Others only ask whether a slot is free.
func (slotBackend) add(s *scratch, i int) int32 {
	m := &s.Matched[i]
	meter := &s.Rules.Snapshot.Meters[m.Meter]
	a, tokens := countAsk(m.Key, meter), limit.Amount(1)
	switch {
	case s.Hold != hold.ID{}:
		a.Op, a.Hold.Lo, a.Timeout = hold.Take, s.Hold.Lo, min(cmp.Or(s.SlotTimeout, a.Timeout), s.MaxDuration)
	case m.Slot != 0 && m.Cost > 0:
		a.Op, a.Hold.Lo = hold.Take, a.Hold.Lo^m.Slot
	case m.Slot != 0 && m.Cost < 0:
		a.Op, a.Hold.Lo, tokens = hold.Settle, a.Hold.Lo^m.Slot, 0
	}
	a.Number, s.Results[i].Tokens = askNumber(a.Op, a.Hold), tokens
	s.slots = append(s.slots, slotCharge{ask: a, meter: meter, match: i, shadow: m.Quota.Shadow})
	return int32(len(s.slots) - 1)
}

// countAsk returns the Ask whether a client has a free slot. Clients that share a capacity have one
// counter, so the second half of the ID tells them apart.
func countAsk(client limit.Key, meter *policy.Meter) hold.Ask {
	a := hold.Ask{
		Op: hold.Count, Hold: hold.Slot(client, 0), Most: meter.Params.Burst(), Timeout: meter.Params.Per(),
		Parts: []hold.Part{{Counter: meters.IDOf(client, meter)}},
	}
	if meter.Fair != nil {
		a.Hold = hold.Slot(hold.Capacity(meter.Limit), client.Lo)
	}
	return a
}

// readAsk returns the Ask that only reads how many slots a client has in use. Its number depends on the time, so it
// does not get the remembered answer to an earlier Ask.
func readAsk(now limit.Instant, client limit.Key, meter *policy.Meter) hold.Ask {
	a := countAsk(client, meter)
	a.Most, a.Number = 0, askNumber(a.Op, hold.ID{Hi: a.Hold.Hi + uint64(now), Lo: a.Hold.Lo})
	return a
}

// askNumber returns the number of an Ask. A repeated request has the same one, at each node.
func askNumber(op hold.Op, id hold.ID) uint64 {
	x := (id.Hi ^ id.Lo<<1 ^ uint64(op)<<56) * 0x9e3779b97f4a7c15
	return (x ^ x>>32) | 2
}

// take implements backend. A pending request keeps the slots that it has: its next attempt repeats the same Asks.
func (b slotBackend) take(now limit.Instant, s *scratch, allowed bool, w lease.Waiter) outcome {
	if len(s.slots) == 0 {
		return admitted
	}
	b.holds.Open(now)
	defer b.holds.Close()
	var awaited *slotCharge
	if allowed && s.Turn != nil {
		if awaited = b.awaitLocked(now, s, w); awaited != nil && awaited.result == hold.Waiting {
			return pending
		}
	}
	admits, waits := allowed, false
	allowed = allowed && (awaited == nil || awaited.result == hold.Done)
	for i := range s.slots {
		c, free := &s.slots[i], true
		switch {
		case c == awaited:
			free = c.result == hold.Done
		case allowed || c.shadow: // otherwise another limit denies, so this one is not asked
			c.result = b.askLocked(now, c, holdWaiter(w))
			waits, free = waits || c.result == hold.Waiting, c.result == hold.Done || c.ask.Op == hold.Settle
		}
		c.write(s, free, b.holds.InUse(c.ask))
		admits = admits && (free || c.shadow)
	}
	if waits {
		return pending
	}
	if !admits {
		b.undoLocked(now, s)
	}
	return outcomeOf(admits)
}

// awaitLocked asks for the slot that a request waits for, if there is one. It has to come before all others.
func (b slotBackend) awaitLocked(now limit.Instant, s *scratch, w lease.Waiter) *slotCharge {
	at := slices.IndexFunc(s.slots, func(c slotCharge) bool { return c.ask.Wait > 0 })
	if at < 0 {
		return nil
	}
	c := &s.slots[at]
	if b.protocols.View.Minority && b.onUnreachable(c) != policy.Deny {
		w = nil // no owner would ever call it
	}
	switch c.result = b.askLocked(now, c, holdWaiter(w)); c.result {
	case hold.Waiting:
	case hold.Done:
		b.turns.EndSlot(now, s.Turn, waiting.Served)
	case hold.Queued, hold.NoAnswer:
		b.turns.EndSlot(now, s.Turn, waiting.TimedOut)
	default:
		b.turns.EndSlot(now, s.Turn, waiting.Full)
	}
	return c
}

// probe is peek for the enforced limits, but asks their owners. While it has to wait for them, it returns true.
func (b slotBackend) probe(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.holds.SendLocked()
	for _, c := range s.slots {
		if c.shadow {
			continue
		}
		c.ask = countAsk(s.Matched[c.match].Key, c.meter)
		c.ask.Number = askNumber(hold.Count, c.ask.Hold)
		result := hold.NoAnswer
		if !b.holds.Unreachable(now, c.ask.Hold) {
			result = b.holds.Do(now, c.ask, w)
		}
		s.Results[c.match].Admits, waits = result != hold.Full, waits || result == hold.Waiting
	}
	return waits
}

// onUnreachable returns what a limit does without the owner.
func (b slotBackend) onUnreachable(c *slotCharge) policy.OnUnreachable {
	if b.failOpen && c.meter.OnUnreachableUnset && b.protocols.View.Minority {
		return policy.Admit
	}
	return c.meter.OnUnreachable
}

// askLocked asks the owner for a slot. Without the owner, onUnreachable decides.
func (b slotBackend) askLocked(now limit.Instant, c *slotCharge, w hold.Waiter) hold.Result {
	mode := b.onUnreachable(c)
	if mode == policy.Deny || c.ask.Op == hold.Settle {
		return b.holds.Do(now, c.ask, w)
	}
	if b.holds.Unreachable(now, c.ask.Hold) && (mode == policy.Admit || b.holds.HasShare(c.ask)) && b.holds.GrantAlone(now, c.ask) {
		return hold.Done
	}
	result := b.holds.Do(now, c.ask, w)
	if result == hold.NoAnswer && mode == policy.Admit && b.holds.GrantAlone(now, c.ask) {
		return hold.Done
	}
	return result
}

// holdWaiter returns nil for a caller that cannot wait any longer.
func holdWaiter(w lease.Waiter) hold.Waiter {
	if _, givesUp := w.(lease.GivesUp); givesUp || w == nil {
		return nil
	}
	return w
}

// write writes the result of the charge. Free is also true if the request has returned its slot.
func (c *slotCharge) write(s *scratch, free bool, inUse limit.Amount) {
	r := &s.Results[c.match]
	r.Admits, r.Reading = free, decide.Reading{Remaining: max(0, c.ask.Most-inUse)}
	if !free {
		r.Reading = decide.Reading{RetryAfter: retryWhenFull}
		r.Unavailable = c.result == hold.NoAnswer || c.result == hold.Full && inUse < c.ask.Most // or the owner has no memory
	}
}

func (b slotBackend) undo(now limit.Instant, s *scratch) {
	if len(s.slots) == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.undoLocked(now, s)
	b.holds.SendLocked()
}

func (b slotBackend) undoLocked(now limit.Instant, s *scratch) {
	for i := range s.slots {
		if c := &s.slots[i]; c.ask.Op == hold.Take { // also of a shadow limit: a denied request is not in flight
			if s.Waited && c.result != hold.Full && c.result != hold.PushedOut { // an earlier attempt may have got the slot
				c.result = hold.Done
			}
			b.holds.Cancel(now, c.ask, c.result, askNumber(hold.Settle, c.ask.Hold))
		}
	}
}

func (b slotBackend) peek(_ limit.Instant, s *scratch, _ bool) bool {
	if len(s.slots) == 0 {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	admits := true
	for i := range s.slots {
		c := &s.slots[i]
		inUse := b.holds.InUse(c.ask)
		c.write(s, inUse < c.ask.Most, inUse)
		admits = admits && (inUse < c.ask.Most || c.shadow)
	}
	return admits
}

// adjust implements backend. Slots have no tokens, so only a reset has an effect. Engine.mu must be held.
func (b slotBackend) adjust(now limit.Instant, c counter, _ limit.Amount, why cause) {
	if why == reset {
		b.holds.ReturnSlots(now, c.Key)
	}
}

func (b slotBackend) owner(rules *ruleset.Rules, m *match.Charge) limit.NodeID {
	return b.lease.Owner(limit.Key(countAsk(m.Key, &rules.Snapshot.Meters[m.Meter]).Hold))
}
