package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// exactBackend decides limits with sharing Exact, see package lease.
type exactBackend struct{ *backendSet }

// exactCharge is the charge of a counter with exact sharing.
type exactCharge struct {
	lease.Charge
	match  int // in decision.matched
	shadow bool
	exempt bool // it has taken no tokens: another limit denies, or they come from a queue
	fits   bool // its cost is incurred, and choosePayer has taken the tokens
}

// incurred reports whether the charge is for work that is already done (charge: Always). Such a cost counts even if the
// request is denied, and cannot be undone.
func (x *exactCharge) incurred() bool { return x.Cost > 0 && !x.Reserve && x.Params.ChargesAlways() }

// leaseCharge builds the request to package lease for a cost on a client's Exact counter. The rule is nil if the limit has no
// records.
func leaseCharge(key limit.Key, meter *policy.Meter, rule *record.Rule, cost limit.Amount) lease.Charge {
	params := &meter.Params
	if rule != nil {
		params = &rule.Params // the client may have its own quota
	}
	return lease.Charge{ID: exactCounterID(key, meter), Params: params, Rule: rule, OnUnreachable: onUnreachable(meter.OnUnreachable), Cost: cost}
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

func (exactBackend) add(s *scratch, i int) int32 {
	s.exact = append(s.exact, s.exactChargeOf(i))
	return int32(len(s.exact) - 1)
}

func (s *scratch) exactChargeOf(i int) exactCharge {
	m := &s.matched[i]
	x := exactCharge{Charge: leaseCharge(m.Key, &s.rules.Snapshot.Meters[m.Meter], s.results[i].rule, m.Cost), match: i, shadow: m.Quota.Shadow}
	x.Reserve = s.reservesFor(m)
	return x
}

func (b exactBackend) take(now limit.Instant, s *scratch, so standing, w lease.Waiter) outcome {
	admits := so.allowed
	waits := false
	lacksPayer := false // of a cost that counts even if the request is denied
	for i := range s.exact {
		x := &s.exact[i]
		m := &s.matched[x.match]
		r := &s.results[x.match]
		if r.fromQueue {
			r.hold = nil // the owner has recorded the tokens, so they cannot become a ticket of this node
			b.admitUncharged(now, x)
			continue
		}
		x.Hold = r.hold
		if x.incurred() {
			lacksPayer = b.choosePayer(now, s, x, w) || lacksPayer
			continue
		}
		// The owner of a default limit has rejected the request, so lease no tokens for it. The requests that were approved would
		// then lack those tokens.
		if s.rejected && !decidesAlone(m.Quota) {
			x.Cost = 0
			b.admitUncharged(now, x)
			continue
		}
		waiter := w
		x.exempt = !s.stands(m, admits)
		if x.exempt {
			waiter = nil
		}
		if m.Quota.Paused && x.Rule != nil && x.Rule.IsLong() || s.unawaited && x.Cost > 0 && !x.exempt {
			waiter = b.countWithoutOwner(now, x, waiter)
		}
		b.takeUnlessExempt(now, s, x, waiter)
		if s.rules.Credits {
			b.orCredits(now, s, x, func(credits *exactCharge) { b.takeUnlessExempt(now, s, credits, waiter) })
		}
		waits = waits || x.Outcome == lease.Pending
		if x.Outcome == lease.Denied {
			admits = admits && x.shadow
			s.noteDenial(m)
		}
	}
	if lacksPayer || waits && admits || !admits && so.allowed && b.doubtsDenial(now, s, w) {
		for i := range s.exact {
			b.refund(now, &s.exact[i])
			if x := &s.exact[i]; x.fits { // the next attempt charges it
				b.lease.Undo(now, &x.Charge)
			}
		}
		b.keepForRetry(now, s)
		return outcomePending
	}
	for i := range s.exact {
		x := &s.exact[i]
		if x.incurred() && !x.fits {
			b.lease.Take(now, &x.Charge, nil)
			if x.Outcome != lease.Admitted {
				admits = admits && x.shadow
				s.noteDenial(&s.matched[x.match])
			}
		}
		x.write(s)
	}
	if !admits {
		b.undo(now, s, false)
	}
	return outcomeOf(admits)
}

// takeUnlessExempt takes the tokens of a charge. An exempt one only asks whether a token is left.
func (b exactBackend) takeUnlessExempt(now limit.Instant, s *scratch, x *exactCharge, w lease.Waiter) {
	cost := x.Cost
	if x.exempt {
		x.Cost = 0
	}
	b.takeOrKeepDenial(now, s, x, w)
	x.Cost = cost
}

// admitUncharged only reads the counter of a charge, for the answer. Either the request is denied anyway, or it has got its
// tokens in the owner's queue. If another limit denies it then, leaving the queue returns the tokens.
func (b exactBackend) admitUncharged(now limit.Instant, x *exactCharge) {
	look := x.Charge
	look.Cost = 0
	b.lease.Look(now, &look)
	x.Outcome = lease.Admitted
	x.Reading = look.Reading
	x.exempt = true
}

// write copies the decision on an Exact charge, and its counter's reading, to s.results, from which the request's answer is
// built.
func (x *exactCharge) write(s *scratch) {
	r := &s.results[x.match]
	r.admits = x.Outcome == lease.Admitted
	r.incurred = x.incurred()
	r.forgiven = x.Forgiven
	r.reading = x.Reading
	deniedUnchecked := x.Unavailable && !r.admits
	answerNotAwaited := x.Outcome == lease.Pending // another limit has denied first
	r.unavailable = deniedUnchecked || answerNotAwaited
}

func (b exactBackend) undo(now limit.Instant, s *scratch, allowed bool) {
	for i := range s.exact {
		x := &s.exact[i]
		if s.stands(&s.matched[x.match], allowed) {
			continue
		}
		b.refund(now, x)
		if x.Outcome != lease.Denied && x.Cost > 0 && !x.incurred() {
			b.lease.Forgo(&x.Charge)
		}
	}
}

// refund undoes an admitted charge, unless its cost is already incurred.
func (b exactBackend) refund(now limit.Instant, x *exactCharge) {
	tookTokens := x.Outcome == lease.Admitted && !x.exempt
	if tookTokens && !x.incurred() {
		b.lease.Undo(now, &x.Charge)
	}
}

func (b exactBackend) peek(now limit.Instant, s *scratch, so standing) outcome {
	allowed := so.allowed
	for i := range s.exact {
		x := &s.exact[i]
		if !s.stands(&s.matched[x.match], allowed) && !x.incurred() { // take would exempt it too
			x.Cost = 0
		}
		b.lease.Look(now, &x.Charge)
		x.write(s)
		r := &s.results[x.match]
		r.admits = r.admits || b.creditsSeemToPay(now, s, x.match)
		if !r.admits {
			allowed = allowed && x.shadow
			s.noteDenial(&s.matched[x.match])
		}
	}
	return outcomeOf(allowed)
}

// seemsToDeny reports whether an enforced limit lacked the tokens for a request when this node last heard from its owner.
func (b exactBackend) seemsToDeny(now limit.Instant, s *scratch) bool {
	for _, x := range s.exact {
		b.lease.Look(now, &x.Charge)
		if x.Outcome == lease.Denied && !x.shadow && !b.creditsSeemToPay(now, s, x.match) {
			return true
		}
	}
	return false
}

// probe finds out whether the enforced Exact limits would admit a request, by taking the tokens and returning them at once.
// If an owner must answer first, it returns true, and w is woken later.
func (b exactBackend) probe(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	for _, x := range s.exact {
		if x.incurred() || x.Cost < 0 {
			x.Cost = 0
		}
		r := &s.results[x.match]
		r.admits = r.fromQueue
		if x.shadow || r.fromQueue {
			continue
		}
		b.lease.Take(now, &x.Charge, w)
		x.write(s)
		r.admits = r.admits || x.lacksRoom() && b.creditsSeemToPay(now, s, x.match)
		if x.Outcome == lease.Admitted {
			b.lease.Undo(now, &x.Charge)
		}
		waits = waits || x.Outcome == lease.Pending
	}
	if waits {
		b.keepForRetry(now, s)
	}
	return waits
}

// keepForRetry keeps the answers that a waiting request has got for a cost of 0, so that its next attempt need not ask again.
func (b exactBackend) keepForRetry(now limit.Instant, s *scratch) {
	for i := range s.exact {
		if x := &s.exact[i]; x.Cost == 0 {
			b.lease.KeepForRetry(now, x.ID.Key)
		}
	}
}

func (b exactBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why cause) {
	charge := leaseCharge(c.Key, c.meter, c.rule, tokens)
	charge.Done = true
	switch {
	case why == causeReset && c.meter.Fair != nil: // one client's reset gives nothing back to the capacity
		return
	case why == causeReset && c.rule != nil:
		b.records.Reset(now, c.Key, c.rule)
		b.lease.Refresh(c.Key)
	case why == causeReset:
		charge.Cost = -limit.MaxAmount // also repays an overdraft, and tokens that a lower limit has set aside
		b.lease.Take(now, &charge, nil)
	default:
		b.lease.Take(now, &charge, nil)
	}
	if why != causeRestored {
		b.keepOwn(charge.ID.Key, c.ref, c.rule, tokens, charge.Params.Burst()-charge.Reading.Remaining, why)
	}
}

func (b exactBackend) owner(rules *ruleset.Rules, m *match.Charge) limit.NodeID {
	return b.lease.Owner(exactCounterID(m.Key, &rules.Snapshot.Meters[m.Meter]).Key)
}
