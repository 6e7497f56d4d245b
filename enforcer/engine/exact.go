package engine

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// exactCharge is the charge of a counter with exact sharing.
type exactCharge struct {
	lease.Charge
	ref    account.Ref // meter that counts its usage
	shadow bool
	exempt bool // its cost was 0, because another limit denies
	match  int  // in scratch.matched
}

// isDone reports whether the cost is that of work that is done. It counts in any case, and cannot
// be undone.
func (x *exactCharge) isDone() bool { return x.Cost > 0 && !x.Reserve && x.Params.ChargesAlways() }

// takes reports whether the counter takes the cost if the request is admitted.
func (x *exactCharge) takes() bool { return x.isDone() || x.Outcome == lease.Admitted }

// isExact reports whether the counter of a match has exact sharing.
func (rules *ruleset) isExact(m *match.Charge) bool {
	return rules.kinds != nil && m.Meter != match.OwnMeter && rules.kinds[m.Meter] == chargedExactly
}

// newExactCharge returns the charge of a match.
func (rules *ruleset) newExactCharge(m *match.Charge, ref account.Ref, reserves bool) exactCharge {
	meter := &rules.snapshot.Meters[m.Meter]
	return exactCharge{ref: ref, shadow: m.Quota.Shadow, Charge: lease.Charge{
		ID: estimate.ID{Key: m.Key, Limit: meter.Limit, Variant: meter.Variant}, Params: &meter.Params,
		OnUnreachable: onUnreachable(meter.OnUnreachable), Cost: m.Cost, Reserve: reserves,
	}}
}

func onUnreachable(u policy.OnUnreachable) lease.OnUnreachable {
	switch u {
	case policy.Deny:
		return lease.Deny
	case policy.Admit:
		return lease.Admit
	}
	return lease.LocalShare
}

// takeExact takes tokens from the counters with exact sharing, and reports whether the enforced
// limits admit. If an owner must answer first and no other limit denies, it returns pending, and
// takes nothing.
func (s *scratch) takeExact(now limit.Instant, leases *lease.Node, allowed bool, w lease.Waiter) (admitted, pending bool) {
	admitted = allowed
	for i := range s.exact {
		x := &s.exact[i]
		if x.isDone() {
			continue
		}
		cost, waiter := x.Cost, w
		x.exempt = !admitted && !x.shadow
		if x.exempt {
			x.Cost, waiter = 0, nil
		}
		leases.Take(now, &x.Charge, waiter)
		x.Cost = cost
		switch {
		case x.Outcome == lease.Pending:
			pending = true
		case x.Outcome == lease.Denied && !x.shadow:
			admitted = false
		}
	}
	if pending && admitted {
		s.undoExact(now, leases, func(*exactCharge) bool { return true })
		return admitted, true
	}
	for i := range s.exact {
		if x := &s.exact[i]; x.isDone() {
			leases.Take(now, &x.Charge, nil)
			admitted = admitted && (x.shadow || x.Outcome == lease.Admitted)
		}
	}
	if !admitted {
		s.undoExact(now, leases, func(x *exactCharge) bool { return !x.shadow })
	}
	return admitted, false
}

// undoExact refunds the admitted charges for which the function returns true.
func (s *scratch) undoExact(now limit.Instant, leases *lease.Node, where func(*exactCharge) bool) {
	for i := range s.exact {
		if x := &s.exact[i]; x.Outcome == lease.Admitted && !x.exempt && !x.isDone() && where(x) {
			leases.Undo(now, &x.Charge)
		}
	}
}

// countExact adds the decisions of takeExact to the usage.
func (e *Engine) countExact(s *scratch, admitted bool) {
	for i := range s.exact {
		if x := &s.exact[i]; admitted || x.shadow || x.isDone() || x.Outcome != lease.Admitted {
			e.store.TallyCall(x.ref, x.takes(), x.Cost, s.matched[x.match].Group != 0)
			if x.takes() {
				e.keepExact(x.ref, &x.Charge)
			}
		}
	}
}

// kindsOf returns how each meter of a snapshot is decided. It returns nil if the store decides all.
func kindsOf(s *policy.Snapshot) (kinds []resultKind) {
	for i := range s.Meters {
		kind := charged
		switch m := &s.Meters[i]; {
		case m.InFlight:
			kind = inFlight
		case m.Sharing == policy.Exact:
			kind = chargedExactly
		}
		if kind != charged && kinds == nil {
			kinds = make([]resultKind, len(s.Meters))
		}
		if kinds != nil {
			kinds[i] = kind
		}
	}
	return kinds
}

// exactMeters returns the positions in snapshot.Meters of the meters with exact sharing.
func (rules *ruleset) exactMeters() map[account.Ref]int {
	exact := map[account.Ref]int{}
	for i, kind := range rules.kinds {
		if kind == chargedExactly {
			exact[rules.refs[i]] = i
		}
	}
	return exact
}

// params returns the parameters of a meter, or nil if this node does not share it. mu must be
// held.
func (c counters) params(now limit.Instant, id uint64, variant uint16) *decide.Params {
	params, _, _ := c.Rule(now, id, variant)
	return params
}
