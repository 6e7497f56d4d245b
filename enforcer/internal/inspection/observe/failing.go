package observe

import (
	"fmt"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// failure is an expression of overrides[].when or rate.from, or a cost from the body, that has failed for a sampled request.
type failure struct {
	source string
	isCost bool
	until  limit.Instant
}

// noteFailureLocked notes the first failure of a finding, and returns its warning if that begins now.
func (m *mismatches) noteFailureLocked(now limit.Instant, f *match.Finding) (begun []report.Unsupplied) {
	var found failure
	switch {
	case len(f.Failures) > 0:
		found = failure{source: f.Failures[0].Source}
	case f.LacksCost:
		found = failure{source: f.Limit.Cost.Source(), isCost: true}
	default:
		return nil
	}
	name := nameOf(f.Limit.Quota)
	known := m.failing[name]
	if known.until <= now || !known.isIn(f.Limit) { // otherwise the message stays, which saves writes of the status
		known = found
		begun = []report.Unsupplied{known.warning(name)}
	}
	known.until = now.Add(suppliedFor)
	m.failing[name] = known
	return begun
}

// failuresLocked returns the warnings about the expressions in force.
func (m *mismatches) failuresLocked(now limit.Instant, s *policy.Snapshot) (all []report.Unsupplied) {
	for name, f := range m.failing {
		if l := s.Limit(name); now < f.until && l != nil && f.isIn(l) {
			all = append(all, f.warning(name))
		}
	}
	return all
}

// isIn reports whether a limit still has the expression.
func (f failure) isIn(l *policy.CompiledLimit) bool {
	if f.isCost {
		return l.Cost != nil && l.Cost.Source() == f.source
	}
	return l.HasExpression(f.source)
}

func (f failure) warning(name policy.Name) report.Unsupplied {
	if f.isCost {
		return report.Unsupplied{
			Namespace: name.Namespace, Policy: name.Policy, Limit: name.Limit, Value: report.FailedCost,
			Message: fmt.Sprintf("limit %s has no value of its cost %.80q for some requests, so they cost 1: "+
				"give a missing field the application's default, as in request.json['n'] == '' ? 10 : int(request.json['n'])", name.Limit, f.source),
		}
	}
	return report.Unsupplied{
		Namespace: name.Namespace, Policy: name.Policy, Limit: name.Limit, Value: report.FailedRate,
		Message: fmt.Sprintf("limit %s has no valid value of %.80q for some requests, so their clients may get the wrong rate: "+
			"correct their data, or give them an earlier override; kubectl sluice explain shows the error", name.Limit, f.source),
	}
}
