package attach

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/expression"
)

// Envoy asks the enforcers after its authentication, and before the header filters of a route. On the way back, those filters
// run first. So a policy may read other values than the application gets, or than the application sends.

// maxWarnings is the number of warnings that an ancestor keeps.
const maxWarnings = 4

// conflicts describes what the policies of a target do not see as their authors expect.
type conflicts struct {
	values     map[expression.Lookup]string // the cause, the effect and the remedy
	listClaims []string
}

// conflictKey is a target at a Gateway.
type conflictKey struct {
	gateway types.NamespacedName
	target  Key
	rule    string
}

// compareWithSettings warns about the values that a policy reads, and that Envoy changes. The route is nil if the target is
// the Gateway.
func (p *pass) compareWithSettings(a *Ancestor, g *gateway, t target, r *Route) {
	if problem := p.unreadableSettings(g); !problem.none() {
		a.warn(problem.Reason, "the policy is not compared with the Gateway's settings, because "+problem.Message)
		return
	}
	found := p.conflictsOf(g, t, r)
	for _, l := range p.reads.of(t.policy).limits {
		for _, value := range l.lookups {
			if why := found.values[value]; why != "" {
				a.warn(v1alpha1.ReasonValueChanged, fmt.Sprintf("limit %s reads %s, but %s", l.name, value.Variable(), why))
			}
		}
		for _, claim := range l.claimsWithSpaces {
			if slices.Contains(found.listClaims, claim) {
				a.warn(v1alpha1.ReasonValueChanged, fmt.Sprintf("limit %s looks for spaces in jwt['%s'], but %s puts commas between its words: "+
					"write jwt['%[2]s'].replace(',', ' ')", l.name, claim, g.frontEnd().Title))
			}
		}
	}
}

// conflictsOf returns the conflicts of a target, which all its policies share.
func (p *pass) conflictsOf(g *gateway, t target, r *Route) *conflicts {
	key := conflictKey{g.Name, t.Key, t.rule}
	if known := p.conflicts[key]; known != nil {
		return known
	}
	routes := []*Route{r}
	if r == nil {
		routes = p.routesAt(g)
	}
	places := p.placesOf(g, routes, t.rule)
	c := &conflicts{values: map[expression.Lookup]string{}, listClaims: slices.Clone(g.frontEnd().ListClaims)}
	for i := range places {
		c.addHidden(&places[i])
		c.addFilters(&places[i], g)
		c.addOtherIssuers(&places[i])
	}
	c.addUneven(places, g)
	c.addClaimsOfOthers(places, p.claimHeadersAt(g))
	p.conflicts[key] = c
	return c
}

// add notes a conflict, unless the value has one.
func (c *conflicts) add(value expression.Lookup, format string, args ...any) {
	if c.values[value] == "" {
		c.values[value] = fmt.Sprintf(format, args...)
	}
}

func headerLookup(name string) expression.Lookup {
	return expression.Lookup{From: expression.Header, Name: name}
}

// String returns the place as messages name it.
func (at *place) String() string { return fmt.Sprintf("spec.rules[%d] of %s", at.index, at.route.Key) }

// controls reports whether a setting keeps the client's own value of a header from the enforcers.
func (at *place) controls(header string) bool {
	return slices.ContainsFunc(at.settings, func(s *Setting) bool {
		return slices.Contains(s.Sets, header) || slices.Contains(s.Removes, header)
	})
}

func (at *place) maySetAny() bool {
	return slices.ContainsFunc(at.settings, func(s *Setting) bool { return s.MaySetAny })
}

// addHidden adds the values that the settings of a place remove or replace.
func (c *conflicts) addHidden(at *place) {
	for _, s := range at.settings {
		for _, h := range s.Hides {
			if h.From != expression.Header || !slices.Contains(s.Sets, h.Name) {
				c.add(h.Lookup, "%s %s before the enforcers are asked, so all clients look alike: %s", s.Key, h.How, h.Remedy)
			}
		}
		for _, claim := range s.ListClaims {
			if !slices.Contains(c.listClaims, claim) {
				c.listClaims = append(c.listClaims, claim)
			}
		}
	}
}

