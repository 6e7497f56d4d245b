package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// recordBackend decides long limits and budgets with sharing Gossip, see package record.
type recordBackend struct{ *backendSet }

// recordedCharge is a request's charge to a Gossip counter that has a usage record.
type recordedCharge struct {
	record.Charge
	match    int  // in decision.matched
	rejected bool // by the owner, see package approval
}

func (recordBackend) add(s *scratch, i int) int32 {
	s.recorded = append(s.recorded, s.recordedChargeOf(i))
	return int32(len(s.recorded) - 1)
}

func (s *scratch) recordedChargeOf(i int) recordedCharge {
	m := &s.matched[i]
	c := record.Charge{Key: m.Key, Rule: s.results[i].rule, Cost: m.Cost, Reserve: s.reservesFor(m)}
	c.Cautious = m.Meter != match.OwnMeter && s.rules.Snapshot.Meters[m.Meter].Cautious
	return recordedCharge{Charge: c, match: i}
}

func (b recordBackend) take(now limit.Instant, s *scratch, so standing, _ lease.Waiter) outcome {
	// After a rejection, a charge would be undone at once. Until then it could deny or ban a parallel request.
	return s.decideRecorded(so.allowed && !s.rejected, func(c *recordedCharge) {
		if s.matched[c.match].HasCredits() {
			b.takeOrCredits(now, s, c)
		} else {
			b.records.Take(now, &c.Charge)
		}
	})
}

func (b recordBackend) peek(now limit.Instant, s *scratch, so standing) outcome {
	return s.decideRecorded(so.allowed, func(c *recordedCharge) {
		b.records.Peek(now, &c.Charge)
		c.Admitted = c.Admitted || b.creditsSeemToPay(now, s, c.match)
	})
}

// decideRecorded decides a request's Gossip limits with records through the given function, which takes or peeks. It
// returns outcomeVetoed if an enforced one denies: the request fails, but the store still checks its own limits. Pass
// allowed=false if another limit has denied: enforced limits then get a cost of 0, unless the cost is already incurred.
func (s *scratch) decideRecorded(allowed bool, decide func(*recordedCharge)) outcome {
	o := outcomeAdmitted
	for i := range s.recorded {
		c := &s.recorded[i]
		m := &s.matched[c.match]
		isChecked := s.stands(m, allowed) || allowed && s.isVetoed(m)
		if exempt := !isChecked && !c.Incurred(); exempt || c.rejected {
			c.Cost = 0
		}
		r := &s.results[c.match]
		c.Hold = r.hold
		decide(c)
		c.Admitted = c.Admitted && !c.rejected
		r.admits = c.Admitted
		r.incurred = c.Incurred()
		r.reading = c.Reading
		if !c.Admitted {
			s.noteVeto(m)
		}
		if !c.Admitted && !m.Quota.Shadow {
			o = outcomeVetoed
		}
	}
	return o
}

func (b recordBackend) undo(now limit.Instant, s *scratch, allowed bool) {
	for i := range s.recorded {
		if c := &s.recorded[i]; !s.stands(&s.matched[c.match], allowed) && !c.Incurred() {
			b.records.Undo(now, &c.Charge)
		}
	}
}

func (b recordBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why cause) {
	used := limit.Amount(0)
	switch {
	case why == causeReset:
		b.records.Reset(now, c.Key, c.rule)
	// Unlike Add, Take also refunds tokens that another node has just charged, and that this node has not heard of yet.
	case tokens < 0:
		refund := record.Charge{Key: c.Key, Rule: c.rule, Cost: tokens}
		b.records.Take(now, &refund)
		used = c.rule.Params.Burst() - refund.Reading.Remaining
	default:
		state, _ := b.records.Add(now, c.Key, c.rule, tokens)
		used = c.rule.Params.Used(state, now)
	}
	if why == causeSettled {
		b.store.TallyCall(c.ref, true, tokens, false)
	}
	if why != causeRestored {
		b.keepOwn(c.Key, c.ref, c.rule, tokens, used, why)
	}
}

func (recordBackend) owner(*ruleset.Rules, *match.Charge) limit.NodeID { return "" }
