package engine

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ban"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Decide decides a request, charges its limits, and fills in ans. It does not allocate memory if
// ans was used before for as many limits and descriptors. If another node must decide first, Decide
// sends it a question, and denies the request.
func (e *Engine) Decide(now limit.Instant, req *request.Request, ans *request.Answer) {
	e.DecideOrWait(now, req, ans, nil)
}

// DecideOrWait is like Decide, but returns true if another node must decide first. Then nothing
// is decided or charged. The engine wakes w when the caller should try again.
func (e *Engine) DecideOrWait(now limit.Instant, req *request.Request, ans *request.Answer, w lease.Waiter) (waits bool) {
	return e.DecideInTurn(now, req, ans, nil, w)
}

// DecideInTurn is DecideOrWait for a request that may also wait its turn. Pass the same Turn in each attempt, or nil if the
// request must not wait. If you give it up before it is decided, call EndTurn.
func (e *Engine) DecideInTurn(now limit.Instant, req *request.Request, ans *request.Answer, turn *waiting.Turn, w lease.Waiter) (waits bool) {
	ans.Reset(len(req.Descriptors))
	s, kept := ans.Work.(*scratch)
	if !kept {
		s, kept = e.scratchFor(ans)
	}
	if e.match(now, req, ans, s) && !e.backends.DecideOne(now, &s.Scratch, ans) && !e.backends.DecideInStore(now, &s.Scratch, ans) {
		if s.Rules.Queues {
			s.Turn = turn
			waits = e.decideAll(now, s, ans, w)
			s.Turn = nil
		} else { // saves two calls
			waits = e.decide(now, s, e.gather(now, s), ans, w)
		}
	}
	if !kept {
		e.scratches.Put(s)
	}
	return waits
}

// match finds the limits of a request, and reports whether there are any.
func (e *Engine) match(now limit.Instant, req *request.Request, ans *request.Answer, s *scratch) bool {
	domain := s.DomainOf(e.meters.Rules(), req)
	if domain == nil {
		return false
	}
	ans.KnownDomain = true
	if domain.EnforcesHeaders() && refuseConflict(domain, req, ans) {
		return false
	}
	failed := 0
	s.matcher.NoteName, s.matcher.Now = e.noteName, now
	s.Matched, failed = s.matcher.Match(domain, s.Rules.Seed, req, s.Matched[:0])
	if failed > 0 {
		e.failed.Add(uint64(failed))
		if s.matcher.WithoutTable > 0 {
			e.withoutTable.Add(uint64(s.matcher.WithoutTable))
			s.matcher.WithoutTable = 0
			e.decideWithoutTable(now, s, e.lease.TakeShare)
		}
		if refuseUnreadable(s.matcher.Unreadable(), ans) {
			return false
		}
	}
	if req.Counted != nil {
		s.Matched = slices.DeleteFunc(s.Matched, func(c match.Charge) bool { return req.Counted(c.Quota) })
	}
	if req.UnknownCost {
		e.expect(s.Rules, req, s.Matched)
	}
	return len(s.Matched) > 0
}

// decideAll decides a request that keeps nothing, and to which any limits may apply.
func (e *Engine) decideAll(now limit.Instant, s *scratch, ans *request.Answer, w lease.Waiter) (waits bool) {
	allowed, waits := e.gatherInTurn(now, s, w)
	return waits || e.decide(now, s, allowed, ans, w)
}

// decide asks the backends, and fills in ans. If another node must decide first, it returns waits.
// Allowed is the result of gather.
func (e *Engine) decide(now limit.Instant, s *scratch, allowed bool, ans *request.Answer, w lease.Waiter) (waits bool) {
	outcome := e.backends.Take(now, &s.Scratch, allowed, w)
	if outcome == backend.Pending {
		return true
	}
	allowed = outcome == backend.Admitted
	if s.Rules.Queues || s.Turn != nil {
		if !allowed && e.queues.WaitsAgain(now, &s.Scratch, w) {
			return true
		}
		e.queues.End(now, &s.Scratch, allowed)
	}
	if s.Rules.Bans != nil {
		ban.Apply(&s.State)
		e.bans.Begin(now, &s.State, allowed)
	}
	e.countUsage(now, s, allowed)
	if !allowed {
		e.backends.Reread(now, &s.Scratch)
		e.shortenRetries(now, s)
	}
	s.Answer(allowed, ans)
	return false
}

