package admin

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/request"
)

// The limits of a route's requests belong to several namespaces. A team sees its routes, but only its own limits.

// ownsRoute reports whether the routes in a domain are in the caller's namespace. Without a route, the Gateway must be.
func (v view) ownsRoute(domain string) bool {
	namespaces := slices.Collect(request.RouteNamespaces(domain))
	if len(namespaces) > 1 {
		namespaces = namespaces[1:]
	}
	return !slices.ContainsFunc(namespaces, func(namespace string) bool { return namespace != v.namespace })
}

// ownVerdicts returns the verdicts of the caller's limits, and the number of the others.
func (v view) ownVerdicts(all []inspect.Verdict) (own []inspect.Verdict, hidden int) {
	own = slices.DeleteFunc(slices.Clone(all), func(l inspect.Verdict) bool { return l.Namespace != v.namespace })
	return own, len(all) - len(own)
}

// narrowExplanation removes the limits of other namespaces.
func (v view) narrowExplanation(e *inspect.Explanation) {
	all := len(e.Limits)
	e.Limits = slices.DeleteFunc(e.Limits, func(f inspect.Finding) bool { return f.Namespace != v.namespace })
	e.Hidden = all - len(e.Limits)
}

// narrowAnswer leaves the answer of the caller's limits alone. The whole outcome would reveal the usage of any client of
// the Gateway.
func (v view) narrowAnswer(a *inspect.Answer) {
	a.Limits, a.Hidden = v.ownVerdicts(a.Limits)
	if a.Hidden == 0 {
		return
	}
	a.Outcome = request.NotLimited.String()
	a.Decided = nil
	for i := range a.Limits {
		switch l := &a.Limits[i]; {
		case l.Shadow:
		case l.Denied:
			a.Outcome = request.Denied.String()
			a.Decided = &l.Name
			return
		case a.Decided == nil:
			a.Outcome = request.Admitted.String()
			a.Decided = &l.Name
		}
	}
}

// narrowSeen removes the limits of other namespaces. The outcome and the deciding limit stay, because the client got them too.
func (v view) narrowSeen(s *inspect.Seen) {
	var hidden int
	s.Limits, hidden = v.ownVerdicts(s.Limits)
	s.Omitted += hidden
}
