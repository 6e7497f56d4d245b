package engine

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Attempt is what a request keeps between its attempts to get a decision. Each field may be nil.
type Attempt struct {
	// Turn lets the request wait in the queues of its limits. If you give it up before it is decided, call EndTurn.
	Turn *queueing.Turn

	// Questions lets the owners of default limits approve the request. Cancel them after the last attempt.
	Questions *approval.Request

	// Waiter is woken when the caller should try again. Without one, a request that another node must decide first is denied.
	Waiter lease.Waiter
}

// DecideAtOnce is the fast path of Decide, for a request that has no Attempt yet. It returns false and decides nothing if
// another node should approve the request first. Then use Decide.
func (e *Engine) DecideAtOnce(now limit.Instant, req *request.Request, ans *request.Answer) (decided bool) {
	ans.Reset(len(req.Descriptors))
	s, kept := ans.Work.(*scratch)
	if !kept {
		s, kept = e.scratchFor(ans)
	}
	s.questions = &s.localQuestions
	waits := e.match(now, req, ans, s) && e.decideMatches(now, s, ans, nil, nil)
	e.endAttempt(s, ans, waits)
	if !kept {
		e.scratches.Put(s)
	}
	return !waits
}

// Decide decides a request, charges its limits, and fills in ans. It returns true instead if the request waits for its turn or
// for another node. Then nothing is decided or charged: pass the same Attempt again when its Waiter is woken. With a nil Attempt,
// the request never waits.
//
// Decide does not allocate memory if ans was used before for as many limits and descriptors.
func (e *Engine) Decide(now limit.Instant, req *request.Request, ans *request.Answer, a *Attempt) (waits bool) {
	if a == nil {
		a = &Attempt{}
	}
	ans.Reset(len(req.Descriptors))
	s, kept := ans.Work.(*scratch)
	if !kept {
		s, kept = e.scratchFor(ans)
	}
	s.questions = a.Questions
	if e.match(now, req, ans, s) {
		if s.rules.Queues {
			s.turn = a.Turn
		}
		waits = e.decideMatches(now, s, ans, nil, a.Waiter)
		s.turn = nil
	}
	e.endAttempt(s, ans, waits)
	if !kept {
		e.scratches.Put(s)
	}
	return waits
}

// endAttempt cleans up after each attempt to decide a request. Only the last attempt saves the readable names of the clients,
// and counts the expressions that have failed.
func (e *core) endAttempt(s *scratch, ans *request.Answer, waits bool) {
	if s.names.Len() > 0 {
		e.keepNames(s, ans, waits)
	}
	if s.failed > 0 && !waits {
		e.failed.Add(uint64(s.failed))
	}
	s.failed = 0
	s.questions = nil
	s.waiting = nil
}

// match finds the limits that apply to a request, stores them in s.matched, and reports whether there are any. If the request
// has conflicting headers or a value that a limit cannot read, match writes a denial to ans and returns false.
func (e *core) match(now limit.Instant, req *request.Request, ans *request.Answer, s *scratch) bool {
	domain := s.domainOf(e.meters.rules(), req)
	if domain == nil {
		return false
	}
	ans.KnownDomain = true
	conflicts := conflictsOf(domain, req)
	if conflicts.exist() && refuseConflict(domain, conflicts, ans) {
		return false
	}
	s.callerTimeout = req.Patience
	s.unawaited = req.Unawaited
	s.names.Table = e.Names()
	s.matcher.Now = now
	s.matched, s.failed = s.matcher.Match(domain, s.rules.Seed, req, s.matched[:0])
	if s.matcher.WithoutTable > 0 {
		if s.isDryRun {
			e.decideWithoutTable(now, s, e.lease.HasShare)
		} else {
			e.withoutTable.Add(uint64(s.matcher.WithoutTable))
			e.decideWithoutTable(now, s, e.lease.TakeShare)
		}
		s.matcher.WithoutTable = 0
		// Do not wait for approvals, because a second attempt would charge this node's share (TakeShare) again.
		s.questions = nil
	}
	if conflicts.exist() || s.stage != nil {
		s.addShadowRefusals(conflicts)
	}
	if s.rules.Credits {
		e.prepareCredits(now, s)
	}
	if s.stage != nil || req.Usage != nil {
		s.refuseUnpriced(req)
	}
	if s.rules.Paused {
		s.pauseMatches()
	}
	if req.Counted != nil {
		s.matched = slices.DeleteFunc(s.matched, func(c match.Charge) bool { return req.Counted(c.Quota) })
	}
	if len(s.matched) > fewMatches && ans.Reserves {
		s.fitHolds()
	}
	if s.failed > 0 && s.refuseUnreadable(ans) {
		return false
	}
	if s.failed > 0 || conflicts.exist() || s.stage != nil {
		s.keepOnlyRefusals()
	}
	if req.UnknownCost {
		e.expect(s.rules, req, s.matched)
	}
	return len(s.matched) > 0
}