// Try fills in ans as Decide does, but charges and counts nothing. For each of ans.Applied, it
// returns the owner of the counter as in Keeping.By.
func (e *Engine) Try(now limit.Instant, req *request.Request, ans *request.Answer) (owners []limit.NodeID) {
	ans.Reset(len(req.Descriptors))
	s := newScratch()
	domain := s.DomainOf(e.meters.Rules(), req)
	if domain == nil {
		return nil
	}
	ans.KnownDomain = true
	if refuseConflict(domain, req, ans) {
		return nil
	}
	s.matcher.Now = now
	s.Matched, _ = s.matcher.Match(domain, s.Rules.Seed, req, s.Matched)
	if refuseUnreadable(s.matcher.Unreadable(), ans) {
		return nil
	}
	e.decideWithoutTable(now, s, e.lease.HasShare)
	if len(s.Matched) > 0 {
		allowed := e.peek(now, s)
		if !allowed {
			e.backends.Reread(now, &s.Scratch)
		}
		s.Answer(allowed, ans)
	}
	for i := range s.Matched {
		owners = append(owners, e.backends.Owner(s.Rules, &s.Matched[i]))
	}
	return owners
}

// peek writes the results of the matches without charging, and reports whether the request would be admitted.
func (e *Engine) peek(now limit.Instant, s *scratch) bool {
	allowed := e.backends.Peek(now, &s.Scratch, e.gather(now, s))
	ban.Apply(&s.State)
	return allowed
}

// gather gives each match to its backend. It returns false if an enforced limit denies the client without
// a counter.
func (e *Engine) gather(now limit.Instant, s *scratch) (allowed bool) {
	s.Reset()
	for i := range s.Matched {
		m, r := &s.Matched[i], decision.Result{First: int32(i)}
		if m.Descriptor > 0 {
			r.First = int32(s.FirstOf(i))
		}
		if int(r.First) < i {
			s.Join(int(r.First), m)
		} else {
			r.Ref, r.Kind, r.Rule = e.meter(now, s.Rules, m)
			r.Bill = s.Rules.BillRule(m)
		}
		s.Results = append(s.Results, r)
	}
	allowed = true
	for i, r := range s.Counters {
		m := &s.Matched[i]
		r.Tokens = m.Cost
		if m.Cost < 0 && r.Kind.CountsTokens() && s.RefusesRefunds(m) {
			r.Kind, r.Ref, r.Tokens, m.Group = ruleset.RefusedRefund, decision.NoRef, 0, 0
		}
		if s.Rules.Bans != nil && e.bans.Check(now, &s.State, m, r) {
			allowed = allowed && m.Quota.Shadow
		}
		if len(s.Refusals) > 0 {
			s.applyRefusal(i)
		}
		switch r.Kind {
		case ruleset.Banned, ruleset.RefusedRefund:
			r.Reading.RetryAfter, allowed = cmp.Or(r.BanLeft, limit.Forever), allowed && m.Quota.Shadow
			if m.Unavailable {
				r.Unavailable, r.Reading.RetryAfter = true, retryWithoutTable
			}
		case ruleset.Unlimited:
			if r.Reading.Remaining, r.Admits = limit.MaxAmount, true; m.Awaited {
				r.Tokens = 0 // the estimate is only for the bill
			}
		default:
			e.backends.Add(&s.Scratch, i)
		}
	}
	return allowed
}

