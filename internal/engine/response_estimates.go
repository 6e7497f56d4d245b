package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/costs"
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file says how many tokens a request reserves for a response cost.

// estimateResponseCosts sets the cost of each match that depends on the response to an estimate, and reports whether there was
// such a match. The estimate is capped at what the client has left, so a client with one token is still admitted.
func (e *core) estimateResponseCosts(now limit.Instant, s *scratch, req *request.Request, r *Reservation) (estimates bool) {
	for i := range s.matched {
		if m := &s.matched[i]; s.awaitsResponse(m) {
			estimates = true
			m.Cost = e.cappedEstimate(now, s, m, req, r)
			if m.HasCredits() {
				credits := m.OnCredits()
				m.Credits.Estimate = e.cappedEstimate(now, s, &credits, req, r)
				if own := e.ownEstimate(s, m, req); own <= m.Credits.Estimate { // it may stay charged, and must not overdraw the quota then
					m.Cost = max(m.Cost, own)
				}
			}
		}
	}
	return estimates
}

func (e *core) cappedEstimate(now limit.Instant, s *scratch, m *match.Charge, req *request.Request, r *Reservation) limit.Amount {
	estimate := e.estimate(s, m, req)
	if estimate == 1 {
		return 1
	}
	left := max(1, e.backends.tokensLeft(now, s.rules, m))
	if left < estimate && s.hasOwnEstimate(m, req) && s.rules.Kinds[m.Meter] == ruleset.Exact {
		left = r.lastTokens(m.Key, s.rules.ParamsFor(m), left)
	}
	return min(estimate, left)
}

// estimate returns the tokens to reserve for a response cost, at least 1. That is the cost of the usage that a request to a
// model is expected to have, if known. Otherwise it is the limit's average cost, or the caller's cost if that is higher. A limit
// with a queue is more cautious.
func (e *core) estimate(s *scratch, m *match.Charge, req *request.Request) limit.Amount {
	usage := s.expectedUsage(m, req)
	switch {
	case usage == nil && hasQueue(s, m):
		return e.estimateInQueue(m, req, s.stage)
	case usage == nil:
		average := e.costs.Or(m.Limit, e.costs.Of(m.MatchedLimit()))
		if m.PaysFor != nil && m.PaysFor.Burst > 0 { // a small client must not reserve the credits that a large one spends
			average = min(average, m.PaysFor.Burst)
		}
		return max(average, s.statedCost(m, req))
	}
	estimate := max(1, min(s.formulaOf(m).Expected(req, usage), m.Quota.Burst))
	if s.stage != nil && s.stage.Unbounded && hasQueue(s, m) {
		return max(estimate, e.peaks.AtMost(m.Key, largeCall(m)))
	}
	return estimate
}

// expectedUsage returns the usage whose price a match reserves, or nil. It comes from the body, or from the caller.
func (s *scratch) expectedUsage(m *match.Charge, req *request.Request) *request.Usage {
	switch {
	case s.expects(m):
		return s.stage.Expected
	case req.Usage != nil && s.awaitsResponse(m) && m.Quota.ReadsUsage:
		return req.Usage
	}
	return nil
}

// expects reports whether the estimate of a match comes from the body of a request to a model (Stage.Expected).
func (s *scratch) expects(m *match.Charge) bool {
	if s.stage == nil || s.stage.Expected == nil || !s.awaitsResponse(m) {
		return false
	}
	l := s.rules.Snapshot.BodyReaders[m.Limit]
	return l != nil && l.Needs.Usage != ""
}

// statedCost returns the caller's cost as the estimate of a match, or 0. It says nothing about a limit that counts outcomes,
// such as failures.
func (s *scratch) statedCost(m *match.Charge, req *request.Request) limit.Amount {
	if req.Cost <= 1 || !s.awaitsResponse(m) || !s.limitOf(m).ResponseCost.MeasuresWork() {
		return 0
	}
	return min(req.Cost, m.Quota.Burst)
}

// hasOwnEstimate reports whether the estimate of a match describes this request, unlike the average of all clients.
func (s *scratch) hasOwnEstimate(m *match.Charge, req *request.Request) bool {
	return s.expectedUsage(m, req) != nil || s.statedCost(m, req) > 0
}

// ownEstimate is estimate without the average of all clients. It is 0 unless the request has its own estimate.
func (e *core) ownEstimate(s *scratch, m *match.Charge, req *request.Request) limit.Amount {
	if s.expectedUsage(m, req) != nil || hasQueue(s, m) && s.hasOwnEstimate(m, req) {
		return e.estimate(s, m, req)
	}
	return s.statedCost(m, req)
}

func (s *scratch) formulaOf(m *match.Charge) costs.Formula {
	return costs.Formula{Limit: s.limitOf(m), Descriptor: m.Descriptor}
}

// limitOf returns the limit of a match that comes from a policy. That is the quota, even if its credits pay.
func (s *scratch) limitOf(m *match.Charge) *policy.CompiledLimit {
	if m.Credits.From != nil {
		return m.Credits.From.Of
	}
	return s.domain.Limits[slices.IndexFunc(s.domain.Limits, func(l *policy.CompiledLimit) bool { return l.ID == m.Limit })]
}

// lastTokens returns how many tokens to ask an Exact counter's owner for, when fewer are left than the request is expected to
// cost. That is left, with two adjustments. A retry asks for no more than an earlier attempt, or its lease would never catch
// up with the refill. And a counter that refills is asked for at least what refills while a request waits for an owner.
// Otherwise parallel requests could each pass with a few new tokens before the owner learns the full estimate of the first.
func (r *Reservation) lastTokens(key limit.Key, p *decide.Params, left limit.Amount) limit.Amount {
	if earlier, ok := r.asked[key]; ok {
		left = min(left, earlier)
	}
	if a := p.Algorithm(); a == decide.Bucket || a == decide.Sliding {
		left = max(left, limit.Amount(float64(p.Requests())*float64(lease.Patience)/float64(p.Per())))
	}
	if r.asked == nil {
		r.asked = map[limit.Key]limit.Amount{}
	}
	r.asked[key] = left
	return left
}

// reserveRest raises the estimate of an admitted ticket to the whole expected cost, after it was capped at what the client
// had left. Otherwise each token that refills would admit one more expensive request.
func (e *core) reserveRest(now limit.Instant, s *scratch, m *match.Charge, req *request.Request, t *record.Ticket) {
	if whole := e.ownEstimate(s, m, req); whole > m.Cost {
		e.records.Grow(now, t, whole)
		e.lease.Refresh(m.Key)
		m.Cost = t.Estimate()
	}
}
