package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/limitstats"
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// The usage statistics count tokens for each limit. They also count requests: once for each group of limits that a request
// matches, see policy.CompiledLimit.Group.

// countUsage adds a decided request to the usage statistics and the bills. The store counts the usage of its own counters, so
// this counts that of the other backends. admitted is the outcome of the whole request.
func (e *core) countUsage(now limit.Instant, s *scratch, admitted bool) {
	for i, r := range s.counters {
		m := &s.matched[i]
		if m.Cost < 0 {
			e.countRefund(m, r, s.isCharged(m, r, admitted))
			if rule := s.approvalRule(m); rule != nil && admitted {
				e.approvals.Refund(now, rule, approval.Use{Key: m.Key, Tokens: -m.Cost, Burst: m.Quota.Burst})
			}
		}
		if r.bill != nil {
			e.bill(now, s, m, r, admitted)
		}
		if r.kind.CountsTokens() {
			s.rules.Uncounted.Count(m, r.admits && s.stands(m, admitted))
		}
		if r.kind == ruleset.InStore || r.ref == noRef {
			continue
		}
		undecided := r.unavailable && !r.incurred
		deniedByOtherLimit := r.admits && !s.isCharged(m, r, admitted)
		if undecided || deniedByOtherLimit {
			continue
		}
		takes := r.admits || r.incurred
		tokens := r.tokens
		if s.stage != nil && s.countsAsOne(m, r) {
			tokens = 1 // the settlement adds the rest
		}
		e.store.TallyCall(r.ref, takes, tokens, m.Group != 0)
		if r.kind.CountsTokens() && takes {
			e.backends.keepOwn(s.counterKey(m, r), r.ref, r.rule, r.tokens, m.Quota.Burst-r.reading.Remaining, causeSettled)
		}
	}
}

// countsAsOne reports whether the usage counts one token for a match instead of its estimate, see ResponseHold.countedAsOne.
func (s *scratch) countsAsOne(m *match.Charge, r *matchResult) bool {
	reservesExpectedUsage := r.rule != nil && s.expects(m)
	return reservesExpectedUsage || s.stage.revises(m.Limit)
}

// counterKey returns the key of the counter that a match has charged.
func (s *scratch) counterKey(m *match.Charge, r *matchResult) limit.Key {
	if r.kind == ruleset.Exact {
		return exactCounterID(m.Key, s.meterOf(m)).Key
	}
	return m.Key
}

// A refund is a negative cost in a request. Settlements, expired holds, resets and the rollback of a denied
// request return tokens too, but the backends do that by themselves, so no limit refuses them.

// checkRefund refuses a refund if its limit does not accept refunds. If the limit accepts them, it lets a refund pass even for a
// client whose requests it always denies, and treats that client as unlimited.
func (s *scratch) checkRefund(m *match.Charge, r *matchResult) {
	switch refuses := s.refusesRefunds(m); {
	case r.tracksTokens() && refuses:
		r.kind = ruleset.RefusedRefund
		r.ref = noRef
		r.tokens = 0
		m.Group = 0
	case m.Refundable && m.Doubt == nil && !m.Unavailable && !refuses:
		r.kind = ruleset.Unlimited
		r.bill = s.rules.BillRuleOf(m.Limit, m.BillDay)
	}
}

// countRefund adds a granted or refused refund (a match with a negative cost) to its limit's statistics.
func (e *core) countRefund(m *match.Charge, r *matchResult, isCharged bool) {
	switch {
	case r.kind == ruleset.RefusedRefund:
		e.refunds.Add(m.Limit, limitstats.Refunds{Refused: 1})
	case r.tracksTokens() && r.admits && isCharged:
		e.refunds.Add(m.Limit, limitstats.Refunds{Granted: 1})
	}
}

// The usage of a long limit is billed from its counters. But an unlimited client has none, and the counter of a short
// override forgets its usage. Their usage is recorded in entries that only bill, see record.Rule.ForBills.

// bill adds the cost of a match to its client's bill, if the cost was charged. It skips an estimate, which is billed through
// its ticket. admitted is the outcome of the whole request.
func (e *core) bill(now limit.Instant, s *scratch, m *match.Charge, r *matchResult, admitted bool) {
	incurredWithoutCounter := m.Unlimited && m.Cost > 0 && !s.reserves() && s.countsAfterDenial(m)
	passedOverLimit := r.excess && admitted
	charged := s.isCharged(m, r, admitted) || incurredWithoutCounter || passedOverLimit
	switch {
	case !charged || r.billsHold:
	case m.Deny:
		e.records.RefundSuspended(now, m.Key, r.bill, -max(m.Cost, -limit.MaxAmount))
	default:
		e.records.Bill(now, m.Key, r.bill, m.Cost)
	}
}

// billsUnlimited reports whether match i is for an unlimited client whose usage is still billed. It is false for a refund.
func (s *scratch) billsUnlimited(i int) bool {
	return s.matched[i].Unlimited && s.matched[i].Cost >= 0 && s.results[i].bill != nil
}

// noteBills lets an admitted reservation correct its client's bill later, for usage that no counter keeps, such as an
// unlimited client's. It bills each estimate, and adds a ticket to r with which to settle it. If undoable is set, it also
// lists the other billed costs in r, so that they can be refunded if the reservation is canceled.
func (e *core) noteBills(now limit.Instant, s *scratch, r *Reservation, plans []holdPlan, undoable bool) {
	for i, p := range plans {
		m := &s.matched[i]
		result := &s.results[i]
		passed := result.admits && s.stands(m, true) || result.excess
		switch {
		case result.bill == nil || !passed || m.Cost < 0:
		case result.billsHold:
			h := record.Hold{Deadline: now.Add(r.Timeout), Keeps: r.KeepsEstimate || p.response}
			e.records.Reserve(now, m.Key, result.bill, m.Cost, &h)
			r.grant.tickets = append(r.grant.tickets, *h.Ticket)
			if p.response {
				r.noteResponseHold(s, m, h.Ticket)
			}
		case undoable && (!r.Stage.defers() || !s.countsAfterDenial(m)):
			r.grant.final = append(r.grant.final, billCharge(m))
		}
	}
}

// limitFor returns l, or for an unlimited client a copy of l in mode Shadow. Front ends read such a client's bodies only to
// bill it, and the mode keeps them from denying the request if a body is unreadable.
func limitFor(l *policy.CompiledLimit, m *match.Charge) *policy.CompiledLimit {
	if !m.Unlimited {
		return l
	}
	shadow := *l
	quota := *l.Quota
	shadow.Quota = &quota
	quota.Shadow = true
	return &shadow
}

// UsedLimits returns the IDs of the limits that have admitted or denied anything at this node.
func (e Inspector) UsedLimits() map[uint64]bool {
	used := map[uint64]bool{}
	e.store.Usage(func(id uint64, u account.Usage) { used[id] = u != account.Usage{} })
	return used
}
