package attach

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// Envoy asks the enforcers after its authentication, and before the header filters of a route. On the way back, those filters
// run first. So a policy may read other values than the application gets, or than the application sends.

// surroundings has what happens to the requests of a target at a Gateway. All policies of the target share it.
//
// Each of its checks returns the cause, the effect and the remedy of a conflict, or "".
type surroundings struct {
	gateway *gateway
	places  []place

	// nearby has the settings of the places, and all those of the Gateways of the target. A header that one of them sets
	// is not meant to come from the client.
	nearby []*Setting

	// claimHeaders has the headers that come from a claim anywhere at the Gateway, each with a setting that sets it.
	claimHeaders map[string]*Setting

	conflicts map[expression.Lookup]string // the results of conflict so far
}

// targetAt is a target at a Gateway.
type targetAt struct {
	gateway types.NamespacedName
	target  Key
	rule    string
}

// compareWithSettings warns about the values that a policy reads, and that Envoy changes or lacks. The route is nil if the
// target is the Gateway.
func (p *pass) compareWithSettings(a *Ancestor, g *gateway, t target, r *Route) {
	if problem := p.unreadableSettings(g); !problem.none() {
		a.warn(problem.Reason, "the policy is not compared with the Gateway's settings, because "+problem.Message)
		return
	}
	s := p.surroundingsOf(g, t, r)
	for _, l := range p.reads.of(t.policy).limits {
		if l.features.Has(capability.Claims) && s.lacksClaims() {
			a.warn(v1alpha1.ReasonUnsupported, "at "+a.String()+", "+g.frontEnd().Explain(l.name, capability.Claims))
		}
		for _, value := range l.lookups {
			if why := s.conflict(value); why != "" {
				a.warn(v1alpha1.ReasonValueChanged, fmt.Sprintf("limit %s reads %s, but %s", l.name, value.Variable(), why))
			}
		}
		for _, claim := range l.claimsWithSpaces {
			if s.isList(claim) {
				a.warn(v1alpha1.ReasonValueChanged, fmt.Sprintf("limit %s looks for spaces in jwt['%s'], but %s puts commas between its words: "+
					"write a condition such as 'write' in jwt['%[2]s'].split(',')", l.name, claim, g.frontEnd().Title))
			}
		}
	}
}

func (p *pass) surroundingsOf(g *gateway, t target, r *Route) *surroundings {
	key := targetAt{g.Name, t.Key, t.rule}
	if known := p.surroundings[key]; known != nil {
		return known
	}
	routes := []*Route{r}
	gateways := []types.NamespacedName{g.Name}
	if r == nil {
		routes = p.routesAt(g)
	} else {
		gateways = r.Attached
	}
	s := &surroundings{
		gateway: g, places: p.placesOf(g, routes, t.rule), claimHeaders: p.claimHeadersAt(g), conflicts: map[expression.Lookup]string{},
	}
	seen := map[*Setting]bool{}
	add := func(setting *Setting) {
		if !seen[setting] {
			seen[setting] = true
			s.nearby = append(s.nearby, setting)
		}
	}
	for i := range s.places {
		for _, setting := range s.places[i].settings {
			add(setting)
		}
	}
	for _, name := range gateways {
		if other := p.gateways[name]; other != nil && other.object != nil {
			for _, attached := range p.settingsOf(other) {
				add(attached.Setting)
			}
		}
	}
	p.surroundings[key] = s
	return s
}

// lacksClaims reports whether the target has requests, and nothing verifies a token for any of them.
func (s *surroundings) lacksClaims() bool {
	verifies := func(setting *Setting) bool { return len(setting.ByIssuer) > 0 }
	return len(s.places) > 0 && !slices.ContainsFunc(s.places, func(at place) bool { return at.find(verifies) != nil })
}

// isList reports whether the words of a claim arrive as a list.
func (s *surroundings) isList(claim string) bool {
	lists := func(setting *Setting) bool { return slices.Contains(setting.ListClaims, claim) }
	return slices.Contains(s.gateway.frontEnd().ListClaims, claim) || slices.ContainsFunc(s.places, func(at place) bool { return at.find(lists) != nil })
}

// conflict returns the first conflict of a value.
func (s *surroundings) conflict(value expression.Lookup) string {
	why, known := s.conflicts[value]
	if known || value.Name == "" {
		return why
	}
	for i := 0; i < len(s.places) && why == ""; i++ {
		at := &s.places[i]
		switch value.From {
		case expression.Header:
			name := value.Name
			why = cmp.Or(at.hidden(value), s.setTooLate(at, name), at.setForSomeIssuers(name), s.setOnlyElsewhere(at, name), s.claimOfOthers(at, name))
		case expression.ResponseHeader:
			why = s.replacedInResponse(at, value.Name)
		default:
			why = at.hidden(value)
		}
	}
	if why == "" && value.From == expression.Header {
		why = s.alwaysEmpty(value.Name)
	}
	s.conflicts[value] = why
	return why
}

