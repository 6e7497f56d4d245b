package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file asks the owners of default limits before a request is admitted: for each request of a small limit, and during a sudden
// burst at a large one. See package approval.

// approvalRule returns the rule of a match whose limit may ask its owner, or nil.
func (s *decision) approvalRule(m *match.Charge) *approval.Rule {
	if s.rules.Approvals == nil || !usesPolicyMeter(m) {
		return nil
	}
	return s.rules.Approvals[m.Meter]
}

// mayAskOwner reports whether an owner can reject a match. It cannot if the cost is already incurred, because that counts anyway.
func (s *decision) mayAskOwner(m *match.Charge) bool {
	if m.Cost <= 0 || s.approvalRule(m) == nil {
		return false
	}
	return s.reservesFor(m) || !s.meterOf(m).Params.ChargesAlways()
}

// asksOwner reports whether a match needs an approval now.
func (b *backendSet) asksOwner(now limit.Instant, s *scratch, m *match.Charge) bool {
	rule := s.approvalRule(m)
	isCalm := rule.IsLarge() && !b.approvals.IsSudden(now, rule, useOf(m)) // most requests end here
	return !isCalm && s.mayAskOwner(m)
}

func useOf(m *match.Charge) approval.Use {
	return approval.Use{Key: m.Key, Tokens: m.Cost, Burst: m.Quota.Burst}
}

// needsApproval reports whether a request has to ask an owner, has begun to, or may wait for returned tokens.
func (b *backendSet) needsApproval(now limit.Instant, s *scratch) bool {
	if s.rules.Approvals == nil || s.questions == nil || !b.approvals.HasPeers() {
		return false
	}
	for i := range s.matched {
		if m := &s.matched[i]; b.asksOwner(now, s, m) || s.needsReturnedTokens(m) {
			return true
		}
	}
	return s.questions.HasBegun()
}

// countUses notes how fast the clients of a request use their large limits. Call it once, if this node's copies admit the request.
func (b *backendSet) countUses(now limit.Instant, s *scratch) {
	if s.rules.Approvals == nil || !b.approvals.HasPeers() {
		return
	}
	for i := range s.matched {
		if m := &s.matched[i]; s.approvalRule(m).IsLarge() && s.mayAskOwner(m) {
			b.approvals.CountUse(now, s.approvalRule(m), useOf(m))
		}
	}
}

// awaitApproval asks the owners of a request's limits, and passes their verdicts to the backends. It returns true while an
// answer is missing; w is then woken later.
func (b *backendSet) awaitApproval(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	isNew := !s.questions.HasBegun()
	if isNew && b.planQuestions(now, s, w) {
		return true
	}
	if s.questions == &s.localQuestions && s.questions.NeedsPeer() {
		s.questions.Cancel(now)
		return true
	}
	if isNew && s.questions.HasBegun() { // parallel requests must see it while it waits
		b.countUses(now, s)
	}
	if s.questions.Ask(now, holdWaiter(w)) {
		return true
	}
	s.setVerdicts(s.questions.About)
	return s.rejected && b.doubtsRejection(now, s, w)
}

// setVerdicts tells the backends what the owner of each limit says. For a large limit, only a rejection matters.
func (s *scratch) setVerdicts(about func(limit.Key) (approval.Verdict, decide.Reading)) {
	for i, r := range s.counters {
		m := &s.matched[i]
		rule := s.approvalRule(m)
		verdict, owned := about(m.Key)
		if rule == nil || rule.IsLarge() && verdict != approval.Rejected {
			continue
		}
		s.rejected = s.rejected || verdict == approval.Rejected
		switch r.kind {
		case ruleset.InStore:
			s.charges[r.index].SetVerdict(verdict, owned.Remaining)
		case ruleset.Recorded:
			c := &s.recorded[r.index]
			c.rejected = verdict == approval.Rejected
			c.Early = 0
			if verdict == approval.Approved {
				c.Early = approval.Lag(&c.Rule.Params)
			}
		}
	}
}

func ifApproved(limit.Key) (approval.Verdict, decide.Reading) {
	return approval.Approved, decide.Reading{}
}

