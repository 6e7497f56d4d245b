package policy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

// Istio can give the rules of several routes the same name. This file decides by host and path which of them has matched.

// MaxColliding is the highest number of routes whose policies apply to one request because they cannot be told apart.
const MaxColliding = request.MaxRoutes

// Match is one of the matches of a route's rule.
type Match struct {
	Rule int `json:"rule,omitempty"` // index

	// Path is the whole path with Exact, and otherwise its first segments. It is "" if the rule has a pattern, or no path.
	Path  string `json:"path,omitempty"`
	Exact bool   `json:"exact,omitempty"`

	// Conditional means that more than Path decides, such as a header or a pattern.
	Conditional bool `json:"conditional,omitempty"`
}

func (m *Match) accepts(path string) bool {
	if m.Exact {
		return path == m.Path
	}
	rest, ok := strings.CutPrefix(path, strings.TrimSuffix(m.Path, "/"))
	return ok && (rest == "" || rest[0] == '/')
}

// candidate is a match of a rule with the name that a proxy has reported.
type candidate struct {
	rule
	Match
}

// candidates returns the matches of the rules with a name whose hostnames include a pattern, in the order in which a proxy
// tries them. A route without Matches may match any request.
func (n *routeNames) candidates(key routeName) (all []candidate) {
	for ; ; key.pattern = wider(key.pattern) {
		first := len(all)
		for _, r := range n.rules[key] {
			if r.route.Matches == nil {
				all = append(all, candidate{r, Match{Conditional: true}})
			}
			for _, m := range r.route.Matches {
				if m.Rule == r.index {
					all = append(all, candidate{r, m})
				}
			}
		}
		slices.SortStableFunc(all[first:], func(a, b candidate) int {
			return cmp.Or(trueFirst(a.Exact, b.Exact), len(b.Path)-len(a.Path), trueFirst(a.Conditional, b.Conditional), cmp.Compare(a.route.Created, b.route.Created))
		})
		if key.pattern == "" {
			return all
		}
	}
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// possible returns the rules that may have matched a path, one for each route. If the path fits none, the proxy has another
// version of a route than the document, and all are possible.
func possible(candidates []candidate, path string) (rules []rule) {
	seen := map[*Route]bool{}
	fitsNone := !slices.ContainsFunc(candidates, func(c candidate) bool { return c.accepts(path) })
	for _, c := range candidates {
		if !fitsNone && !c.accepts(path) {
			continue
		}
		if !seen[c.route] {
			seen[c.route] = true
			rules = append(rules, c.rule)
		}
		if !fitsNone && !c.Conditional {
			break
		}
	}
	return rules
}

// applying returns the possible rules whose policies apply. It returns none if they are in several namespaces, because no
// policy may limit another namespace. The documents of release 0.3 have no matches, and keep their meaning.
func applying(possible []rule) []rule {
	if slices.ContainsFunc(possible, func(r rule) bool { return r.route.Matches != nil && r.route.Namespace != possible[0].route.Namespace }) {
		return nil
	}
	return possible[:min(len(possible), MaxColliding)]
}

// Collision says that an enforcer cannot tell some requests of a rule from those of another route. Both have the same name in
// Istio, and a host and a path in common. The policies of both apply to these requests, unless Excluded is set.
type Collision struct {
	Route, Other *Route
	Rule         string // of Route; "" for a rule without a name
	Name         string // Istio's name for both

	// Excluded means that the policies of Route do not apply: Other is in another namespace, or too many routes collide.
	Excluded bool
}

// Collisions returns one Collision for each rule that has any, in the order of the routes.
func Collisions(routes []Route) (all []Collision) {
	n := newRouteNames(routes)
	found := map[rule]Collision{}
	for key := range n.rules {
		candidates := n.candidates(key)
		if !slices.ContainsFunc(candidates, func(c candidate) bool { return c.Conditional }) {
			continue
		}
		for _, path := range examples(candidates) {
			noteCollisions(found, possible(candidates, path))
		}
	}
	for i := range routes {
		for j := range routes[i].Rules {
			if c, ok := found[rule{&routes[i], j}]; ok {
				all = append(all, c)
			}
		}
	}
	return all
}

// examples returns a path that each candidate accepts.
func examples(candidates []candidate) (paths []string) {
	for _, c := range candidates {
		if !c.Exact {
			c.Path = strings.TrimSuffix(c.Path, "/") + "/ " // no match has a space
		}
		paths = append(paths, c.Path)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// noteCollisions adds those of the rules that are possible for one request. The result does not depend on the order of the calls.
func noteCollisions(found map[rule]Collision, rules []rule) {
	applies := applying(rules)
	for i, r := range rules {
		at := slices.IndexFunc(rules, func(o rule) bool { return o != r && (applies != nil || o.route.Namespace != r.route.Namespace) })
		if at < 0 {
			continue
		}
		c := Collision{Route: r.route, Other: rules[at].route, Rule: r.route.Rules[r.index], Name: r.route.istioName(r.index), Excluded: i >= len(applies)}
		if known, ok := found[r]; !ok || cmp.Or(trueFirst(c.Excluded, known.Excluded), c.Other.Compare(known.Other)) < 0 {
			found[r] = c
		}
	}
}

// SharedNames returns the routes with a rule that has the same name in Istio as one of another route, for a common host.
// Only these need their Matches in a document.
func SharedNames(routes []Route) map[*Route]bool {
	n := newRouteNames(routes)
	shared := map[*Route]bool{}
	for key := range n.rules {
		if all := n.candidates(key); slices.ContainsFunc(all, func(c candidate) bool { return c.route != all[0].route }) {
			for _, c := range all {
				shared[c.route] = true
			}
		}
	}
	return shared
}
