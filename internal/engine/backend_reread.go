package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/account"
)

// A limit that admits a request has the reading after its cost. If another limit then denies the request, that cost is
// not charged. These functions read such counters again, so that the answer has what is really left.

// reread refreshes the readings of counters that admitted a request before another limit denied it. Their first readings
// include a cost that was not charged after all, so the answer would show too little left. allowed is the outcome of the request.
func (b *backendSet) reread(now limit.Instant, s *scratch, allowed bool) {
	if allowed && len(s.deniedTrials) == 0 {
		return
	}
	for i, r := range s.counters {
		m := &s.matched[i]
		if !r.admits || s.isCharged(m, r, allowed) {
			continue
		}
		switch r.kind {
		case ruleset.InFlight:
			r.reading.Remaining = b.freeSlots(&s.slots[r.index])
		case ruleset.Exact:
			b.rereadExact(now, &s.exact[r.index], &r.reading)
		case ruleset.Recorded:
			c := s.recorded[r.index].Charge
			c.Cost = 0
			b.records.Peek(now, &c)
			r.reading = c.Reading
		case ruleset.InStore:
			if c := &s.charges[r.index]; c.Cost != 0 && s.isRevocable(m, c) {
				r.reading = b.readStore(now, c)
				s.describePriced(m, r)
			}
		}
	}
}

func (b *backendSet) freeSlots(c *slotCharge) limit.Amount {
	b.holds.Lock()
	defer b.holds.Unlock()
	return max(0, c.ask.Most-b.holds.InUse(c.ask))
}

func (b *backendSet) rereadExact(now limit.Instant, x *exactCharge, reading *decide.Reading) {
	if x.exempt || x.Cost <= 0 {
		return
	}
	c := x.Charge
	c.Cost = 0
	b.lease.Look(now, &c)
	c.Reading.Remaining = min(c.Reading.Remaining, reading.Remaining.Add(x.Cost)) // Look does not know a local share
	*reading = c.Reading
}

// isRevocable reports whether the store drops charge c if the request is denied. It does, unless the limit has charge: Always
// and the cost is not a reserved estimate.
func (s *scratch) isRevocable(m *match.Charge, c *account.Charge) bool {
	return m.Meter == match.OwnMeter || c.Work == account.Reserved || !s.rules.Snapshot.Meters[m.Meter].Params.ChargesAlways()
}

// describePriced converts the reading of a FairShare client's bucket from prices to tokens. It does nothing for other limits.
func (s *scratch) describePriced(m *match.Charge, r *matchResult) {
	if m.Meter == match.OwnMeter || s.rules.Snapshot.Meters[m.Meter].Fair == nil {
		return
	}
	for i := range s.priced {
		if p := &s.priced[i]; p.result == r {
			p.Describe(&r.reading, r.admits)
		}
	}
}

// readStore returns what the counter of c has left in the store and when it refills, without charging it.
func (b *backendSet) readStore(now limit.Instant, c *account.Charge) decide.Reading {
	read := [1]account.Charge{{Key: c.Key, Meter: c.Meter}}
	b.store.Ask(now, read[:])
	return read[0].Reading
}
