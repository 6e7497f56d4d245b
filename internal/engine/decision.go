package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file has the state of one request while it is decided: its matches, and the result of each. It builds the
// answer from them.

// decision is one request while it is decided. Its slices begin in buffers, so that two callers do not write to the same cache
// line. Call init before its first use, and do not copy it.
type decision struct {
	// The policies of the request, and its domain. The next request probably has the same ones.
	rules  *ruleset.Rules
	domain *policy.Domain

	matched []match.Charge
	results []matchResult // one for each of matched

	// work is account.Reserved if the request reserves tokens.
	work account.Work

	callerTimeout limit.Span // see request.Request.Patience
	unawaited     bool       // see request.Request.Unawaited

	firsts firsts
	groups []int32 // those that the request matched, see numberOf

	deniedTrials []trialDenial

	buffers struct {
		_       [64]byte
		matched [typicalLimits]match.Charge
		groups  [typicalLimits]int32
		results [typicalLimits]matchResult
		_       [64]byte
	}

	// The terms for the slots of a reservation. The hold is zero for other requests.
	hold        hold.ID
	slotTimeout limit.Span // 0: that of each limit
	maxDuration limit.Span // of the request; limit.Forever if unknown
	waited      bool       // an earlier attempt was pending

	// See wait.go.
	turn          *queueing.Turn // nil unless the request may wait
	stopPlan      []int          // the matches for which it queues at an owner, in that order
	slotsReturned bool           // so the next attempt needs other IDs for them
	refusals      []refusal
}

// refusal marks a match whose queue did not give the request its turn. The limit then denies the request, no matter how much its
// counter has left.
type refusal struct {
	match      int
	retryAfter limit.Span
}

// refuse notes that the queue of match i has turned the request away, so that this limit denies it when the request is
// decided.
func (s *decision) refuse(i int, retryAfter limit.Span) {
	s.refusals = append(s.refusals, refusal{i, retryAfter})
}

// typicalLimits is the number of limits for which a decision does not allocate memory.
const typicalLimits = 8

// matchResult is the decision on one match. Answers, holds and the usage read it.
type matchResult struct {
	kind  ruleset.Kind
	index int32        // in the list of its backend
	first int32        // the first match with the same counter; only its result has the fields below
	ref   account.Ref  // meter that counts its usage
	rule  *record.Rule // nil without a record
	bill  *record.Rule // for billed usage that the counter does not keep; nil if there is none

	// hold is nil unless the charge is to become a ticket. The backend fills it in.
	hold *record.Hold

	fromQueue   bool // the owner's queue charges the tokens, see wait.go
	billsHold   bool // the amount on the bill is an estimate, which a settlement replaces
	excess      bool // see noteExcess
	admits      bool // the limit has room for the request
	unavailable bool // it does not admit, because it could not be checked
	rejected    bool // it does not admit, because the owner knows more usage than this node, and that usage will stay
	forgiven    bool // see lease.Charge.Forgiven
	incurred    bool // the cost counts even if the request is denied
	tokens      limit.Amount
	reading     decide.Reading
	banLeft     limit.Span // how much longer the client is banned

	onlyHeld bool // see request.Verdict

	// See credits.go.
	needsCredits bool           // a look at the quota has found no room
	ofQuota      decide.Reading // of the quota that has denied, if the credits are the payer
	quota        record.Payer   // the same quota
}

// isCharged reports whether the limit of match m keeps its charge. admitted is the outcome of the whole request. A denial
// undoes all charges, except for incurred costs and those of paused limits.
func (s *decision) isCharged(m *match.Charge, r *matchResult, admitted bool) bool {
	return r.incurred || r.admits && s.stands(m, admitted)
}

// tracksTokens reports whether a counter or a bill tracks the tokens of the match, so that a refund would have an effect.
func (r *matchResult) tracksTokens() bool { return r.kind.CountsTokens() || r.bill != nil }

// noRef is the meter of a match whose usage is not counted.
const noRef = ^account.Ref(0)

// init points the slices of a new decision at its built-in buffers, so that a request with few limits does not allocate.
func (s *decision) init() {
	s.matched = s.buffers.matched[:0]
	s.results = s.buffers.results[:0]
	s.groups = s.buffers.groups[:0]
}

