package assemble

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/policy"
)

// selectRoutes returns the routes to which a policy applies, in the order of a document. The policies of a Gateway need all
// its routes, because they can read route.*. A route with matches shares a name with another one, and would get that one's policies if
// the document lacked it.
//
// If the routes exceed their budget, those with policies of their own come first. Among them, the namespace that uses the
// most loses its routes first, so no team can displace another.
func selectRoutes(targeted map[string]bool, routes []policy.Route) (kept, omitted []policy.Route) {
	type ranked struct {
		*policy.Route
		class      int   // 0 with a policy of its own, and 1 with only those of the Gateway
		size, upTo int64 // memory of the route, and of its namespace up to it
	}
	var all []ranked
	for i := range routes {
		switch r := &routes[i]; {
		case targeted[r.Target().Key(r.Namespace)], r.Matches != nil:
			all = append(all, ranked{Route: r, size: r.Memory()})
		case targeted[r.Gateway]:
			all = append(all, ranked{Route: r, class: 1, size: r.Memory()})
		}
	}
	slices.SortFunc(all, func(a, b ranked) int { return cmp.Or(a.class-b.class, a.Compare(b.Route)) })
	used := map[string]int64{}
	for i := range all {
		used[all[i].Namespace] += all[i].size
		all[i].upTo = used[all[i].Namespace]
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Or(a.class-b.class, cmp.Compare(a.upTo, b.upTo)) })
	total := int64(0)
	for _, r := range all {
		total += r.size
		if total <= policy.MaxRoutesMemory {
			kept = append(kept, *r.Route)
		} else {
			omitted = append(omitted, *r.Route)
		}
	}
	slices.SortFunc(kept, func(a, b policy.Route) int { return a.Compare(&b) })
	return kept, omitted
}

// targetedObjects returns the keys of the Gateways and routes that policies name, as a whole or by a rule.
func targetedObjects(policies []policy.Policy) map[string]bool {
	keys := map[string]bool{}
	for i := range policies {
		for _, t := range policies[i].Targets {
			t.Rule = ""
			keys[t.Key(policies[i].Namespace)] = true
		}
	}
	return keys
}