// decideMatches decides a request whose limits have been matched, and fills in ans. It returns true if the request must wait
// and try again. The planner is nil unless the request gets holds or slots.
//
// The two fast paths are for requests whose counters are all in the store, and need no approval. All other requests first
// wait their turn, if they have to, and then ask each backend.
func (e *core) decideMatches(now limit.Instant, s *scratch, ans *request.Answer, planner *holdPlanner, w lease.Waiter) (waits bool) {
	s.waiting = s.questions
	if !e.backends.needsApproval(now, s) {
		s.questions = nil
	}
	mayTakeFastPath := planner == nil && s.questions == nil
	if mayTakeFastPath && (e.backends.decideOne(now, s, ans) || e.backends.decideInStore(now, s, ans)) {
		if ans.Outcome != request.Denied {
			e.backends.countUses(now, s)
		}
		return false
	}
	allowed := e.gather(now, s)
	if allowed && s.questions != nil && e.backends.awaitReturn(now, s, w) {
		return true
	}
	if allowed && (s.rules.Queues || s.turn != nil) {
		allowed, waits = e.passQueues(now, s, w)
		if waits {
			return true
		}
	}
	if planner != nil {
		planner.plan(now, s)
	}
	return e.decide(now, s, allowed, ans, w)
}

// decide charges the gathered matches through their backends, updates queues, bans and statistics, and fills in ans. It returns
// true if the request must wait and try again. Pass allowed=false if the request is already denied, for example by a ban.
func (e *core) decide(now limit.Instant, s *scratch, allowed bool, ans *request.Answer, w lease.Waiter) (waits bool) {
	outcome := e.backends.takeAll(now, s, &e.queues, allowed, w)
	ans.WaitedForSlot = s.waitedForSlot
	if outcome == outcomePending {
		return true
	}
	allowed = outcome == outcomeAdmitted
	if s.rules.Queues || s.turn != nil {
		if !allowed && e.queues.waitsAgain(now, s, w) {
			return true
		}
		e.queues.end(now, s, allowed)
	}
	if s.rules.Paused {
		s.noteExcess()
	} else if s.rules.Bans != nil {
		applyBans(&s.decision)
		e.beginBans(now, &s.decision, allowed)
	}
	e.countUsage(now, s, allowed)
	if allowed {
		e.backends.cancelMissedSlots(now, s)
	}
	e.backends.reread(now, s, allowed)
	if s.questions != nil {
		e.backends.endQuestions(now, s, allowed)
		e.announceBans(now, &s.decision)
	} else if allowed {
		e.backends.countUses(now, s)
	}
	if !allowed {
		e.shortenRetries(now, s)
	}
	s.answer(now, allowed, ans)
	return false
}

// Try is a dry run: it fills in ans as Decide does, but charges and counts nothing. It returns an Insight for each of ans.Applied.
func (e Inspector) Try(now limit.Instant, req *request.Request, ans *request.Answer) (insights []request.Insight) {
	ans.Reset(len(req.Descriptors))
	s := newScratch()
	s.isDryRun = true
	if !e.match(now, req, ans, s) {
		return nil
	}
	allowed := e.peek(now, s)
	e.backends.reread(now, s, allowed)
	s.answer(now, allowed, ans)
	for i := range s.matched {
		insights = append(insights, e.insightOf(now, s, i, &ans.Applied[i]))
	}
	return insights
}

// peek reports whether a request would be admitted, and notes each limit's decision in s.results. It charges nothing.
func (e *core) peek(now limit.Instant, s *scratch) bool {
	allowed := e.backends.peekAll(now, s, e.gather(now, s))
	applyBans(&s.decision)
	return allowed
}

