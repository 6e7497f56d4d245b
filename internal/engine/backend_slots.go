package engine

import (
	"cmp"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// retryWhenFull is when a client should try again while all slots are in use. Only their callers
// know when they return.
const retryWhenFull = limit.Second

// slotBackend decides limits on requests in flight, see package hold.
type slotBackend struct{ *backendSet }

// slotCharge is what a request needs from a limit on requests in flight.
type slotCharge struct {
	ask    hold.Ask
	meter  *policy.Meter
	result hold.Result
	match  int // in decision.matched
	shadow bool
}

// add prepares the Ask for match i, a limit on requests in flight, and returns its index in s.slots. A request takes a slot
// only if the slot can be returned later: the request is a reservation, or the limit derives an ID for the slot from it. Other
// requests only ask whether a slot is free.
func (slotBackend) add(s *scratch, i int) int32 {
	m := &s.matched[i]
	meter := &s.rules.Snapshot.Meters[m.Meter]
	var a hold.Ask
	if s.reservesSlots() {
		a = countAsk(m.Key, meter)
		a.Op = hold.Take
		a.Hold.Lo = s.hold.Lo
		a.Timeout = min(cmp.Or(s.slotTimeout, a.Timeout), s.maxDuration)
		a.Number = askNumber(a.Op, a.Hold)
	} else {
		a = namedSlotAsk(m, meter)
	}
	tokens := limit.Amount(1)
	if a.Op == hold.Settle {
		tokens = 0
	}
	if a.Op == hold.Take && meter.Shadow != nil && s.turn != nil && s.reservesSlots() {
		a.CouldWait(min(s.turn.MaxWait, meter.Shadow.UpTo))
	}
	s.awaitReturn(&a, m, meter)
	s.results[i].tokens = tokens
	s.slots = append(s.slots, slotCharge{ask: a, meter: meter, match: i, shadow: m.Quota.Shadow})
	return int32(len(s.slots) - 1)
}

// awaitReturn lets an Ask wait briefly for a slot that is on its way back. A limit with a queue does not need that, and a shadow
// limit must delay no request.
func (s *scratch) awaitReturn(a *hold.Ask, m *match.Charge, meter *policy.Meter) {
	if a.Op != hold.Settle && !meter.Waits && !m.Quota.Shadow {
		a.AwaitReturn(s.callerTimeout)
	}
}

// namedSlotAsk builds the Ask of a check. If the limit derives the ID of a slot from the request, a positive cost takes that slot,
// and a negative one returns it.
func namedSlotAsk(m *match.Charge, meter *policy.Meter) hold.Ask {
	a := countAsk(m.Key, meter)
	if m.Slot != 0 && m.Cost != 0 {
		a.Hold.Lo ^= m.Slot
		a.Op = hold.Take
		if m.Cost < 0 {
			a.Op = hold.Settle
		}
	}
	a.Number = askNumber(a.Op, a.Hold)
	return a
}

// countAsk builds the question to the owner whether a client has a free slot. Clients that share a capacity have one counter,
// so the second half of the hold's ID tells them apart.
func countAsk(client limit.Key, meter *policy.Meter) hold.Ask {
	a := hold.Ask{
		Op: hold.Count, Hold: hold.Slot(client, 0), Most: meter.Params.Burst(), Timeout: meter.Params.Per(),
		Parts: []hold.Part{{Counter: counterID(client, meter)}},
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
	a.Most = 0
	a.Number = askNumber(a.Op, hold.ID{Hi: a.Hold.Hi + uint64(now), Lo: a.Hold.Lo})
	return a
}

// take asks the owners for a request's slots, and gives them all back if the request is denied. While an answer is missing,
// the outcome is pending. The request then keeps the slots that it has, because its next attempt repeats the same Asks.
func (b slotBackend) take(now limit.Instant, s *scratch, so standing, w lease.Waiter) outcome {
	if len(s.slots) == 0 {
		return outcomeAdmitted
	}
	b.holds.open(now)
	defer b.holds.close()
	admits := so.allowed
	waits := false
	for i := range s.slots {
		c := &s.slots[i]
		free := true
		if s.stands(&s.matched[c.match], so.allowed) { // otherwise another limit denies, so this one is not asked
			c.result = b.askLocked(now, c, holdWaiter(w))
			waits = waits || c.result == hold.Waiting
			s.waitedForSlot = max(s.waitedForSlot, b.holds.Doubted(c.ask.Number))
			free = c.result == hold.Done || c.ask.Op == hold.Settle
		}
		c.write(s, free, b.holds.InUse(c.ask))
		admits = admits && (free || c.shadow)
	}
	if waits {
		return outcomePending
	}
	s.noteFullSlots()
	if !admits {
		b.undoLocked(now, s, false)
	}
	return outcomeOf(admits)
}

// noteFullSlots notes the trials that have no slot for the request.
func (s *scratch) noteFullSlots() {
	for i := range s.slots {
		if at := s.slots[i].match; !s.results[at].admits {
			s.noteDenial(&s.matched[at])
		}
	}
}

// probeSlots asks the owners whether slots are free, without taking any, for the enforced limits at which the request cannot
// queue. If one of those is full, waiting for other limits is pointless. It returns true while an answer is missing; w is
// then woken later.
func (b *backendSet) probeSlots(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	for _, c := range s.slots {
		canQueue := c.meter.Waits && s.reservesSlots()
		if c.shadow || canQueue {
			continue
		}
		m := &s.matched[c.match]
		a := countAsk(m.Key, c.meter)
		s.awaitReturn(&a, m, c.meter)
		result := b.probeSlot(now, a, w)
		s.results[c.match].admits = result != hold.Full || c.ask.Op == hold.Settle
		waits = waits || result == hold.Waiting
	}
	return waits
}

func (b *backendSet) probeSlot(now limit.Instant, a hold.Ask, w lease.Waiter) hold.Result {
	b.holds.Lock()
	defer b.holds.close()
	if b.holds.Unreachable(now, a.Hold) {
		return hold.NoAnswer
	}
	a.Number = askNumber(hold.Count, a.Hold)
	return b.holds.Do(now, a, w)
}

// onUnreachable returns how to decide on a slot whose owner cannot be reached. That is the limit's setting. If the limit has
// none, a fail-open node in a minority partition admits the request.
func (b slotBackend) onUnreachable(c *slotCharge) policy.OnUnreachable {
	if b.failOpen && c.meter.OnUnreachableUnset && b.holds.protocols.view.Minority {
		return policy.Admit
	}
	return c.meter.OnUnreachable
}

// askLocked sends a request's Ask about a slot to the owner, and returns the answer, or hold.Waiting until there is one. If the
// owner is unreachable and the limit's onUnreachable allows it, this node grants the slot itself.
func (b slotBackend) askLocked(now limit.Instant, c *slotCharge, w hold.Waiter) hold.Result {
	mode := b.onUnreachable(c)
	if mode == policy.Deny || c.ask.Op == hold.Settle {
		return b.holds.Do(now, c.ask, w)
	}
	if b.holds.Unreachable(now, c.ask.Hold) {
		policyAllows := mode == policy.Admit || b.holds.HasShare(c.ask)
		if policyAllows && b.holds.GrantAlone(now, c.ask) {
			return hold.Done
		}
	}
	result := b.holds.Do(now, c.ask, w)
	if result == hold.NoAnswer && mode == policy.Admit && b.holds.GrantAlone(now, c.ask) {
		return hold.Done
	}
	return result
}

// write fills in the result of a slot's match: whether the limit admits the request, and how many slots are left. free means
// that a slot was available, even if the request has since given it back.
func (c *slotCharge) write(s *scratch, free bool, inUse limit.Amount) {
	r := &s.results[c.match]
	r.admits = free
	r.reading = decide.Reading{Remaining: max(0, c.ask.Most-inUse)}
	if !free {
		r.reading = decide.Reading{RetryAfter: retryWhenFull}
		ownerLacksMemory := c.result == hold.Full && inUse < c.ask.Most
		r.unavailable = c.result == hold.NoAnswer || ownerLacksMemory
	}
}

func (b slotBackend) undo(now limit.Instant, s *scratch, allowed bool) {
	if len(s.slots) == 0 {
		return
	}
	b.holds.Lock()
	defer b.holds.close()
	b.undoLocked(now, s, allowed)
}

func (b slotBackend) undoLocked(now limit.Instant, s *scratch, allowed bool) {
	for i := range s.slots {
		c := &s.slots[i]
		isInFlight := allowed && s.stands(&s.matched[c.match], true) // a denied request is not, even for a paused limit
		if c.ask.Op == hold.Take && !isInFlight {
			mayHaveGotIt := s.waited && c.result != hold.Full && c.result != hold.PushedOut // in an earlier attempt
			// An owner may have set the slot aside for the request, and it need not be the owner that refuses the slot now.
			wasKept := s.turn != nil && s.turn.HadTurnFor(limit.Key(c.ask.Hold))
			if mayHaveGotIt || wasKept {
				c.result = hold.Done
			}
			b.holds.Cancel(now, c.ask, c.result, askNumber(hold.Settle, c.ask.Hold))
		}
	}
}

func (b slotBackend) peek(_ limit.Instant, s *scratch, _ standing) outcome {
	if len(s.slots) == 0 {
		return outcomeAdmitted
	}
	b.holds.Lock()
	defer b.holds.Unlock()
	admits := true
	for i := range s.slots {
		c := &s.slots[i]
		inUse := b.holds.InUse(c.ask)
		c.write(s, inUse < c.ask.Most, inUse)
		admits = admits && (inUse < c.ask.Most || c.shadow)
	}
	s.noteFullSlots()
	return outcomeOf(admits)
}

// adjust frees a client's slots when its counter is reset. It ignores other causes, because slots have no tokens. The lock of
// the engine must be held.
func (b slotBackend) adjust(now limit.Instant, c counter, _ limit.Amount, why cause) {
	if why == causeReset {
		b.holds.ReturnSlots(now, c.Key)
	}
}

func (b slotBackend) owner(rules *ruleset.Rules, m *match.Charge) limit.NodeID {
	return b.lease.Owner(limit.Key(countAsk(m.Key, &rules.Snapshot.Meters[m.Meter]).Hold))
}

// returnSlots gives up the slots that earlier attempts of a request may have got.
func (b *backendSet) returnSlots(now limit.Instant, s *scratch) { slotBackend{b}.undo(now, s, false) }

// cancelMissedSlots stops asking for the slots that an admitted request has not got from its paused limits. The request will not
// return such a slot, so a late grant would keep it in use until its timeout.
func (b *backendSet) cancelMissedSlots(now limit.Instant, s *scratch) {
	for i := range s.slots {
		if c := &s.slots[i]; c.ask.Op == hold.Take && c.result != hold.Done && s.stands(&s.matched[c.match], true) {
			b.holds.Lock()
			b.holds.Cancel(now, c.ask, c.result, askNumber(hold.Settle, c.ask.Hold))
			b.holds.close()
		}
	}
}

// appendSlots appends the first half of the ID of each slot that an admitted request has taken. That is all that hold.Handle
// needs, because the second half is the reservation's.
func (s *scratch) appendSlots(to []uint64) []uint64 {
	for i := range s.slots {
		if c := &s.slots[i]; s.results[c.match].admits && s.stands(&s.matched[c.match], true) {
			to = append(to, c.ask.Hold.Hi)
		}
	}
	return to
}
