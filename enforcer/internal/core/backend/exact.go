package backend

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/meters"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// exactBackend decides limits with sharing Exact, see package lease.
type exactBackend struct{ *Set }

// exactCharge is the charge of a counter with exact sharing.
type exactCharge struct {
	lease.Charge
	match  int // in Scratch.Matched
	shadow bool
	exempt bool // it has taken no tokens: another limit denies, or they come from a queue
}

// incurred reports whether the cost is already incurred. It counts in any case, and cannot be undone.
func (x *exactCharge) incurred() bool { return x.Cost > 0 && !x.Reserve && x.Params.ChargesAlways() }

// leaseCharge returns the charge of a counter. The rule is nil without a record.
func leaseCharge(key limit.Key, meter *policy.Meter, rule *record.Rule, cost limit.Amount) lease.Charge {
	params := &meter.Params
	if rule != nil {
		params = &rule.Params // the client may have its own number
	}
	return lease.Charge{ID: meters.CounterOf(key, meter), Params: params, Rule: rule, OnUnreachable: onUnreachable(meter.OnUnreachable), Cost: cost}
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

func (exactBackend) add(s *Scratch, i int) int32 {
	m := &s.Matched[i]
	x := exactCharge{Charge: leaseCharge(m.Key, &s.Rules.Snapshot.Meters[m.Meter], s.Results[i].Rule, m.Cost), match: i, shadow: m.Quota.Shadow}
	x.Reserve = s.ReservesFor(m)
	s.exact = append(s.exact, x)
	return int32(len(s.exact) - 1)
}

func (b exactBackend) take(now limit.Instant, s *Scratch, so standing, w lease.Waiter) Outcome {
	admits, waits := so.allowed, false
	for i := range s.exact {
		x := &s.exact[i]
		r := &s.Results[x.match]
		if r.FromQueue {
			r.Hold = nil // the owner has recorded the tokens, so they cannot become a ticket of this node
			b.lookAfterQueue(now, x)
			continue
		}
		x.Hold = r.Hold
		if x.incurred() {
			continue
		}
		cost, waiter := x.Cost, w
		if x.exempt = !admits && !x.shadow; x.exempt {
			x.Cost, waiter = 0, nil
		}
		b.Lease.Take(now, &x.Charge, waiter)
		x.Cost = cost
		waits = waits || x.Outcome == lease.Pending
		admits = admits && (x.shadow || x.Outcome != lease.Denied)
	}
	if waits && admits {
		b.refund(now, s, true)
		return Pending
	}
	for i := range s.exact {
		x := &s.exact[i]
		if x.incurred() {
			b.Lease.Take(now, &x.Charge, nil)
			admits = admits && (x.shadow || x.Outcome == lease.Admitted)
		}
		x.write(s)
	}
	if !admits {
		b.undo(now, s)
	}
	return outcomeOf(admits)
}

// lookAfterQueue completes a charge whose tokens come from the owner's queue. If the request is denied, its stop returns them.
func (b exactBackend) lookAfterQueue(now limit.Instant, x *exactCharge) {
	look := x.Charge
	look.Cost = 0
	b.Lease.Look(now, &look)
	x.Outcome, x.Reading, x.exempt = lease.Admitted, look.Reading, true
}

// write writes the result of the charge.
func (x *exactCharge) write(s *Scratch) {
	r := &s.Results[x.match]
	r.Admits, r.Incurred, r.Reading = x.Outcome == lease.Admitted, x.incurred(), x.Reading
	r.Unavailable = x.Unavailable && !r.Admits || x.Outcome == lease.Pending // another limit has denied first
}

func (b exactBackend) undo(now limit.Instant, s *Scratch) {
	b.refund(now, s, false)
	for i := range s.exact {
		if x := &s.exact[i]; x.Outcome != lease.Denied && x.Cost > 0 && !x.incurred() {
			b.Lease.Forgo(&x.Charge)
		}
	}
}

// refund refunds the admitted charges of the enforced limits, and with shadow also those of the others.
func (b exactBackend) refund(now limit.Instant, s *Scratch, shadow bool) {
	for i := range s.exact {
		if x := &s.exact[i]; x.Outcome == lease.Admitted && !x.exempt && !x.incurred() && (shadow || !x.shadow) {
			b.Lease.Undo(now, &x.Charge)
		}
	}
}

func (b exactBackend) peek(now limit.Instant, s *Scratch, so standing) Outcome {
	allowed := so.allowed
	for i := range s.exact {
		x := &s.exact[i]
		if !allowed && !x.shadow && !x.incurred() { // take would exempt it too
			x.Cost = 0
		}
		b.Lease.Look(now, &x.Charge)
		x.write(s)
		allowed = allowed && (x.shadow || x.Outcome == lease.Admitted)
	}
	return outcomeOf(allowed)
}

// probe is peek for the enforced limits, but asks their owners if it has to. It then returns true, and w is woken later.
func (b exactBackend) probe(now limit.Instant, s *Scratch, w lease.Waiter) (waits bool) {
	for _, x := range s.exact {
		if x.incurred() || x.Cost < 0 {
			x.Cost = 0
		}
		r := &s.Results[x.match]
		r.Admits = r.FromQueue
		if x.shadow || r.FromQueue {
			continue
		}
		b.Lease.Take(now, &x.Charge, w)
		x.write(s)
		if x.Outcome == lease.Admitted {
			b.Lease.Undo(now, &x.Charge)
		}
		waits = waits || x.Outcome == lease.Pending
	}
	return waits
}

func (b exactBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why Cause) {
	charge := leaseCharge(c.Key, c.meter, c.rule, tokens)
	charge.Done = true
	switch {
	case why == Reset && c.meter.Fair != nil: // one client's reset gives nothing back to the capacity
		return
	case why == Reset && c.rule != nil:
		b.Records.Reset(now, c.Key, c.rule)
		b.Lease.Refresh(c.Key)
	case why == Reset:
		charge.Cost = -limit.MaxAmount // also repays an overdraft, and tokens that a lower limit has set aside
		b.Lease.Take(now, &charge, nil)
	default:
		b.Lease.Take(now, &charge, nil)
	}
	if why != Restored {
		b.KeepOwn(charge.ID.Key, c.ref, c.rule, tokens, charge.Params.Burst()-charge.Reading.Remaining, why)
	}
}

func (b exactBackend) owner(rules *ruleset.Rules, m *match.Charge) limit.NodeID {
	return b.Lease.Owner(meters.CounterOf(m.Key, &rules.Snapshot.Meters[m.Meter]).Key)
}
