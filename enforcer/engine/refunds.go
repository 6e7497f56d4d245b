package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/limitstats"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// A refund is a negative cost in a request. Settlements, expired holds, resets and the rollback of a denied
// request return tokens too, but through backend.adjust and backend.undo, so no limit refuses them.

// Refunds counts the requests with a negative cost for one limit.
type Refunds struct{ Granted, Refused uint64 }

// refusesRefunds reports whether the limit of a match refuses refunds. A limit that the caller sent has no policy, so
// the other limits of its domain decide.
func (s *scratch) refusesRefunds(m *match.Charge) bool {
	if m.Meter == match.OwnMeter {
		return s.domain.RefusesRefunds()
	}
	return s.rules.Snapshot.Meters[m.Meter].RefusesRefunds
}

// countRefund counts the decision on a match with a negative cost. Admitted is the decision on the request.
func (e *Engine) countRefund(m *match.Charge, r *result, admitted bool) {
	switch {
	case r.kind == ruleset.RefusedRefund:
		e.refunds.Add(m.Limit, limitstats.Refunds{Refused: 1})
	case r.kind.CountsTokens() && r.admits && (admitted || m.Quota.Shadow || r.incurred):
		e.refunds.Add(m.Limit, limitstats.Refunds{Granted: 1})
	}
}

// nameRefusedRefund makes a refused refund the reason of a denial, because no later attempt can succeed.
func (s *scratch) nameRefusedRefund(ans *request.Answer) {
	for i, r := range s.counters {
		if q := s.matched[i].Quota; r.kind == ruleset.RefusedRefund && !q.Shadow {
			ans.RefundRefused, ans.Verdict = true, request.Verdict{Quota: q, Denied: true, RetryAfter: limit.Forever}
			return
		}
	}
}
