package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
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
			e.backends.KeepOwn(m.Key, r.Ref, r.Rule, r.Tokens, m.Quota.Burst-r.Reading.Remaining, backend.Settled)
		}
	}
}
