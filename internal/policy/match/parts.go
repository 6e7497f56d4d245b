package match

import (
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// matchParts is Match for the domain of a route with several targets. Each target has the budget of a call, because their
// policies belong to different teams. Requests of routes have no descriptors.
func (m *Matcher) matchParts(domain *policy.Domain, seed Seed, req *request.Request, out []Charge) (_ []Charge, failed int) {
	var unreadable Unreadable
	for _, part := range domain.Parts {
		var n int
		out, n = m.Match(part, seed, req, out)
		failed += n
		if m.unreadable.Quota != nil {
			unreadable = m.unreadable
		}
	}
	m.unreadable = unreadable
	return out, failed
}
