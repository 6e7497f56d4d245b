package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// The usage has tokens by limit, and also counts calls: each request once for each group of limits,
// see policy.CompiledLimit.Group.

// countUsage adds the decisions that the store has not counted to the usage, and to the bills.
func (e *Engine) countUsage(now limit.Instant, s *scratch, admitted bool) {
	for i, r := range s.Counters {
		m := &s.Matched[i]
		if m.Cost < 0 {
			e.countRefund(m, r, admitted)
		}
		if r.Bill != nil {
			e.bill(now, s, m, r, admitted)
		}
		if r.Kind.CountsTokens() {
			s.Rules.Uncounted.Count(m, r.Admits, admitted)
		}
		if r.Kind == ruleset.InStore || r.Ref == decision.NoRef || r.Unavailable && !r.Incurred || r.Admits && !admitted && !m.Quota.Shadow && !r.Incurred {
			continue
		}
		takes, tokens := r.Admits || r.Incurred, r.Tokens
		if s.expected != nil && r.Rule != nil && s.expects(m) {
			tokens = 1 // see ResponseHold.untallied
		}
		e.store.TallyCall(r.Ref, takes, tokens, m.Group != 0)
		if r.Kind.CountsTokens() && takes {
			e.keepOwn(m.Key, r.Ref, r.Rule, r.Tokens, m.Quota.Burst-r.Reading.Remaining, settled)
		}
	}
}

// countCallsOnce selects the decision that counts the call for each group, if the store does not
// make all decisions: the first that denied, or else a charge in the store, or else the first that
// admitted. The store selects one of its own charges.
func (s *scratch) countCallsOnce() {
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
func (s *scratch) countElsewhere(admitted bool, counted uint64) uint64 {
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