// planQuestions lists the approvals that a request must ask for. It lists none if some limit denies the request anyway.
// Otherwise a client that is over one limit would tie up tokens of a second limit, which other clients could have used. It
// returns true if the owner of an Exact counter must answer first.
func (b *backendSet) planQuestions(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	s.setVerdicts(ifApproved)
	if !peekWith(now, s, b.all[ruleset.Recorded:]) {
		return false
	}
	probes := holdWaiter(w) != nil && (exactBackend{b}).seemsToDeny(now, s)
	if probes && (exactBackend{b}).probe(now, s, w) {
		return true
	}
	s.questions.Begin(now, b.approvals)
	for i := range s.exact {
		if x := &s.exact[i]; probes && !x.shadow && !s.results[x.match].admits {
			return false
		}
	}
	for i, r := range s.counters {
		m := &s.matched[i]
		if !b.asksOwner(now, s, m) {
			continue
		}
		rule := s.approvalRule(m)
		known := approval.Copy{Left: r.reading.Remaining + m.Cost, Expected: m.Quota.Burst, NextAfter: r.reading.RetryAfter}
		switch {
		case r.kind == ruleset.InStore:
			known.Expected = s.charges[r.index].Expected(now)
		case r.kind == ruleset.Recorded && rule.IsLarge():
			p := &r.rule.Params
			known.Expected = p.Describe(b.records.Look(now, m.Key, r.rule), now.Add(approval.Horizon(p))).Remaining
		}
		s.questions.Add(now, rule, useOf(m), known)
	}
	return false
}

// endQuestions corrects the readings of a decided request by those of the owners, and withdraws what it has not used.
func (b *backendSet) endQuestions(now limit.Instant, s *scratch, admitted bool) {
	for i, r := range s.counters {
		m := &s.matched[i]
		switch verdict, owned := s.questions.About(m.Key); {
		case s.approvalRule(m) == nil:
		case verdict == approval.Rejected:
			r.admits = false
			r.reading = owned
			if s.approvalRule(m).IsLarge() {
				r.reading = b.rejectedReading(now, s, i, owned.Remaining)
			}
			r.rejected = !s.approvalsMayReturn(m)
			if !r.rejected {
				r.reading.RetryAfter = min(r.reading.RetryAfter, retryWhileHeld)
			}
			showBan(r)
		case s.approvalRule(m).IsLarge(): // its owner knows only a part of the usage
		case verdict == approval.Approved && admitted:
			r.reading = betterReading(r.reading, owned, &s.meterOf(m).Params)
			s.questions.Lower(now, m.Key, m.Cost)
		case verdict == approval.Approved:
			r.reading.Remaining = min(r.reading.Remaining, owned.Remaining+m.Cost)
		}
	}
	s.questions.End(now, admitted)
}

// approvalsMayReturn reports whether the tokens that the owner lacks for a match may be back in a moment. An Exact limit decides
// after the owners, so it can deny the requests that they have approved. A large limit also expects that of other kinds of
// request. A small one does not, because its usual rejection is final, and its Retry-After must then be that of a single limiter.
func (s *scratch) approvalsMayReturn(m *match.Charge) bool {
	if !s.approvalRule(m).IsLarge() {
		return slices.ContainsFunc(s.exact, func(x exactCharge) bool { return !x.shadow })
	}
	return slices.ContainsFunc(s.domain.Limits, func(l *policy.CompiledLimit) bool {
		return s.rules.Kinds[l.Meter] == ruleset.Exact && !l.Quota.Shadow
	})
}

// rejectedReading returns the reading of match i, whose owner has rejected a burst and has some tokens left. Only this node's
// copy knows when the earlier tokens return, and the period of the client.
func (b *backendSet) rejectedReading(now limit.Instant, s *scratch, i int, left limit.Amount) decide.Reading {
	m := &s.matched[i]
	r := &s.results[i]
	p := s.rules.ParamsFor(m)
	var state decide.State
	switch r.kind {
	case ruleset.InStore:
		state = s.charges[r.index].State()
	case ruleset.Recorded:
		state = b.records.Look(now, m.Key, r.rule)
	}
	state = p.Debit(state, now, max(0, p.Describe(state, now).Remaining-left))
	reading := p.Describe(state, now)
	reading.RetryAfter = max(1, p.RetryAfter(state, now, m.Cost))
	return reading
}

// betterReading chooses between this node's reading of a counter and the owner's. It prefers the owner's, because this node's
// copy is only an estimate. But the owner has not counted the requests that it did not approve, for example those from before a
// rollout. So the local reading wins if it is stricter by more than the estimate can be off.
func betterReading(local, owned decide.Reading, p *decide.Params) decide.Reading {
	const errorPart = 8 // late reports can make an estimate too low by this part of the burst
	if local.RetryAfter > owned.RetryAfter+approval.Lag(p) || local.Remaining < owned.Remaining-p.Burst()/errorPart {
		return local
	}
	return owned
}

// refundApproved tells the owner of a counter that tokens no longer count, if its limit asks for approval. Recorded has the rate of
// the client, and is nil without a record.
func (b *backendSet) refundApproved(now limit.Instant, id estimate.ID, tokens limit.Amount, recorded *record.Rule) {
	rule := b.meters.rules().ApprovalOf(id.Limit, id.Variant)
	if rule == nil {
		return
	}
	use := approval.Use{Key: id.Key, Tokens: tokens, Burst: rule.Burst()}
	if recorded != nil {
		use.Burst = recorded.Params.Burst()
	}
	b.approvals.Refund(now, rule, use)
}
