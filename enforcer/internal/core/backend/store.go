package backend

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// storeBackend decides by the counters in the store: sharing Gossip and Local, and limits that callers send.
// It is the last backend, because the store charges all its counters or none. The store counts their usage.
type storeBackend struct{ *Set }

func (storeBackend) add(s *Scratch, i int) int32 {
	s.addCharge(&s.Matched[i], s.Results[i].Ref)
	if s.ReservesFor(&s.Matched[i]) {
		s.charges[len(s.charges)-1].Work = account.Reserved
	}
	return int32(len(s.charges) - 1)
}

func (b storeBackend) take(now limit.Instant, s *Scratch, so standing, _ lease.Waiter) Outcome {
	s.prepareCharges(so.allowed)
	s.countCallsOnce()
	return outcomeOf(b.charge(now, s, so))
}

// charge charges the prepared charges.
func (b storeBackend) charge(now limit.Instant, s *Scratch, so standing) bool {
	admits := !so.vetoed
	switch {
	case len(s.charges) == 0:
	case admits:
		admits = b.Store.Charge(now, s.charges)
	default:
		b.Store.ChargeDenied(now, s.charges)
	}
	s.readCharges()
	return admits
}

func (storeBackend) undo(limit.Instant, *Scratch) {}

// ask is charge without an effect.
func (b storeBackend) ask(now limit.Instant, s *Scratch, so standing) bool {
	admits := b.Store.Ask(now, s.charges) && !so.vetoed
	s.readCharges()
	return admits
}

func (b storeBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why Cause) {
	switch why {
	case Settled:
		b.Store.Charge(now, []account.Charge{{Key: c.Key, Meter: c.ref, Cost: tokens, Work: account.Done}})
	case Restored:
		b.Store.Charge(now, []account.Charge{{Key: c.Key, Meter: c.ref, Cost: tokens, Work: account.Again}})
	case Reset:
		b.Store.Fill(now, c.Key, c.ref)
	}
}

func (storeBackend) owner(*ruleset.Rules, *match.Charge) limit.NodeID { return "" }

// addCharge appends the charge of a match. It leaves the results of an earlier request in the other
// fields: the store overwrites them.
func (s *Scratch) addCharge(m *match.Charge, ref account.Ref) {
	if len(s.charges) == cap(s.charges) {
		s.charges = append(s.charges, account.Charge{})
	} else {
		s.charges = s.charges[:len(s.charges)+1]
	}
	c := &s.charges[len(s.charges)-1]
	c.Key, c.Meter, c.Shadow, c.Work, c.Group = m.Key, ref, m.Quota.Shadow, s.Work, s.NumberOf(m.Group)
	c.SetCost(m.Cost)
}

// prepareCharges adapts the charges to the decisions of the other backends. If one has denied, enforced
// limits get a cost of 0, except those with charge: Always for a cost that is already incurred.
func (s *Scratch) prepareCharges(allowed bool) {
	for i, r := range s.Counters {
		if allowed || r.Kind != ruleset.InStore {
			continue
		}
		if m := &s.Matched[i]; !m.Quota.Shadow && s.isRevocable(m, &s.charges[r.Index]) {
			s.charges[r.Index].Cost = 0
		}
	}
}

// readCharges copies the decisions of the store to the results.
func (s *Scratch) readCharges() {
	for _, r := range s.Counters {
		if r.Kind == ruleset.InStore {
			c := &s.charges[r.Index]
			r.Admits, r.Reading = c.Admitted, c.Reading
		}
	}
}

