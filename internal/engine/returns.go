package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// This file lets a request at a default or an Exact limit wait for tokens that a settlement or a refund has just returned at another node.
// Package approval bounds those waits, see its doubt.go.

// returnsTokens reports whether the client of a match may have returned tokens that are worth a wait. Refunds of single tokens are
// not, except with a ban: a client can lose only its last request by them.
func (s *decision) returnsTokens(m *match.Charge) bool {
	return s.reservesFor(m) || !s.refusesRefunds(m) && (m.Cost > 1 || s.rules.Bans[m.Limit] != nil)
}

// mayGetTokensBack is returnsTokens for a default limit, and false for all others.
func (s *decision) mayGetTokensBack(m *match.Charge) bool {
	return s.mayAskOwner(m) && s.returnsTokens(m)
}

// needsReturnedTokens reports whether returned tokens matter for a match even outside of a sudden burst. A reservation may need all
// that its client has left, and a ban would outlast the mistake. Other calm clients can lose only their last few requests.
func (s *decision) needsReturnedTokens(m *match.Charge) bool {
	return (s.reservesFor(m) || s.rules.Bans[m.Limit] != nil) && s.mayGetTokensBack(m)
}

// awaitReturn reports whether a gathered request has to wait for returned tokens. That usually happens before it takes a slot.
func (b *backendSet) awaitReturn(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	client, isInDoubt := b.counterInDoubt(now, s)
	return isInDoubt && b.doubt(now, s, client, w)
}

// doubtsRejection reports whether a request has to ask an owner again. The owner of a large limit judges by the copies of
// the asking nodes, which may have lacked returned tokens too. And any owner may count requests that an Exact limit is about to deny.
func (b *backendSet) doubtsRejection(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	for i := range s.counters {
		m := &s.matched[i]
		if verdict, _ := s.questions.About(m.Key); verdict == approval.Rejected {
			mayReturn := s.approvalRule(m).IsLarge() && s.mayGetTokensBack(m) || s.approvalsMayReturn(m)
			return mayReturn && b.doubt(now, s, m.Key, w)
		}
	}
	return false
}

// doubtsDenial reports whether a request has to ask the owner of an Exact limit again, because returned tokens may not have reached
// that owner yet. It also waits for the record, so that a client whose quota is only held is not told to wait for the next period.
func (b *backendSet) doubtsDenial(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	at := slices.IndexFunc(s.exact, func(x exactCharge) bool { return x.Outcome == lease.Denied && !x.shadow })
	x := &s.exact[at]
	m := &s.matched[x.match]
	meter := s.meterOf(m)
	r := &s.results[x.match]
	refillsMeanwhile := x.Reading.RetryAfter <= approval.MaxDoubt // the wait would pace a greedy client, and put off its ban
	if x.Unavailable || m.Cost > m.Quota.Burst || refillsMeanwhile || meter.HasQueue() || meter.Fair != nil || !b.lease.HasPeers() {
		return false
	}
	mayReturn := m.Cost > 0 && s.returnsTokens(m) && !b.isUsedUpForGood(now, s, m, r)
	isUnexplained := x.Reading.RetryAfter > mayReturnWithin && b.lacksReason(now, m, r)
	waits = (mayReturn || isUnexplained) && b.doubt(now, s, m.Key, w)
	if waits && s.waiting.Doubted == nil && r.rule != nil && (s.reservesFor(m) || isUnexplained) {
		b.records.Fetch(now, m.Key, nil) // it shows whether usage or open holds fill the limit
	}
	if waits {
		s.waiting.Doubted = &approval.Denial{Client: m.Key, At: now, Reading: x.Reading}
	}
	return waits
}

// lacksReason reports whether this node's copy of a record shows neither the usage nor the holds for which its owner denies a match.
func (b *backendSet) lacksReason(now limit.Instant, m *match.Charge, r *matchResult) bool {
	if r.rule == nil {
		return false
	}
	known := b.records.Balance(now, m.Key, r.rule)
	return known.Held == 0 && !deniesWithoutHolds(m, known)
}

// takeOrKeepDenial takes the tokens of an Exact charge. If the request has doubted a denial, and the owner does not answer again,
// that denial stands. Otherwise a doubt would let onUnreachable admit a client that is known to be over its limit.
func (b *backendSet) takeOrKeepDenial(now limit.Instant, s *scratch, x *exactCharge, w lease.Waiter) {
	isDoubted := s.waiting != nil && s.waiting.Doubted != nil && s.waiting.Doubted.Client == s.matched[x.match].Key
	if isDoubted {
		x.DeniedAt = s.waiting.Doubted.At
		x.OnUnreachable = lease.Deny
	}
	b.lease.Take(now, &x.Charge, w)
	if isDoubted && x.Outcome == lease.Denied && x.Unavailable {
		x.Unavailable = false
		x.Reading = s.waiting.Doubted.Reading
	}
}

// doubt reports whether a request waits for the returned tokens of a client. Its next attempt then begins without questions.
func (b *backendSet) doubt(now limit.Instant, s *scratch, client limit.Key, w lease.Waiter) (waits bool) {
	if s.waiting != &s.localQuestions {
		return s.waiting != nil && holdWaiter(w) != nil && s.waiting.AwaitReturn(now, b.approvals, client)
	}
	waits = b.approvals.MayDoubt(now, client)
	if waits {
		s.waiting.Cancel(now)
	}
	return waits
}

// counterInDoubt returns a counter whose copy would deny or ban a request, although tokens may be on their way back to it. It returns
// false without such a counter, or if another limit denies the request anyway.
func (b *backendSet) counterInDoubt(now limit.Instant, s *scratch) (client limit.Key, isInDoubt bool) {
	mayReturn := false
	for i := range s.matched {
		mayReturn = mayReturn || s.mayGetTokensBack(&s.matched[i])
	}
	if !mayReturn {
		return client, false
	}
	s.setVerdicts(ifApproved)
	peekWith(now, s, b.all[ruleset.Recorded:])
	s.setVerdicts(s.questions.About)
	for i, r := range s.counters {
		m := &s.matched[i]
		if r.kind != ruleset.Recorded && r.kind != ruleset.InStore || m.Quota.Shadow {
			continue
		}
		takesLastToken := r.reading.Remaining == 0 && !s.reservesFor(m)
		switch {
		case r.admits && (!takesLastToken || s.rules.Bans[m.Limit] == nil):
		case s.mayGetTokensBack(m) && m.Cost <= m.Quota.Burst && !b.isUsedUpForGood(now, s, m, r):
			client = m.Key
			isInDoubt = true
		case !r.admits:
			return client, false
		}
	}
	return client, isInDoubt
}

// isUsedUpForGood reports whether the record of a match shows that no settlement or refund can make room for it.
func (b *backendSet) isUsedUpForGood(now limit.Instant, s *scratch, m *match.Charge, r *matchResult) bool {
	return r.rule != nil && s.refusesRefunds(m) && deniesWithoutHolds(m, b.records.Balance(now, m.Key, r.rule))
}
