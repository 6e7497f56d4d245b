package engine

import (
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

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
