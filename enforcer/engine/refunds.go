package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/limitstats"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// A refund is a negative cost in a request. Settlements, expired holds, resets and the rollback of a denied
// request return tokens too, but through backend.adjust and backend.undo, so no limit refuses them.

// Refunds counts the requests with a negative cost for one limit.
type Refunds struct{ Granted, Refused uint64 }

// countRefund counts the decision on a match with a negative cost. Admitted is the decision on the request.
func (e *Engine) countRefund(m *match.Charge, r *decision.Result, admitted bool) {
	switch {
	case r.Kind == ruleset.RefusedRefund:
		e.refunds.Add(m.Limit, limitstats.Refunds{Refused: 1})
	case r.Kind.CountsTokens() && r.Admits && (admitted || m.Quota.Shadow || r.Incurred):
		e.refunds.Add(m.Limit, limitstats.Refunds{Granted: 1})
	}
}
