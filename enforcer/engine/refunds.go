package engine

import (
	"maps"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// A refund is a negative cost in a request. Settlements, expired holds, resets and the rollback of a denied
// request return tokens too, but through backend.adjust and backend.undo, so no limit refuses them.

// Refunds counts the requests with a negative cost for one limit.
type Refunds struct{ Granted, Refused uint64 }

// refundCounts has the Refunds of each limit, by policy.Meter.Limit. Limits that callers send have the ID 0.
type refundCounts struct {
	mu      sync.Mutex
	byLimit map[uint64]Refunds
}

func (c *refundCounts) add(id uint64, more Refunds) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byLimit == nil {
		c.byLimit = map[uint64]Refunds{}
	}
	old := c.byLimit[id]
	c.byLimit[id] = Refunds{old.Granted + more.Granted, old.Refused + more.Refused}
}

func (c *refundCounts) all() map[uint64]Refunds {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.byLimit)
}

// keepOnly drops the counts of limits that are not in a snapshot.
func (c *refundCounts) keepOnly(s *policy.Snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept := map[uint64]Refunds{}
	keep := func(id uint64) {
		if n, ok := c.byLimit[id]; ok {
			kept[id] = n
		}
	}
	keep(0)
	for i := range s.Meters {
		keep(s.Meters[i].Limit)
	}
	c.byLimit = kept
}

// refusesRefunds reports whether the limit of a match refuses refunds. A limit that the caller sent has no policy, so
// the other limits of its domain decide.
func (s *scratch) refusesRefunds(m *match.Charge) bool {
	if m.Meter == match.OwnMeter {
		return s.domain.RefusesRefunds()
	}
	return s.rules.snapshot.Meters[m.Meter].RefusesRefunds
}

// countRefund counts the decision on a match with a negative cost. Admitted is the decision on the request.
func (e *Engine) countRefund(m *match.Charge, r *result, admitted bool) {
	switch {
	case r.kind == refusedRefund:
		e.refunds.add(m.Limit, Refunds{Refused: 1})
	case r.kind.countsTokens() && r.admits && (admitted || m.Quota.Shadow || r.incurred):
		e.refunds.add(m.Limit, Refunds{Granted: 1})
	}
}

// nameRefusedRefund makes a refused refund the reason of a denial, because no later attempt can succeed.
func (s *scratch) nameRefusedRefund(ans *request.Answer) {
	for i, r := range s.counters {
		if q := s.matched[i].Quota; r.kind == refusedRefund && !q.Shadow {
			ans.RefundRefused, ans.Verdict = true, request.Verdict{Quota: q, Denied: true, RetryAfter: limit.Forever}
			return
		}
	}
}
