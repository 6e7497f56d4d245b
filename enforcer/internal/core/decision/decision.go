// Package decision has the state of one request while it is decided: its matches, and the result of each. It builds the
// answer from them.
package decision

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// State is one request while it is decided. Its slices begin in room, so that two callers do not write to the same cache
// line. Call Init before its first use, and do not copy it.
type State struct {
	// The policies of the request, and its domain. The next request probably has the same ones.
	Rules  *ruleset.Rules
	Domain *policy.Domain

	Matched []match.Charge
	Results []Result // one for each of Matched

	// Work is account.Reserved if the request reserves tokens.
	Work account.Work

	firsts firsts
	groups []int32 // those that the request matched, see NumberOf

	room struct {
		_       [64]byte
		matched [TypicalLimits]match.Charge
		groups  [TypicalLimits]int32
		results [TypicalLimits]Result
		_       [64]byte
	}

	// The terms for the slots of a reservation. Hold is zero for other requests.
	Hold        hold.ID
	SlotTimeout limit.Span // 0: that of each limit
	MaxDuration limit.Span // of the request; limit.Forever if unknown
	Waited      bool       // an earlier attempt was pending

	// See package wait.
	Turn          *waiting.Turn // nil unless the request may wait
	Plan          []int         // the matches at whose owners it stops
	SlotsReturned bool          // so the next attempt needs other IDs for them
	Refusals      []Refusal
}

// Refusal is a match that denies whatever its counter has, because the request has not had its turn there.
type Refusal struct {
	Match      int
	RetryAfter limit.Span
}

// Refuse adds a Refusal.
func (s *State) Refuse(i int, retryAfter limit.Span) {
	s.Refusals = append(s.Refusals, Refusal{i, retryAfter})
}

// TypicalLimits is the number of limits for which a decision does not allocate memory.
const TypicalLimits = 8

// Result is the decision on one match. Answers, holds and the usage read it.
type Result struct {
	Kind  ruleset.Kind
	Index int32        // in the list of its backend
	First int32        // the first match with the same counter; only its result has the fields below
	Ref   account.Ref  // meter that counts its usage
	Rule  *record.Rule // nil without a record
	Bill  *record.Rule // see ruleset.Rules.BillRule

	// Hold is nil unless the charge is to become a ticket. The backend fills it in.
	Hold *record.Hold

	FromQueue   bool // the owner's queue charges the tokens, see package wait
	BillsHold   bool // a settlement replaces what Bill gets
	Admits      bool // the limit has room for the request
	Unavailable bool // it does not admit, because it could not be checked
	Incurred    bool // the cost counts even if the request is denied
	Tokens      limit.Amount
	Reading     decide.Reading
	BanLeft     limit.Span // how much longer the client is banned
}

// NoRef is the meter of a match whose usage is not counted.
const NoRef = ^account.Ref(0)

// Init prepares a new State.
func (s *State) Init() {
	s.Matched, s.Results, s.groups = s.room.matched[:0], s.room.results[:0], s.room.groups[:0]
}

// Reset forgets what an earlier request or attempt has found out about the matches.
func (s *State) Reset() { s.Results, s.groups, s.firsts.indexed = s.Results[:0], s.groups[:0], 0 }

// DomainOf selects the policies of a request. It returns the limits of a domain, or nil if no policy has
// this domain. The domain of a route is only for front ends that know routes.
func (s *State) DomainOf(rules *ruleset.Rules, req *request.Request) *policy.Domain {
	if s.Rules == rules && s.Domain != nil && s.Domain.Name == req.Domain && !s.Domain.Attached() {
		return s.Domain
	}
	if rules.Snapshot == nil {
		return nil
	}
	s.Rules, s.Domain = rules, rules.Snapshot.Domain(req.Domain)
	if s.Domain != nil && s.Domain.Attached() && !req.Attached() {
		s.Domain = nil
	}
	return s.Domain
}

// Reserves reports whether the request reserves tokens.
func (s *State) Reserves() bool { return s.Work == account.Reserved }

// ReservesFor reports whether the counter of a match takes its charge only if the request is admitted, even with charge: Always.
func (s *State) ReservesFor(m *match.Charge) bool { return s.Reserves() || m.ResponseCost }

// Counters yields the position and the result of the first match of each counter.
func (s *State) Counters(yield func(int, *Result) bool) {
	for i := range s.Results {
		if r := &s.Results[i]; int(r.First) == i && !yield(i, r) {
			return
		}
	}
}

// MeterOf returns the meter of a match, or nil if it has none in the snapshot.
func (s *State) MeterOf(m *match.Charge) *policy.Meter {
	if m.Meter == match.OwnMeter || m.Deny || m.Unlimited {
		return nil
	}
	return &s.Rules.Snapshot.Meters[m.Meter]
}

// RefusesRefunds reports whether the limit of a match refuses refunds. A limit that the caller sent has no policy, so
// the other limits of its domain decide.
func (s *State) RefusesRefunds(m *match.Charge) bool {
	if m.Meter == match.OwnMeter {
		return s.Domain.RefusesRefunds()
	}
	return s.Rules.Snapshot.Meters[m.Meter].RefusesRefunds
}

// CountsAfterDenial reports whether the charge of a match stays if the second reservation of its request is denied.
func (s *State) CountsAfterDenial(m *match.Charge) bool {
	return m.Quota.Shadow || !m.ResponseCost && s.Rules.Snapshot.Meters[m.Meter].Params.ChargesAlways()
}

// maxGroups is the number of groups for which a request counts. More are extremely rare.
const maxGroups = 64

// NumberOf returns the number of a group in this request, for account.Charge.Group. It returns 0 for
// group 0.
func (s *State) NumberOf(group int32) uint8 {
	if group == 0 {
		return 0
	}
	if len(s.Matched) == 1 {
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