// reset clears the per-limit results, so that s can be reused for another request or another attempt. It keeps the list of
// matched limits.
func (s *decision) reset() {
	s.results = s.results[:0]
	s.groups = s.groups[:0]
	s.deniedTrials = s.deniedTrials[:0]
	s.firsts.indexed = 0
}

// domainOf returns the limits of the request's domain, and caches them in s. It returns nil if no policy has that domain, or
// if the domain is attached to routes and the request's front end does not know routes.
func (s *decision) domainOf(rules *ruleset.Rules, req *request.Request) *policy.Domain {
	if s.rules == rules && s.domain != nil && s.domain.Name == req.Domain && !s.domain.Attached() {
		return s.domain
	}
	if rules.Snapshot == nil {
		return nil
	}
	s.rules = rules
	s.domain = rules.Snapshot.Domain(req.Domain)
	if s.domain != nil && s.domain.Attached() && !req.Attached() {
		s.domain = nil
	}
	return s.domain
}

// reserves reports whether the request's costs are estimates that a settlement will replace.
func (s *decision) reserves() bool { return s.work == account.Reserved }

// reservesFor reports whether the cost of a match is reserved in advance, rather than already incurred. A denied request does
// not pay such a cost, even with charge: Always. A paused limit treats all costs that way, so that they leave no debt.
func (s *decision) reservesFor(m *match.Charge) bool {
	return s.reserves() || m.ResponseCost || m.Quota.Paused
}

// reservesSlots reports whether the request is a reservation, which holds its slots until it is settled. Only such a request
// can queue for a slot.
func (s *decision) reservesSlots() bool { return s.hold != hold.ID{} }

// counters iterates over the request's distinct counters. Several matches may share a counter, so it yields the index and the
// result of only the first one.
func (s *decision) counters(yield func(int, *matchResult) bool) {
	for i := range s.results {
		if r := &s.results[i]; int(r.first) == i && !yield(i, r) {
			return
		}
	}
}

// usesPolicyMeter reports whether a meter of the snapshot decides a match. That excludes a limit that the caller sent, and a
// client that is always denied or unlimited.
func usesPolicyMeter(m *match.Charge) bool {
	return m.Meter != match.OwnMeter && !m.Deny && !m.Unlimited
}

// meterOf returns the meter of a match, or nil if it has none in the snapshot.
func (s *decision) meterOf(m *match.Charge) *policy.Meter {
	if !usesPolicyMeter(m) {
		return nil
	}
	return &s.rules.Snapshot.Meters[m.Meter]
}

// refusesRefunds reports whether the limit of a match refuses refunds. A limit that the caller sent has no policy, so
// the other limits of its domain decide.
func (s *decision) refusesRefunds(m *match.Charge) bool {
	if m.Meter == match.OwnMeter {
		return s.domain.RefusesRefunds()
	}
	return s.rules.Snapshot.Meters[m.Meter].RefusesRefunds
}

// countsAfterDenial reports whether the charge of a match stays if the request is denied later, by a limit that reads its
// body. That is so for charge: Always without a response cost.
func (s *decision) countsAfterDenial(m *match.Charge) bool {
	return !m.ResponseCost && s.rules.Snapshot.Meters[m.Meter].Params.ChargesAlways()
}

// maxGroups is the most groups (the limits of one policy and mode) whose statistics count one request. They must fit into the
// bits of a uint64. More are extremely rare.
const maxGroups = 64

// numberOf gives a limit group (the limits of one policy and mode) a small number within this request, so that it fits into a
// bit set. Numbers start at 1. It returns 0, meaning no group, for group 0 and when the numbers run out.
func (s *decision) numberOf(group int32) uint8 {
	if group == 0 {
		return 0
	}
	if len(s.matched) == 1 {
		return 1
	}
	for i, known := range s.groups {
		if known == group {
			return uint8(i + 1)
		}
	}
	if len(s.groups) == maxGroups {
		return 0
	}
	s.groups = append(s.groups, group)
	return uint8(len(s.groups))
}
