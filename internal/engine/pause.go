package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// A paused limit counts only what fits and denies nothing, so it leaves no debt. Unlike a limit in mode Shadow, it still bills
// its clients, so the bills must include every request that passes, and no others. And it still refuses refunds.

// pauseMatches prepares the matches of a request for a pool whose limits are paused.
func (s *scratch) pauseMatches() {
	denied := false
	for i := range s.matched {
		m := &s.matched[i]
		if m.Own != nil {
			m.Quota = new(*m.Quota)
			m.Quota.Shadow = true
			m.Quota.Paused = true
		}
		refusesRefund := m.Cost < 0 && !m.Quota.InFlight && s.refusesRefunds(m)
		if refusesRefund && m.Quota.Paused {
			m.Quota = m.Quota.Enforced()
		}
		deniesClient := m.Deny && !m.Refundable
		if !m.Quota.Shadow && (refusesRefund || deniesClient) {
			denied = true
		}
	}
	if denied {
		s.matched = slices.DeleteFunc(s.matched, func(m match.Charge) bool { return m.Quota.Paused && !m.Quota.InFlight })
	}
}

// countWithoutOwner makes a charge count even if its owner does not answer. It is for a request that passes in any case, because its
// quota is paused or its caller has admitted it. The last known level then says whether the client is within its limit.
// It returns the Waiter for the charge.
func (b exactBackend) countWithoutOwner(now limit.Instant, x *exactCharge, w lease.Waiter) lease.Waiter {
	look := x.Charge
	if x.exempt {
		look.Cost = 0
	}
	b.lease.Look(now, &look)
	x.OnUnreachable = lease.Deny
	if look.Outcome == lease.Admitted {
		x.OnUnreachable = lease.Admit
	}
	if w == nil {
		return lease.GivesUp{}
	}
	return w
}

// noteExcess marks the costs for which paused limits had no tokens. If the request passes, they count only for the bill.
func (s *scratch) noteExcess() {
	for i, r := range s.counters {
		m := &s.matched[i]
		if !m.Quota.Paused || m.Deny || r.admits || r.incurred {
			continue
		}
		r.excess = true
		if r.rule != nil && r.rule.IsLong() {
			r.bill = r.rule.ForBills()
			r.billsHold = r.hold != nil
			m.BillDay = uint8(r.rule.Params.StartDay())
		}
	}
}
