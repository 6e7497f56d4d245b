package backend

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// A limit that admits a request has the reading after its cost. If another limit then denies the request, that cost is
// not charged. These functions read such counters again, so that the answer has what is really left.

// Reread corrects the results of a denied request.
func (b *Set) Reread(now limit.Instant, s *Scratch) {
	for i, r := range s.Counters {
		m := &s.Matched[i]
		if !r.Admits || r.Incurred || m.Quota.Shadow {
			continue
		}
		switch r.Kind {
		case ruleset.InFlight:
			r.Reading.Remaining = b.freeSlots(&s.slots[r.Index])
		case ruleset.Exact:
			b.rereadExact(now, &s.exact[r.Index], &r.Reading)
		case ruleset.Recorded:
			c := s.recorded[r.Index].Charge
			c.Cost = 0
			b.Records.Peek(now, &c)
			r.Reading = c.Reading
		case ruleset.InStore:
			if c := &s.charges[r.Index]; c.Cost != 0 && s.isRevocable(m, c) {
				r.Reading = b.readStore(now, c)
				s.describePriced(m, r)
			}
		}
	}
}

func (b *Set) freeSlots(c *slotCharge) limit.Amount {
	b.Holds.Lock()
	defer b.Holds.Unlock()
	return max(0, c.ask.Most-b.Holds.InUse(c.ask))
}

func (b *Set) rereadExact(now limit.Instant, x *exactCharge, reading *decide.Reading) {
	if x.exempt || x.Cost <= 0 {
		return
	}
	c := x.Charge
	c.Cost = 0
	b.Lease.Look(now, &c)
	c.Reading.Remaining = min(c.Reading.Remaining, reading.Remaining.Add(x.Cost)) // Look does not know a local share
	*reading = c.Reading
}

// isRevocable reports whether a denied request leaves a counter of the store as it was.
func (s *Scratch) isRevocable(m *match.Charge, c *account.Charge) bool {
	return m.Meter == match.OwnMeter || c.Work == account.Reserved || !s.Rules.Meters[m.Meter].Params.ChargesAlways()
}

// describePriced converts a new reading to tokens, if its limit is a FairShare.
func (s *Scratch) describePriced(m *match.Charge, r *decision.Result) {
	if m.Meter == match.OwnMeter || s.Rules.Snapshot.Meters[m.Meter].Fair == nil {
		return
	}
	for i := range s.priced {
		if p := &s.priced[i]; p.result == r {
			p.Describe(&r.Reading, r.Admits)
		}
	}
}

// readStore returns the reading of a charge's counter.
func (b *Set) readStore(now limit.Instant, c *account.Charge) decide.Reading {
	read := [1]account.Charge{{Key: c.Key, Meter: c.Meter}}
	b.Store.Ask(now, read[:])
	return read[0].Reading
}
