package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// storeBackend decides by the counters in the store: sharing Gossip and Local, and limits that callers send.
// It is the last backend, because the store charges all its counters or none. The store counts their usage.
type storeBackend struct{ *backendSet }

func (storeBackend) add(s *scratch, i int) int32 {
	s.addCharge(&s.matched[i], s.results[i].ref)
	if s.reservesFor(&s.matched[i]) {
		s.charges[len(s.charges)-1].Work = account.Reserved
	}
	return int32(len(s.charges) - 1)
}

func (b storeBackend) take(now limit.Instant, s *scratch, so standing, _ lease.Waiter) outcome {
	s.prepareCharges(so.allowed)
	s.countCallsOnce()
	return outcomeOf(b.charge(now, s, so))
}

// charge decides and charges a request's counters in the store, and reports whether they admit it. Each counter's decision
// goes to s.results. If a Gossip limit with records has already denied the request, charge returns false. The counters are
// still checked, so that the answer names every limit that lacks tokens.
func (b storeBackend) charge(now limit.Instant, s *scratch, so standing) bool {
	admits := !so.vetoed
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

func (storeBackend) undo(limit.Instant, *scratch, bool) {}

// ask reports whether the store would admit a request, and writes the decision for each of its counters there to s.results. It
// charges nothing.
func (b storeBackend) ask(now limit.Instant, s *scratch, so standing) bool {
	admits := b.store.Ask(now, s.charges) && !so.vetoed
	s.readCharges()
	return admits
}

func (b storeBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why cause) {
	switch why {
	case causeSettled:
		b.store.Charge(now, []account.Charge{{Key: c.Key, Meter: c.ref, Cost: tokens, Work: account.Done}})
	case causeRestored:
		b.store.Charge(now, []account.Charge{{Key: c.Key, Meter: c.ref, Cost: tokens, Work: account.Again}})
	case causeReset:
		b.store.Fill(now, c.Key, c.ref)
	}
}

func (storeBackend) owner(*ruleset.Rules, *match.Charge) limit.NodeID { return "" }

// addCharge adds a match to s.charges, the charges that the store will decide. It reuses an element of an earlier request without
// clearing its output fields, because the store overwrites them.
func (s *scratch) addCharge(m *match.Charge, ref account.Ref) {
	if len(s.charges) == cap(s.charges) {
		s.charges = append(s.charges, account.Charge{})
	} else {
		s.charges = s.charges[:len(s.charges)+1]
	}
	c := &s.charges[len(s.charges)-1]
	c.Key = m.Key
	c.Meter = ref
	c.Shadow = m.Quota.Shadow
	c.Trial = m.Quota.Trial
	c.Vetoed = false
	c.Work = s.work
	if m.Quota.Paused { // see reservesFor
		c.Work = account.Reserved
	}
	c.Group = s.numberOf(m.Group)
	c.SetCost(m.Cost)
}

// prepareCharges keeps the store from charging a request that is not allowed, or a trial that denies it: it sets their costs in
// s.charges to 0. Limits with charge: Always keep a cost that is already incurred.
func (s *scratch) prepareCharges(allowed bool) {
	for i, r := range s.counters {
		if r.kind != ruleset.InStore {
			continue
		}
		m := &s.matched[i]
		c := &s.charges[r.index]
		c.Vetoed = allowed && s.isVetoed(m)
		if !s.stands(m, allowed) && !c.Vetoed && s.isRevocable(m, c) {
			c.Cost = 0
		}
	}
}

// readCharges copies what the store has decided for each counter (whether it admits, and its reading) from s.charges to
// s.results, from which the request's answer is built.
func (s *scratch) readCharges() {
	for i, r := range s.counters {
		if r.kind != ruleset.InStore {
			continue
		}
		c := &s.charges[r.index]
		r.admits = c.Admitted
		r.reading = c.Reading
		if !r.admits {
			s.noteDenial(&s.matched[i])
		}
	}
}

// decideOne is the fast path of a decision for the most common request, which has one enforced limit in the store.
// For other requests it does nothing, and returns false.
func (b *backendSet) decideOne(now limit.Instant, s *scratch, ans *request.Answer) (decided bool) {
	m := &s.matched[0]
	if len(s.matched) > 1 || !usesPolicyMeter(m) {
		return false
	}
	isEnforcedCharge := m.Cost > 0 && !m.Quota.Shadow
	if !isEnforcedCharge || !s.rules.Plain[m.Meter] {
		return false
	}
	s.charges = s.charges[:0]
	s.addCharge(m, s.rules.Refs[m.Meter])
	c := &s.charges[0]
	ans.Outcome = request.Admitted
	if !b.store.Charge(now, s.charges) {
		ans.Outcome = request.Denied
		s.rules.Uncounted.Count(m, false)
	}
	setVerdict(now, &s.applied(ans)[0], m, &c.Reading, c.Admitted)
	setVerdict(now, &ans.Verdict, m, &c.Reading, c.Admitted)
	for d := range ans.Descriptors {
		if m.Descriptor == d || m.Descriptor == match.AllDescriptors {
			setVerdict(now, &ans.Descriptors[d], m, &c.Reading, c.Admitted)
		}
	}
	return true
}

// decideInStore is the fast path of a decision for a request whose matches are all different counters in the
// store. For other requests it does nothing, and returns false.
func (b *backendSet) decideInStore(now limit.Instant, s *scratch, ans *request.Answer) (decided bool) {
	rules := s.rules
	s.charges = s.charges[:0]
	s.decision.reset()
	for i := range s.matched {
		m := &s.matched[i]
		ref := account.Ref(0)
		plain := false
		switch {
		case m.Deny || m.Unlimited: // it has no counter
		case m.Descriptor > 0 && s.firstOf(i) < i: // it shares the counter of an earlier match
		case m.Meter == match.OwnMeter:
			ref, plain = b.meters.callerMeter(now, &m.Own.Quota)
			plain = plain && m.Cost >= 0 && b.meters.callerRule(rules, &m.Own.Quota) == nil
		default:
			ref = rules.Refs[m.Meter]
			plain = rules.Plain[m.Meter] && m.Cost > 0
		}
		if !plain {
			return false
		}
		s.addCharge(m, ref)
	}
	allowed := b.store.Charge(now, s.charges)
	applied := s.applied(ans)
	for i := range applied {
		c := &s.charges[i]
		m := &s.matched[i]
		if c.Dropped {
			c.Reading = b.readStore(now, c)
		}
		setVerdict(now, &applied[i], m, &c.Reading, c.Admitted)
		if !c.Admitted {
			s.noteDenial(m)
		}
		if !c.Admitted || c.Dropped {
			rules.Uncounted.Count(m, false)
		}
	}
	s.summarize(allowed, ans)
	return true
}

// countCallsOnce keeps the usage statistics from counting a request twice when several backends decide limits of the same
// policy and mode. Only one of those limits counts the request. In order of preference, that is one that denied it outside the
// store, one in the store, or one that admitted it elsewhere.
func (s *scratch) countCallsOnce() {
	if len(s.charges) == len(s.matched) {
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

// countElsewhere chooses which limits outside the store count a request in the usage statistics: at most one per policy and
// mode. With admitted set, it chooses among the limits that admitted the request or charged it anyway, and otherwise among the
// rest. counted has a bit for each policy and mode that is already covered, and is returned with the new bits added.
func (s *scratch) countElsewhere(admitted bool, counted uint64) uint64 {
	for i, r := range s.counters {
		m := &s.matched[i]
		if r.kind == ruleset.InStore || r.unavailable || (r.admits || r.incurred) != admitted {
			continue
		}
		bit := bitOf(s.numberOf(m.Group))
		switch {
		case bit&^counted == 0:
			m.Group = 0
		case !admitted || r.tokens > 0:
			counted |= bit
		}
	}
	return counted
}

// bitOf returns the bit that stands for a limit group (the limits of one policy and mode) in a bit set. Groups are numbered
// from 1. For the number 0, which means no group, it returns 0.
func bitOf(number uint8) uint64 { return 1 << (number - 1) }