// hidden checks whether a setting removes or replaces a value after its own work.
func (at *place) hidden(value expression.Lookup) string {
	for _, s := range at.settings {
		for _, h := range s.Hides {
			if h.Lookup == value && (h.From != expression.Header || !s.sets(h.Name)) {
				return fmt.Sprintf("%s %s before the enforcers are asked, so all clients look alike: %s", s.Key, h.How, h.Remedy)
			}
		}
	}
	return ""
}

// setTooLate checks whether a filter of the route sets a header that the client can send too.
func (s *surroundings) setTooLate(at *place, header string) string {
	if !slices.Contains(at.rule().SetHeaders, header) || at.controls(header) || isCredential(header) {
		return ""
	}
	return fmt.Sprintf("the RequestHeaderModifier in %s sets it only after the enforcers are asked, so each client chooses what the limit sees: "+
		"read route.name, route.rule or a claim instead%s", at, s.orRemoveEarly())
}

// isCredential reports whether a header usually has the client's key. If a route replaces it with the key for its backend,
// the client's own is what a policy means.
func isCredential(header string) bool {
	return slices.Contains([]string{"authorization", "x-api-key", "api-key", "x-goog-api-key"}, header)
}

// orRemoveEarly returns the end of a remedy for a header that clients can forge.
func (s *surroundings) orRemoveEarly() string {
	if s.gateway.implementation != envoyGateway {
		return ""
	}
	return ", or add the header to headers.earlyRequestHeaders.remove of a ClientTrafficPolicy, so that the limit sees it empty there"
}

// setForSomeIssuers checks whether a header comes from the claims of only some issuers. With the token of another one, Envoy
// may even leave the client's value in place.
func (at *place) setForSomeIssuers(header string) string {
	lacksHeader := func(ofIssuer []string) bool { return !slices.Contains(ofIssuer, header) }
	other := at.find(func(s *Setting) bool { return slices.ContainsFunc(s.ByIssuer, lacksHeader) })
	if other == nil || !at.setsFromClaim(header) || at.remover(header) != nil {
		return ""
	}
	return fmt.Sprintf("%s accepts tokens of an issuer for which it does not set that header, so for those clients it is empty or forged: "+
		"read the claim with jwt[...] instead, or set the header for each issuer", other.Key)
}

// setOnlyElsewhere checks whether a setting sets a header for other routes, listeners or Gateways, but not at a place.
func (s *surroundings) setOnlyElsewhere(at *place, header string) string {
	if !at.rule().Forwards || at.controls(header) || at.maySetAny() {
		return ""
	}
	i := slices.IndexFunc(s.nearby, func(setting *Setting) bool { return setting.sets(header) })
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("%s does not set it for %s through %s, so each client chooses it there: limit only the requests for which it is set%s",
		s.nearby[i].Key, at, gatewayKey(s.gateway.Name), s.orRemoveEarly())
}

// claimOfOthers checks whether a header comes from a claim for other routes. From version 1.40 on, Envoy's filter for tokens
// removes such a header from all requests of its listener, even if other authentication has set it.
func (s *surroundings) claimOfOthers(at *place, header string) string {
	other := s.claimHeaders[header]
	isMeantEmpty := at.remover(header) != nil && !at.sets(header)
	if other == nil || !at.rule().Forwards || isMeantEmpty || at.setsFromClaim(header) {
		return ""
	}
	return fmt.Sprintf("%s sets it from a claim for other routes, so Envoy 1.40 and later remove it from the requests of %s: "+
		"give one of the two headers another name", other.Key, at)
}

// alwaysEmpty checks whether a header is removed early, and nothing is meant to set it again.
func (s *surroundings) alwaysEmpty(header string) string {
	var remover *Setting
	for i := range s.places {
		at := &s.places[i]
		if at.sets(header) || at.maySetAny() || slices.Contains(at.rule().SetHeaders, header) {
			return ""
		}
		remover = cmp.Or(remover, at.remover(header))
	}
	if remover == nil {
		return ""
	}
	return fmt.Sprintf("%s removes it before the enforcers are asked, so it is always empty: leave it out there, and remove it with a RequestHeaderModifier of the route", remover.Key)
}

// replacedInResponse checks whether a filter of the route changes a header of the response.
func (s *surroundings) replacedInResponse(at *place, header string) string {
	if !slices.Contains(at.rule().ReplacedResponseHeaders, header) {
		return ""
	}
	remedy := "remove the header from the filter"
	if s.gateway.implementation == envoyGateway {
		remedy = "change it in headers.lateResponseHeaders of a ClientTrafficPolicy instead"
	}
	return fmt.Sprintf("the ResponseHeaderModifier in %s removes or replaces it first, so the cost is not what the backend reports: %s", at, remedy)
}