// DecideOne is the fast path of a decision for the most common request, which has one enforced limit in the store.
// For other requests it does nothing, and returns false.
func (b *Set) DecideOne(now limit.Instant, s *Scratch, ans *request.Answer) (decided bool) {
	m := &s.Matched[0]
	if len(s.Matched) > 1 || m.Meter == match.OwnMeter || m.Deny || m.Unlimited || m.Cost <= 0 || m.Quota.Shadow || !s.Rules.Plain[m.Meter] {
		return false
	}
	s.charges = s.charges[:0]
	s.addCharge(m, s.Rules.Refs[m.Meter])
	c := &s.charges[0]
	ans.Outcome = request.Admitted
	if !b.Store.Charge(now, s.charges) {
		ans.Outcome = request.Denied
		s.Rules.Uncounted.Count(m, false, false)
	}
	decision.SetVerdict(&s.Applied(ans)[0], m.Quota, &c.Reading, c.Admitted)
	decision.SetVerdict(&ans.Verdict, m.Quota, &c.Reading, c.Admitted)
	for d := range ans.Descriptors {
		if m.Descriptor == d || m.Descriptor == match.AllDescriptors {
			decision.SetVerdict(&ans.Descriptors[d], m.Quota, &c.Reading, c.Admitted)
		}
	}
	return true
}

// DecideInStore is the fast path of a decision for a request whose matches are all different counters in the
// store. For other requests it does nothing, and returns false.
func (b *Set) DecideInStore(now limit.Instant, s *Scratch, ans *request.Answer) (decided bool) {
	rules := s.Rules
	s.charges = s.charges[:0]
	s.State.Reset()
	for i := range s.Matched {
		m, ref, plain := &s.Matched[i], account.Ref(0), false
		switch {
		case m.Deny || m.Unlimited || m.Descriptor > 0 && s.FirstOf(i) < i:
		case m.Meter == match.OwnMeter:
			ref, plain = b.Meters.CallerMeter(now, &m.Own.Quota)
			plain = plain && m.Cost >= 0 && b.Meters.CallerRule(rules, &m.Own.Quota) == nil
		default:
			ref, plain = rules.Refs[m.Meter], rules.Plain[m.Meter] && m.Cost > 0
		}
		if !plain {
			return false
		}
		s.addCharge(m, ref)
	}
	allowed := b.Store.Charge(now, s.charges)
	applied := s.Applied(ans)
	for i := range applied {
		c, m := &s.charges[i], &s.Matched[i]
		if !allowed && c.Admitted && !c.Shadow {
			c.Reading = b.readStore(now, c)
		}
		decision.SetVerdict(&applied[i], m.Quota, &c.Reading, c.Admitted)
		if !allowed || !c.Admitted {
			rules.Uncounted.Count(m, c.Admitted, allowed)
		}
	}
	s.Summarize(allowed, ans)
	return true
}

// countCallsOnce selects the decision that counts the call for each group, if the store does not
// make all decisions: the first that denied, or else a charge in the store, or else the first that
// admitted. The store selects one of its own charges.
func (s *Scratch) countCallsOnce() {
	if len(s.charges) == len(s.Matched) {
		return
	}
	counted := s.countElsewhere(false, 0)
	byStore := uint64(0)
	for i := range s.charges {
		c := &s.charges[i]
		if bitOf(c.Group)&counted != 0 {
			c.Group = 0
		} else if c.Cost > 0 {
			byStore |= bitOf(c.Group)
		}
	}
	s.countElsewhere(true, counted|byStore)
}

// countElsewhere selects among the decisions that the store does not make, and that admitted or
// denied as given. It clears the group of the others. Counted has the bits of groups that have
// counted the call. The result includes the new ones.
func (s *Scratch) countElsewhere(admitted bool, counted uint64) uint64 {
	for i, r := range s.Counters {
		m := &s.Matched[i]
		if r.Kind == ruleset.InStore || r.Unavailable || (r.Admits || r.Incurred) != admitted {
			continue
		}
		bit := bitOf(s.NumberOf(m.Group))
		switch {
		case bit&^counted == 0:
			m.Group = 0
		case !admitted || r.Tokens > 0:
			counted |= bit
		}
	}
	return counted
}

// bitOf returns the bit of a group's number, or 0 for number 0.
func bitOf(number uint8) uint64 { return 1 << (number - 1) }
