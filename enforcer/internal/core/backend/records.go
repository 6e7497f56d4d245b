package backend

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// recordBackend decides long limits and budgets with sharing Gossip, see package record.
type recordBackend struct{ *Set }

// recordedCharge is the charge of such a limit.
type recordedCharge struct {
	record.Charge
	match  int // in Scratch.Matched
	shadow bool
}

func (recordBackend) add(s *Scratch, i int) int32 {
	m := &s.Matched[i]
	c := record.Charge{Key: m.Key, Rule: s.Results[i].Rule, Cost: m.Cost, Reserve: s.ReservesFor(m)}
	c.Cautious = m.Meter != match.OwnMeter && s.Rules.Meters[m.Meter].Cautious
	s.recorded = append(s.recorded, recordedCharge{c, i, m.Quota.Shadow})
	return int32(len(s.recorded) - 1)
}

func (b recordBackend) take(now limit.Instant, s *Scratch, so standing, _ lease.Waiter) Outcome {
	return s.decideRecorded(now, so.allowed, b.Records.Take)
}

func (b recordBackend) peek(now limit.Instant, s *Scratch, so standing) Outcome {
	return s.decideRecorded(now, so.allowed, b.Records.Peek)
}

// decideRecorded writes the results of the charges. If another backend has denied, enforced limits get a cost
// of 0, unless the cost is already incurred.
func (s *Scratch) decideRecorded(now limit.Instant, allowed bool, decide func(limit.Instant, *record.Charge)) Outcome {
	o := Admitted
	for i := range s.recorded {
		c := &s.recorded[i]
		if !allowed && !c.shadow && !c.Incurred() {
			c.Cost = 0
		}
		r := &s.Results[c.match]
		c.Hold = r.Hold
		decide(now, &c.Charge)
		r.Admits, r.Incurred, r.Reading = c.Admitted, c.Incurred(), c.Reading
		if !c.Admitted && !c.shadow {
			o = vetoed
		}
	}
	return o
}

func (b recordBackend) undo(now limit.Instant, s *Scratch) {
	for i := range s.recorded {
		if c := &s.recorded[i]; !c.shadow && !c.Incurred() {
			b.Records.Undo(now, &c.Charge)
		}
	}
}

func (b recordBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why Cause) {
	used := limit.Amount(0)
	switch {
	case why == Reset:
		b.Records.Reset(now, c.Key, c.rule)
	case tokens < 0: // Take also refunds what another node has just charged
		refund := record.Charge{Key: c.Key, Rule: c.rule, Cost: tokens}
		b.Records.Take(now, &refund)
		used = c.rule.Params.Burst() - refund.Reading.Remaining
	default:
		state, _ := b.Records.Add(now, c.Key, c.rule, tokens)
		used = c.rule.Params.Used(state, now)
	}
	if why == Settled {
		b.Store.TallyCall(c.ref, true, tokens, false)
	}
	if why != Restored {
		b.KeepOwn(c.Key, c.ref, c.rule, tokens, used, why)
	}
}

func (recordBackend) owner(*ruleset.Rules, *match.Charge) limit.NodeID { return "" }
