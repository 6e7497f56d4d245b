package backend

import (
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/driver"
	"github.com/sluice-dev/sluice/enforcer/internal/core/meters"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// This file turns the stops of a waiting request into Asks, see package wait.

// HoldFor returns the ID for a new stop at the limit of a match.
func (b *Set) HoldFor(s *Scratch, i int) limit.Key {
	r := &s.Results[i]
	if r.Kind == ruleset.InFlight {
		return limit.Key(s.slots[r.Index].ask.Hold)
	}
	return limit.Key(hold.Slot(s.exact[r.Index].ID.Key, b.Waiting.NewNumber()))
}

// askOf returns the operation and the identity of the Ask that a stop is making.
func askOf(stop *waiting.Stop) hold.Ask {
	a := hold.Ask{Op: hold.Count, Hold: hold.ID(stop.Hold)}
	switch {
	case stop.ForSlot && stop.IsLast:
		a.Op = hold.Take
	case !stop.ForSlot && (stop.IsLast || stop.HadTurn):
		a.Op = hold.Reserve
	}
	a.Number = driver.AskNumber(a.Op, a.Hold)
	return a
}

// AskAtStop asks the owner of a match for its slot or its tokens. The request may wait for some time.
func (b *Set) AskAtStop(now limit.Instant, s *Scratch, i int, stop *waiting.Stop, wait limit.Span, w lease.Waiter) hold.Result {
	b.Holds.Open(now)
	defer b.Holds.Close()
	a, minority := askOf(stop), b.Holds.Protocols.View.Minority
	a.Wait = wait
	if !stop.ForSlot {
		if minority { // no owner would ever call it
			return hold.NoAnswer
		}
		m := &s.Matched[i]
		return b.Holds.Do(now, a.ForTokens(meters.IDOf(m.Key, s.MeterOf(m)), max(1, m.Cost)), driver.Waiter(w))
	}
	slots, c := slotBackend{b}, s.slots[s.Results[i].Index]
	c.ask.Op, c.ask.Number, c.ask.Wait = a.Op, a.Number, a.Wait
	if minority && slots.onUnreachable(&c) != policy.Deny {
		w = nil
	}
	return slots.askLocked(now, &c, driver.Waiter(w))
}

// LeaveStop gives up the place of a request at a stop, or what it has got there.
func (b *Set) LeaveStop(now limit.Instant, stop *waiting.Stop) {
	b.Holds.Lock()
	defer b.Holds.Close()
	a, result := askOf(stop), hold.Done // the answer may be on its way
	if stop.PushedOut {
		result = hold.PushedOut
	}
	b.Holds.Cancel(now, a, result, driver.AskNumber(hold.Settle, a.Hold))
	for _, c := range b.Holds.TakeCorrections() {
		b.CorrectLocked(now, c)
	}
}

// RetryAfter returns when the bucket of a match with exact sharing has its tokens, as far as this node knows.
func (b *Set) RetryAfter(now limit.Instant, s *Scratch, i int) limit.Span {
	c := s.exact[s.Results[i].Index].Charge
	b.Lease.Look(now, &c)
	if c.Outcome == lease.Admitted {
		return 0
	}
	return c.Reading.RetryAfter
}
