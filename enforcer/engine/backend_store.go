package engine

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
type storeBackend struct{ store *account.Store }

func (storeBackend) add(s *scratch, i int) int32 {
	s.addCharge(&s.Matched[i], s.Results[i].Ref)
	if s.ReservesFor(&s.Matched[i]) {
		s.charges[len(s.charges)-1].Work = account.Reserved
	}
	return int32(len(s.charges) - 1)
}

func (b storeBackend) take(now limit.Instant, s *scratch, allowed bool, _ lease.Waiter) outcome {
	s.prepareCharges(allowed)
	s.countCallsOnce()
	return outcomeOf(b.charge(now, s))
}

// charge charges the prepared charges.
func (b storeBackend) charge(now limit.Instant, s *scratch) bool {
	admits := !s.recordDenies
	switch {
	case len(s.charges) == 0:
	case admits:
		admits = b.store.Charge(now, s.charges)
	default:
		b.store.ChargeDenied(now, s.charges)
	}
	s.readCharges()
	return admits
}

func (storeBackend) undo(limit.Instant, *scratch) {}

func (b storeBackend) peek(now limit.Instant, s *scratch, allowed bool) bool {
	s.prepareCharges(allowed)
	return b.ask(now, s)
}

// ask is charge without an effect.
func (b storeBackend) ask(now limit.Instant, s *scratch) bool {
	admits := b.store.Ask(now, s.charges) && !s.recordDenies
	s.readCharges()
	return admits
}

func (b storeBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why cause) {
	switch why {
	case settled:
		b.store.Charge(now, []account.Charge{{Key: c.Key, Meter: c.ref, Cost: tokens, Work: account.Done}})
	case restored:
		b.store.Charge(now, []account.Charge{{Key: c.Key, Meter: c.ref, Cost: tokens, Work: account.Again}})
	case reset:
		b.store.Fill(now, c.Key, c.ref)
	}
}

func (storeBackend) owner(*ruleset.Rules, *match.Charge) limit.NodeID { return "" }

// addCharge appends the charge of a match. It leaves the results of an earlier request in the other
// fields: the store overwrites them.
func (s *scratch) addCharge(m *match.Charge, ref account.Ref) {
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
func (s *scratch) prepareCharges(allowed bool) {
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
func (s *scratch) readCharges() {
	for _, r := range s.Counters {
		if r.Kind == ruleset.InStore {
			c := &s.charges[r.Index]
			r.Admits, r.Reading = c.Admitted, c.Reading
		}
	}
}

// decideOne is the fast path of decide for the most common request, which has one enforced limit in the store.
// For other requests it does nothing, and returns false.
func (e *Engine) decideOne(now limit.Instant, s *scratch, ans *request.Answer) (decided bool) {
	m := &s.Matched[0]
	if len(s.Matched) > 1 || m.Meter == match.OwnMeter || m.Deny || m.Unlimited || m.Cost <= 0 || m.Quota.Shadow || !s.Rules.Plain[m.Meter] {
		return false
	}
	s.charges = s.charges[:0]
	s.addCharge(m, s.Rules.Refs[m.Meter])
	c := &s.charges[0]
	ans.Outcome = request.Admitted
	if !e.store.Charge(now, s.charges) {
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

// decideInStore is the fast path of decide for a request whose matches are all different counters in the
// store. For other requests it does nothing, and returns false.
func (e *Engine) decideInStore(now limit.Instant, s *scratch, ans *request.Answer) (decided bool) {
	rules := s.Rules
	s.charges = s.charges[:0]
	s.Reset()
	for i := range s.Matched {
		m, ref, plain := &s.Matched[i], account.Ref(0), false
		switch {
		case m.Deny || m.Unlimited || m.Descriptor > 0 && s.FirstOf(i) < i:
		case m.Meter == match.OwnMeter:
			ref, plain = e.meters.CallerMeter(now, &m.Own.Quota)
			plain = plain && m.Cost >= 0 && e.meters.CallerRule(rules, &m.Own.Quota) == nil
		default:
			ref, plain = rules.Refs[m.Meter], rules.Plain[m.Meter] && m.Cost > 0
		}
		if !plain {
			return false
		}
		s.addCharge(m, ref)
	}
	allowed := e.store.Charge(now, s.charges)
	applied := s.Applied(ans)
	for i := range applied {
		c, m := &s.charges[i], &s.Matched[i]
		if !allowed && c.Admitted && !c.Shadow {
			c.Reading = e.readStore(now, c)
		}
		decision.SetVerdict(&applied[i], m.Quota, &c.Reading, c.Admitted)
		if !allowed || !c.Admitted {
			rules.Uncounted.Count(m, c.Admitted, allowed)
		}
	}
	s.Summarize(allowed, ans)
	return true
}