// addOtherIssuers adds the headers that come from the claims of only some issuers. With the token of another one, Envoy can
// leave the client's value in place.
func (c *conflicts) addOtherIssuers(at *place) {
	var fromClaims, removed []string
	for _, s := range at.settings {
		fromClaims = append(fromClaims, slices.Concat(s.ByIssuer...)...)
		removed = append(removed, s.Removes...)
	}
	for _, s := range at.settings {
		for _, header := range fromClaims {
			lacksHeader := func(ofIssuer []string) bool { return !slices.Contains(ofIssuer, header) }
			if slices.ContainsFunc(s.ByIssuer, lacksHeader) && !slices.Contains(removed, header) {
				c.add(headerLookup(header), "%s accepts tokens of an issuer for which it does not set that header, so their clients choose it: "+
					"read the claim with jwt[...] instead, or set the header for each issuer", s.Key)
			}
		}
	}
}

// addFilters adds the headers that the filters of a rule change.
func (c *conflicts) addFilters(at *place, g *gateway) {
	for _, header := range at.rule().SetHeaders {
		if !at.controls(header) && !isCredential(header) {
			c.add(headerLookup(header), "the RequestHeaderModifier in %s sets it only after the enforcers are asked, so each client chooses what the limit sees: "+
				"read route.name, route.rule or a claim instead%s", at, g.orRemoveEarly())
		}
	}
	remedy := "remove the header from the filter"
	if g.implementation == envoyGateway {
		remedy = "change it in headers.lateResponseHeaders of a ClientTrafficPolicy instead"
	}
	for _, header := range at.rule().ReplacedResponseHeaders {
		c.add(expression.Lookup{From: expression.ResponseHeader, Name: header},
			"the ResponseHeaderModifier in %s removes or replaces it first, so the cost is not what the backend reports: %s", at, remedy)
	}
}

// isCredential reports whether a header usually has the client's key. If a route replaces it with the key for its backend,
// the client's own is what a policy means.
func isCredential(header string) bool {
	return slices.Contains([]string{"authorization", "x-api-key", "api-key", "x-goog-api-key"}, header)
}

// orRemoveEarly returns the end of a remedy for a header that clients can forge.
func (g *gateway) orRemoveEarly() string {
	if g.implementation != envoyGateway {
		return ""
	}
	return ", or add the header to headers.earlyRequestHeaders.remove of a ClientTrafficPolicy, so that the limit sees it empty there"
}

// addUneven adds the headers that settings control at some places only, and those that are removed and never set again.
func (c *conflicts) addUneven(places []place, g *gateway) {
	setBy, removedBy := map[string]*Setting{}, map[string]*Setting{}
	mayBeSet := false
	for i := range places {
		mayBeSet = mayBeSet || places[i].maySetAny()
		for _, s := range slices.Backward(places[i].settings) {
			for _, header := range s.Sets {
				setBy[header] = s
			}
			for _, header := range s.Removes {
				removedBy[header] = s
			}
		}
	}
	for header, s := range setBy {
		isOpen := func(at place) bool { return at.rule().Forwards && !at.controls(header) && !at.maySetAny() }
		if i := slices.IndexFunc(places, isOpen); i >= 0 {
			c.add(headerLookup(header), "%s does not set it for %s, so each client chooses it there: limit only the routes where it is set%s", s.Key, &places[i], g.orRemoveEarly())
		}
	}
	for header, s := range removedBy {
		routeSets := func(at place) bool { return slices.Contains(at.rule().SetHeaders, header) }
		if setBy[header] == nil && !mayBeSet && !slices.ContainsFunc(places, routeSets) {
			c.add(headerLookup(header), "%s removes it before the enforcers are asked, so it is always empty: remove it with a RequestHeaderModifier of the route instead", s.Key)
		}
	}
}

// addClaimsOfOthers adds the headers that come from claims at other places of the Gateway. From version 1.40 on, Envoy's filter
// for tokens removes such a header from all requests of its listener, even if other authentication has set it.
func (c *conflicts) addClaimsOfOthers(places []place, fromClaims map[string]*Setting) {
	for header, other := range fromClaims {
		setsFromClaim := func(s *Setting) bool { return slices.Contains(slices.Concat(s.ByIssuer...), header) }
		sets := func(s *Setting) bool { return slices.Contains(s.Sets, header) }
		losesValue := func(at place) bool {
			isMeantEmpty := at.controls(header) && !slices.ContainsFunc(at.settings, sets)
			return at.rule().Forwards && !isMeantEmpty && !slices.ContainsFunc(at.settings, setsFromClaim)
		}
		if i := slices.IndexFunc(places, losesValue); i >= 0 {
			c.add(headerLookup(header), "%s sets it from a claim for other routes, so Envoy 1.40 and later remove it from the requests of %s: "+
				"give one of the two headers another name", other.Key, &places[i])
		}
	}
}