// gather prepares a decision: it resets s.results, and hands each match to the backend that will charge it. It returns false if
// an enforced limit denies the request regardless of any counter, for example because of a ban.
func (e *core) gather(now limit.Instant, s *scratch) (allowed bool) {
	s.reset()
	for i := range s.matched {
		m := &s.matched[i]
		r := matchResult{first: int32(i)}
		if m.Descriptor > 0 {
			r.first = int32(s.firstOf(i))
		}
		if int(r.first) < i {
			s.join(int(r.first), m)
		} else {
			r.ref, r.kind, r.rule = e.meter(now, s.rules, m)
			r.bill = s.rules.BillRule(m)
		}
		s.results = append(s.results, r)
	}
	allowed = true
	deny := func(m *match.Charge) {
		allowed = allowed && m.Quota.Shadow
		s.noteDenial(m)
	}
	for i, r := range s.counters {
		m := &s.matched[i]
		r.tokens = m.Cost
		if m.Cost < 0 {
			s.checkRefund(m, r)
		}
		if s.rules.Bans != nil && !s.rules.Paused && e.checkBan(now, &s.decision, m, r) {
			deny(m)
		}
		if len(s.refusals) > 0 {
			s.applyRefusal(i)
		}
		switch r.kind {
		case ruleset.Banned, ruleset.RefusedRefund:
			r.reading.RetryAfter = cmp.Or(max(r.banLeft, r.reading.RetryAfter), limit.Forever)
			deny(m)
			if m.Unavailable {
				r.unavailable = true
				r.reading.RetryAfter = retryWithoutTable
			}
		case ruleset.MissedTurn:
			deny(m)
		case ruleset.Unlimited:
			if !m.Deny {
				r.reading.Remaining = limit.MaxAmount
			}
			r.admits = true
			if m.Awaited {
				r.tokens = 0 // the estimate is only for the bill
			}
		default:
			e.backends.assign(s, i)
		}
	}
	return allowed
}

// meter looks up the meter of a match, its kind (which selects the backend), and its record rule, which is nil without
// records.
func (e *core) meter(now limit.Instant, rules *ruleset.Rules, m *match.Charge) (account.Ref, ruleset.Kind, *record.Rule) {
	switch {
	case m.Deny:
		return e.limitRef(m), ruleset.Banned, nil
	case m.Unlimited:
		return e.limitRef(m), ruleset.Unlimited, nil
	case m.Meter != match.OwnMeter:
		return rules.Refs[m.Meter], rules.Kinds[m.Meter], rules.RuleFor(m)
	}
	if ref, ok := e.meters.callerMeter(now, &m.Own.Quota); ok {
		if rule := e.meters.callerRule(rules, &m.Own.Quota); rule != nil {
			return ref, ruleset.Recorded, rule
		}
		return ref, ruleset.InStore, nil
	}
	return noRef, ruleset.Banned, nil
}

// limitRef returns the meter whose statistics count a match that is always denied or unlimited. Such an override has no
// meter, so it uses that of the limit's own rate. The result is noRef if there is none.
func (e *core) limitRef(m *match.Charge) account.Ref {
	if ref, ok := e.store.Ref(m.Limit, 0); ok && m.Own == nil {
		return ref
	}
	return noRef
}

// passQueues lets a request wait in the queues of its limits. It returns waits=true if the request cannot be decided yet.
// Otherwise allowed is false if a queue has refused the request.
func (e *core) passQueues(now limit.Instant, s *scratch, w lease.Waiter) (allowed, waits bool) {
	defer func() { s.refusals = s.refusals[:0] }()
	if e.queues.judgeShadows(now, s) {
		e.gather(now, s)
	}
	if s.turn == nil {
		return true, false
	}
	switch e.queues.awaitTurn(now, s, w) {
	case outcomePending:
		return false, true
	case outcomeDenied:
		return e.gather(now, s), false
	}
	return true, false
}

// applyRefusal makes match i deny, whatever its counter has left, if the limit's queue has turned the request away.
func (s *scratch) applyRefusal(i int) {
	at := slices.IndexFunc(s.refusals, func(r refusal) bool { return r.match == i })
	if at < 0 {
		return
	}
	r := &s.results[i]
	if r.kind == ruleset.InFlight {
		r.tokens = 1
	}
	r.kind = ruleset.MissedTurn
	r.rule = nil
	r.reading.RetryAfter = s.refusals[at].retryAfter
}

// EndTurn takes a request out of all queues when its caller gives up on it before a decision. end says why the wait ended.
func (e *Engine) EndTurn(now limit.Instant, t *queueing.Turn, end queueing.End) {
	e.queues.leave(now, t, end)
}
