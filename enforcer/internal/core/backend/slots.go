package backend

import (
	"cmp"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/driver"
	"github.com/sluice-dev/sluice/enforcer/internal/core/meters"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// RetryWhenFull is when a client should try again while all slots are in use. Only their callers
// know when they return.
const RetryWhenFull = limit.Second

// slotBackend decides limits on requests in flight, see package hold.
type slotBackend struct{ *Set }

// slotCharge is what a request needs from a limit on requests in flight.
type slotCharge struct {
	ask    hold.Ask
	meter  *policy.Meter
	result hold.Result
	match  int // in Scratch.Matched
	shadow bool
}

// add implements backend. A request takes a slot only if it can return it: it reserves, or the limit
// identifies it. Others only ask whether a slot is free.
func (slotBackend) add(s *Scratch, i int) int32 {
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
	if a.Op == hold.Take && meter.Shadow != nil && s.Turn != nil && s.Hold != (hold.ID{}) {
		a.CouldWait(min(s.Turn.MaxWait, meter.Shadow.UpTo))
	}
	a.Number, s.Results[i].Tokens = driver.AskNumber(a.Op, a.Hold), tokens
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

// ReadAsk returns the Ask that only reads how many slots a client has in use. Its number depends on the time, so it
// does not get the remembered answer to an earlier Ask.
func ReadAsk(now limit.Instant, client limit.Key, meter *policy.Meter) hold.Ask {
	a := countAsk(client, meter)
	a.Most, a.Number = 0, driver.AskNumber(a.Op, hold.ID{Hi: a.Hold.Hi + uint64(now), Lo: a.Hold.Lo})
	return a
}

// take implements backend. A pending request keeps the slots that it has: its next attempt repeats the same Asks.
func (b slotBackend) take(now limit.Instant, s *Scratch, so standing, w lease.Waiter) Outcome {
	if len(s.slots) == 0 {
		return Admitted
	}
	b.Holds.Open(now)
	defer b.Holds.Close()
	admits, waits := so.allowed, false
	for i := range s.slots {
		c, free := &s.slots[i], true
		if so.allowed || c.shadow { // otherwise another limit denies, so this one is not asked
			c.result = b.askLocked(now, c, driver.Waiter(w))
			waits, free = waits || c.result == hold.Waiting, c.result == hold.Done || c.ask.Op == hold.Settle
		}
		c.write(s, free, b.Holds.InUse(c.ask))
		admits = admits && (free || c.shadow)
	}
	if waits {
		return Pending
	}
	if !admits {
		b.undoLocked(now, s)
	}
	return outcomeOf(admits)
}

// ProbeSlots is Peek for the enforced limits on requests in flight at which a request cannot wait, but asks their owners.
// While it has to wait for them, it returns true.
func (b *Set) ProbeSlots(now limit.Instant, s *Scratch, w lease.Waiter) (waits bool) {
	for _, c := range s.slots {
		if c.shadow || c.meter.Waits && s.Hold != (hold.ID{}) {
			continue
		}
		result := b.probeSlot(now, countAsk(s.Matched[c.match].Key, c.meter), w)
		s.Results[c.match].Admits = result != hold.Full || c.ask.Op == hold.Settle
		waits = waits || result == hold.Waiting
	}
	return waits
}

func (b *Set) probeSlot(now limit.Instant, a hold.Ask, w lease.Waiter) hold.Result {
	b.Holds.Lock()
	defer b.Holds.Close()
	if b.Holds.Unreachable(now, a.Hold) {
		return hold.NoAnswer
	}
	a.Number = driver.AskNumber(hold.Count, a.Hold)
	return b.Holds.Do(now, a, w)
}

// onUnreachable returns what a limit does without the owner.
func (b slotBackend) onUnreachable(c *slotCharge) policy.OnUnreachable {
	if b.FailOpen && c.meter.OnUnreachableUnset && b.Holds.Protocols.View.Minority {
		return policy.Admit
	}
	return c.meter.OnUnreachable
}

// askLocked asks the owner for a slot. Without the owner, onUnreachable decides.
func (b slotBackend) askLocked(now limit.Instant, c *slotCharge, w hold.Waiter) hold.Result {
	mode := b.onUnreachable(c)
	if mode == policy.Deny || c.ask.Op == hold.Settle {
		return b.Holds.Do(now, c.ask, w)
	}
	if b.Holds.Unreachable(now, c.ask.Hold) && (mode == policy.Admit || b.Holds.HasShare(c.ask)) && b.Holds.GrantAlone(now, c.ask) {
		return hold.Done
	}
	result := b.Holds.Do(now, c.ask, w)
	if result == hold.NoAnswer && mode == policy.Admit && b.Holds.GrantAlone(now, c.ask) {
		return hold.Done
	}
	return result
}

// write writes the result of the charge. Free is also true if the request has returned its slot.
func (c *slotCharge) write(s *Scratch, free bool, inUse limit.Amount) {
	r := &s.Results[c.match]
	r.Admits, r.Reading = free, decide.Reading{Remaining: max(0, c.ask.Most-inUse)}
	if !free {
		r.Reading = decide.Reading{RetryAfter: RetryWhenFull}
		r.Unavailable = c.result == hold.NoAnswer || c.result == hold.Full && inUse < c.ask.Most // or the owner has no memory
	}
}

func (b slotBackend) undo(now limit.Instant, s *Scratch) {
	if len(s.slots) == 0 {
		return
	}
	b.Holds.Lock()
	defer b.Holds.Close()
	b.undoLocked(now, s)
}

func (b slotBackend) undoLocked(now limit.Instant, s *Scratch) {
	for i := range s.slots {
		if c := &s.slots[i]; c.ask.Op == hold.Take { // also of a shadow limit: a denied request is not in flight
			if s.Waited && c.result != hold.Full && c.result != hold.PushedOut { // an earlier attempt may have got the slot
				c.result = hold.Done
			}
			b.Holds.Cancel(now, c.ask, c.result, driver.AskNumber(hold.Settle, c.ask.Hold))
		}
	}
}

func (b slotBackend) peek(_ limit.Instant, s *Scratch, _ standing) Outcome {
	if len(s.slots) == 0 {
		return Admitted
	}
	b.Holds.Lock()
	defer b.Holds.Unlock()
	admits := true
	for i := range s.slots {
		c := &s.slots[i]
		inUse := b.Holds.InUse(c.ask)
		c.write(s, inUse < c.ask.Most, inUse)
		admits = admits && (inUse < c.ask.Most || c.shadow)
	}
	return outcomeOf(admits)
}

// adjust implements backend. Slots have no tokens, so only a reset has an effect. The lock of the engine must be held.
func (b slotBackend) adjust(now limit.Instant, c counter, _ limit.Amount, why Cause) {
	if why == Reset {
		b.Holds.ReturnSlots(now, c.Key)
	}
}

func (b slotBackend) owner(rules *ruleset.Rules, m *match.Charge) limit.NodeID {
	return b.Lease.Owner(limit.Key(countAsk(m.Key, &rules.Snapshot.Meters[m.Meter]).Hold))
}

// ReturnSlots gives up the slots that earlier attempts of a request may have got.
func (b *Set) ReturnSlots(now limit.Instant, s *Scratch) { slotBackend{b}.undo(now, s) }

// AppendSlots appends the slots that an admitted request has taken, as in hold.Handle.
func (s *Scratch) AppendSlots(to []uint64) []uint64 {
	for i := range s.slots {
		if c := &s.slots[i]; s.Results[c.match].Admits {
			to = append(to, c.ask.Hold.Hi)
		}
	}
	return to
}