// meter returns how a match is decided, the meter that counts its usage, and the rule for its record.
func (e *Engine) meter(now limit.Instant, rules *ruleset.Rules, m *match.Charge) (account.Ref, ruleset.Kind, *record.Rule) {
	switch {
	case m.Deny:
		return e.limitRef(m), ruleset.Banned, nil
	case m.Unlimited:
		return e.limitRef(m), ruleset.Unlimited, nil
	case m.Meter != match.OwnMeter:
		return rules.Refs[m.Meter], rules.Kinds[m.Meter], rules.RuleFor(m)
	}
	if ref, ok := e.meters.CallerMeter(now, &m.Own.Quota); ok {
		if rule := e.meters.CallerRule(rules, &m.Own.Quota); rule != nil {
			return ref, ruleset.Recorded, rule
		}
		return ref, ruleset.InStore, nil
	}
	return decision.NoRef, ruleset.Banned, nil
}

// limitRef returns the meter of the limit to which an override without a rate belongs.
func (e *Engine) limitRef(m *match.Charge) account.Ref {
	if ref, ok := e.store.Ref(m.Limit, 0); ok && m.Own == nil {
		return ref
	}
	return decision.NoRef
}

// gatherInTurn is gather for a request that may have to wait. If waits is true, it cannot be decided yet.
func (e *Engine) gatherInTurn(now limit.Instant, s *scratch, w lease.Waiter) (allowed, waits bool) {
	allowed = e.gather(now, s)
	if !allowed || !s.Rules.Queues && s.Turn == nil {
		return allowed, false
	}
	defer func() { s.Refusals = s.Refusals[:0] }()
	if e.queues.JudgeShadows(now, &s.Scratch) {
		e.gather(now, s)
	}
	if s.Turn == nil {
		return true, false
	}
	switch e.queues.Await(now, &s.Scratch, w) {
	case backend.Pending:
		return false, true
	case backend.Denied:
		return e.gather(now, s), false
	}
	return true, false
}

// applyRefusal makes a match deny without its counter, if it is among the refusals.
func (s *scratch) applyRefusal(i int) {
	at := slices.IndexFunc(s.Refusals, func(r decision.Refusal) bool { return r.Match == i })
	if at < 0 {
		return
	}
	r := &s.Results[i]
	if r.Kind == ruleset.InFlight {
		r.Tokens = 1
	}
	r.Kind, r.Rule, r.BanLeft = ruleset.Banned, nil, s.Refusals[at].RetryAfter
}

// EndTurn ends the wait of a request that will not be decided again.
func (e *Engine) EndTurn(now limit.Instant, t *waiting.Turn, end waiting.End) {
	e.queues.Leave(now, t, end)
}

// refuseConflict denies a request with different values for a header that an enforced limit of its domain reads.
// It reports whether it did. Conditions are ignored, because they may depend on that header.
func refuseConflict(domain *policy.Domain, req *request.Request, ans *request.Answer) bool {
	if req.HTTP == nil {
		return false
	}
	headers, ok := req.HTTP.Headers.(request.Repeater)
	if !ok {
		return false
	}
	for _, name := range headers.Conflicts() {
		if l := domain.HeaderReader(name); l != nil && name != "" {
			ans.Outcome, ans.Conflict = request.Denied, name
			ans.Verdict = request.Verdict{Quota: l.Quota, Denied: true, RetryAfter: limit.Forever}
			return true
		}
	}
	return false
}

// refuseUnreadable denies a request with a value that a limit cannot read. It reports whether it did.
func refuseUnreadable(u match.Unreadable, ans *request.Answer) bool {
	if u.Quota == nil {
		return false
	}
	const badRequest = 400
	problem := " has a value that the cost does not allow. Send a number as a plain integer, such as 50."
	if u.Repeated {
		problem = " has several values, or a stray percent sign or semicolon. Send it once, and encode it."
	}
	ans.Outcome, ans.Refusal = request.Denied, &request.Refusal{Status: badRequest, Detail: u.Value.Variable() + problem, OfValue: true}
	ans.Verdict = request.Verdict{Quota: u.Quota, Denied: true, RetryAfter: limit.Forever}
	return true
}
