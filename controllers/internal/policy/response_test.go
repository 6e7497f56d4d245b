package policy

import (
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// responseWith returns a response with a state and its policies.
func responseWith(state *report.State, policies ...report.Policy) observe.Response {
	reports := &observe.PolicyReports{}
	for i := range policies {
		reports.Add(&policies[i])
	}
	return observe.Response{State: state, Policies: reports}
}
