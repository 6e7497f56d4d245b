package observe

import (
	"fmt"

	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/report"
)

// failure is an expression of overrides[].when or rate.from that has failed for a sampled request.
type failure struct {
	source string
	until  limit.Instant
}

// noteFailureLocked notes the first failure of a finding, and returns its warning if that begins now.
func (m *mismatches) noteFailureLocked(now limit.Instant, f *match.Finding) (begun []report.Unsupplied) {
	if len(f.Failures) == 0 {
		return nil
	}
	name := nameOf(f.Limit.Quota)
	known := m.failing[name]
	if known.until <= now || !f.Limit.HasExpression(known.source) { // otherwise the message stays, which saves writes of the status
		known.source = f.Failures[0].Source
		begun = []report.Unsupplied{known.warning(name)}
	}
	m.failing[name] = failure{known.source, now.Add(suppliedFor)}
	return begun
}

// failuresLocked returns the warnings about the expressions in force.
func (m *mismatches) failuresLocked(now limit.Instant, s *policy.Snapshot) (all []report.Unsupplied) {
	for name, f := range m.failing {
		if l := s.Limit(name); now < f.until && l != nil && l.HasExpression(f.source) {
			all = append(all, f.warning(name))
		}
	}
	return all
}

func (f failure) warning(name policy.Name) report.Unsupplied {
	return report.Unsupplied{
		Namespace: name.Namespace, Policy: name.Policy, Limit: name.Limit, Value: report.FailedRate,
		Message: fmt.Sprintf("limit %s has no valid value of %.80q for some requests, so their clients may get the wrong rate: "+
			"correct their data, or give them an earlier override; kubectl sluice explain shows the error", name.Limit, f.source),
	}
}
