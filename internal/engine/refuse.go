package engine

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// This file has the requests that a limit refuses for their content. An enforced limit ends the decision before anything is
// charged. A shadow limit gets a match that denies, so the refusal counts like its other denials.

// headerConflicts names the headers for which an application may read another value than the limits.
type headerConflicts struct {
	repeated  []string // see request.Repeater
	respelled []string // see policy.Domain.RespelledHeaders
}

func (c headerConflicts) exist() bool { return len(c.repeated)+len(c.respelled) > 0 }

// conflictsOf returns the conflicts of a request, if a limit reads any header.
func conflictsOf(domain *policy.Domain, req *request.Request) (c headerConflicts) {
	if !domain.ReadsHeaders() || req.HTTP == nil {
		return c
	}
	if headers, ok := req.HTTP.Headers.(request.Repeater); ok {
		c.repeated = headers.Conflicts()
	}
	c.respelled = domain.RespelledHeaders(req.HTTP.Headers, c.repeated)
	return c
}

// enforced returns a conflicting header that an enforced limit reads, or "".
func (c headerConflicts) enforced(domain *policy.Domain) string {
	for _, name := range c.repeated {
		if name != "" && domain.HeaderReader(name) != nil {
			return name
		}
	}
	for _, name := range c.respelled {
		if slices.Contains(domain.EnforcedLookups(), expression.Lookup{From: expression.Header, Name: name}) {
			return name
		}
	}
	return ""
}

// refuseConflict denies a request with different values for a header that an enforced limit of its domain reads.
// It reports whether it did. Conditions are ignored, because they may depend on that header.
func refuseConflict(domain *policy.Domain, conflicts headerConflicts, ans *request.Answer) bool {
	name := conflicts.enforced(domain)
	if name == "" {
		return false
	}
	ans.Outcome = request.Denied
	ans.Conflict = name
	ans.Verdict = request.Verdict{Quota: domain.HeaderReader(name).Quota, Denied: true, RetryAfter: limit.Forever}
	return true
}

// refuseUnreadable denies a request that the match of an enforced limit refuses. It reports whether it did.
func (s *scratch) refuseUnreadable(ans *request.Answer) bool {
	for i := range s.matched {
		m := &s.matched[i]
		if !m.Doubt.Refuses() || m.Quota.Shadow {
			continue
		}
		ans.Outcome = request.Denied
		ans.Refusal = m.Doubt.Refusal
		ans.Verdict = request.Verdict{Quota: m.Quota, Denied: true, RetryAfter: limit.Forever}
		if m.Descriptor != match.AllDescriptors {
			ans.Descriptors[m.Descriptor] = ans.Verdict
		}
		return true
	}
	return false
}

// addShadowRefusals notes the shadow limits that would refuse a request for its conflicting headers, or for its body.
func (s *scratch) addShadowRefusals(conflicts headerConflicts) {
	conflicts.repeated = slices.DeleteFunc(slices.Clone(conflicts.repeated), func(name string) bool {
		return !s.domain.Lookups().Has(expression.Lookup{From: expression.Header, Name: name})
	})
	for i := 0; conflicts.exist() && i < len(s.domain.Limits); i++ {
		if l := s.domain.Limits[i]; l.Shadow() {
			s.setRefusal(l, cmp.Or(match.ConflictOf(l, conflicts.repeated), match.RespellingOf(l, conflicts.respelled)))
		}
	}
	if s.stage == nil || s.stage.Refusals == nil {
		return
	}
	for _, later := range s.stage.Later {
		if l := s.rules.Snapshot.BodyReaders[later.ID]; l != nil && l.Shadow() {
			s.setRefusal(l, s.stage.Refusals[l.ID])
		}
	}
}

//nolint:gochecknoglobals // a constant
var noPrice = &request.Refusal{
	Status: 400, Detail: "Its cost cannot be computed, probably because its model has no price. Name a model that is offered.", OfValue: true, Reason: request.NoPrice,
}

// refuseUnpriced makes each limit refuse the request whose cost fails for the expected usage. A request without a prompt has
// none, and needs no model.
func (s *scratch) refuseUnpriced(req *request.Request) {
	for i := range s.matched {
		m := &s.matched[i]
		usage := s.expectedUsage(m, req)
		if usage == nil || *usage == (request.Usage{}) || m.Unlimited {
			continue
		}
		if f := s.formulaOf(m); f.LacksPrice(req, usage) {
			*m = match.Refused(f.Limit, noPrice)
			m.Descriptor = f.Descriptor
			s.failed++
		}
	}
}

// setRefusal replaces the matches of a limit by a refusal. It does nothing if why is nil.
func (s *scratch) setRefusal(l *policy.CompiledLimit, why *request.Refusal) {
	if why != nil {
		s.matched = slices.DeleteFunc(s.matched, func(m match.Charge) bool { return m.MatchedLimit() == l.ID })
		s.matched = append(s.matched, match.Refused(l, why))
	}
}

// fewMatches is the number of matches whose holds always fit into a handle. Each may have one for its counter, and one for its bill.
const fewMatches = min(hold.MaxSlots, (hold.MaxParts-1)/2)

//nolint:gochecknoglobals // a constant
var tooManyHolds = &request.Refusal{
	Status: 400, Detail: "Its parameters give too many different keys. Send fewer values in each request.", OfValue: true, Reason: request.TooManyValues,
}

// fitHolds keeps a reservation from needing more holds than fit into its handle. A limit that matches the request with several
// keys may need a hold for each key. fitHolds makes such limits refuse the request, shadow limits first, until the remaining
// holds fit. Otherwise a client could make checkRoom fail, and a front end may admit a request after that error.
func (s *scratch) fitHolds() {
	for _, shadow := range []bool{true, false} {
		for i := 1; i < len(s.matched); i++ {
			m := &s.matched[i]
			isFurtherKey := m.MatchedLimit() == s.matched[i-1].MatchedLimit() && m.Descriptor == s.matched[i-1].Descriptor
			if !isFurtherKey || m.Quota.Shadow != shadow || !s.mayHold(m) {
				continue
			}
			if s.holdsFit() {
				return
			}
			s.setRefusal(s.limitOf(m), tooManyHolds)
			s.failed++
			i = 0 // the matches have moved
		}
	}
}

// mayHold reports whether a match may need a hold: for a slot, or for a cost that is settled later.
func (s *scratch) mayHold(m *match.Charge) bool {
	if m.Deny {
		return false
	}
	return m.Quota.InFlight || m.Awaited || s.reserves()
}

func (s *scratch) holdsFit() bool {
	var slots, tokens int
	for i := range s.matched {
		switch m := &s.matched[i]; {
		case !s.mayHold(m):
		case m.Quota.InFlight:
			slots++
		case s.rules.BillRule(m) != nil:
			tokens += 2
		default:
			tokens++
		}
	}
	return slots <= hold.MaxSlots && tokens < hold.MaxParts
}
