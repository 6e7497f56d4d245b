package engine

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// scratch is the working memory of one Decide. It is kept in Answer.Work, so a caller that uses
// an Answer again finds it without a lock. Its slices begin in room, so that two callers do not
// write to the same cache line.
type scratch struct {
	// The policies of the request, and its domain. The next request probably has the same ones.
	rules  *ruleset.Rules
	domain *policy.Domain

	matcher match.Matcher
	matched []match.Charge
	charges []account.Charge

	// exact has the charges of counters with exact sharing.
	exact []exactCharge

	// recorded has the charges of other counters with a record.
	recorded     []recordedCharge
	recordDenies bool // one of them denies the request

	// results has one entry for each of matched.
	results []result

	firsts firsts

	// groups lists those that the request matched, see numberOf.
	groups []int32

	room struct {
		_       [64]byte
		matched [typicalLimits]match.Charge
		charges [typicalLimits]account.Charge
		groups  [typicalLimits]int32
		results [typicalLimits]result
		_       [64]byte
	}

	// slots has the charges of limits on requests in flight.
	slots []slotCharge

	// priced has the charges of clients that share a rate.
	priced []pricedCharge

	// work is account.Reserved if the request reserves tokens. Hold is the new hold of Engine.Reserve.
	work account.Work
	hold hold.ID

	expected *request.Usage // see Stage.Expected

	slotTimeout limit.Span // see Reservation.SlotTimeout
	maxDuration limit.Span // of the request; limit.Forever if unknown
	waited      bool       // an earlier attempt of Engine.Reserve was pending

	// See turn.go.
	turn          *waiting.Turn // nil unless the request may wait
	mayWaitAgain  bool          // for tokens
	slotsReturned bool          // so the next attempt needs other IDs for them
	refused       int           // the match whose line has no place for the request
	refusedFor    limit.Span    // until it may have one; 0: there is no such match
}

// typicalLimits is the number of limits for which Decide does not allocate memory.
const typicalLimits = 8

func newScratch() *scratch {
	s := &scratch{}
	s.matched, s.charges, s.results = s.room.matched[:0], s.room.charges[:0], s.room.results[:0]
	s.groups = s.room.groups[:0]
	return s
}

// usedOnce is the Work of an Answer that has been used for one request.
type usedOnce struct{}

// scratchFor returns the scratch for an Answer without one. At the first use of the Answer, it is
// a pooled one. At the second use, the Answer keeps its own.
func (e *Engine) scratchFor(ans *request.Answer) (s *scratch, kept bool) {
	if ans.Work != nil {
		s = newScratch()
		ans.Work = s
		return s, true
	}
	ans.Work = usedOnce{}
	return e.scratches.Get().(*scratch), false
}

// domainOf selects the policies of a request. It returns the limits of a domain, or nil if no policy has
// this domain. The domain of a route is only for front ends that know routes.
func (s *scratch) domainOf(rules *ruleset.Rules, req *request.Request) *policy.Domain {
	if s.rules == rules && s.domain != nil && s.domain.Name == req.Domain && !s.domain.Attached() {
		return s.domain
	}
	if rules.Snapshot == nil {
		return nil
	}
	s.rules, s.domain = rules, rules.Snapshot.Domain(req.Domain)
	if s.domain != nil && s.domain.Attached() && !req.Attached() {
		s.domain = nil
	}
	return s.domain
}

// reserves reports whether the request reserves tokens.
func (s *scratch) reserves() bool { return s.work == account.Reserved }

// counters yields the position and the result of the first match of each counter.
func (s *scratch) counters(yield func(int, *result) bool) {
	for i := range s.results {
		if r := &s.results[i]; int(r.first) == i && !yield(i, r) {
			return
		}
	}
}
