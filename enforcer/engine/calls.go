package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// The usage has tokens by limit, and also counts calls: each request once for each group of limits,
// see policy.CompiledLimit.Group.

// maxGroups is the number of groups for which a request counts. More are extremely rare.
const maxGroups = 64

// countUsage adds the decisions that the store has not counted to the usage, and to the bills.
func (e *Engine) countUsage(now limit.Instant, s *scratch, admitted bool) {
	for i, r := range s.counters {
		m := &s.matched[i]
		if m.Cost < 0 {
			e.countRefund(m, r, admitted)
		}
		if r.bill != nil {
			e.bill(now, s, m, r, admitted)
		}
		if r.kind.CountsTokens() {
			s.rules.Uncounted.Count(m, r.admits, admitted)
		}
		if r.kind == ruleset.InStore || r.ref == noRef || r.unavailable && !r.incurred || r.admits && !admitted && !m.Quota.Shadow && !r.incurred {
			continue
		}
		takes, tokens := r.admits || r.incurred, r.tokens
		if s.expected != nil && r.rule != nil && s.expects(m) {
			tokens = 1 // see ResponseHold.untallied
		}
		e.store.TallyCall(r.ref, takes, tokens, m.Group != 0)
		if r.kind.CountsTokens() && takes {
			e.keepOwn(m.Key, r.ref, r.rule, r.tokens, m.Quota.Burst-r.reading.Remaining, settled)
		}
	}
}

// numberOf returns the number of a group in this request, for account.Charge.Group. It returns 0 for
// group 0.
func (s *scratch) numberOf(group int32) uint8 {
	if group == 0 {
		return 0
	}
	if len(s.matched) == 1 {
		return 1
	}
	for i, known := range s.groups {
		if known == group {
			return uint8(i + 1)
		}
	}
	if len(s.groups) == maxGroups {
		return 0
	}
	s.groups = append(s.groups, group)
	return uint8(len(s.groups))
}

// countCallsOnce selects the decision that counts the call for each group, if the store does not
// make all decisions: the first that denied, or else a charge in the store, or else the first that
// admitted. The store selects one of its own charges.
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

// countElsewhere selects among the decisions that the store does not make, and that admitted or
// denied as given. It clears the group of the others. Counted has the bits of groups that have
// counted the call. The result includes the new ones.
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

// bitOf returns the bit of a group's number, or 0 for number 0.
func bitOf(number uint8) uint64 { return 1 << (number - 1) }
