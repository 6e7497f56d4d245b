package main

import (
	"encoding/json"
	"slices"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/claims"
)

// claimsKey is the filter state that has the metadata of jwt_authn as JSON. Envoy gives a module only texts, numbers and
// lists of its metadata, but the payload of a token is an object. So the filter set_filter_state copies it, see docs/envoy.md.
const claimsKey = "sluice.jwt"

// principalKey is the filter state that has the client's identity. A module can read the URI of a certificate itself, but
// not whether the certificate is valid. So the owner of the listener passes it on with set_filter_state.
const principalKey = "sluice.principal"

// attributes is what Envoy knows about a request, apart from its headers. The texts are valid only during the call.
type attributes interface {
	routeName() string
	filterState(key string) (value string, found bool)
}

// addAttributes gives the request its claims, its identity and its route, if a limit reads them. Reading them costs a call into Envoy.
// A value that Envoy cannot supply stays nil.
func (c *call) addAttributes(p *node.Inline, from attributes) {
	c.http.JWT = nil
	c.http.Route = nil
	c.http.JSON = nil
	c.http.Principal = ""
	readsClaims := false
	readsIdentity := false
	readsRoute := false
	for _, l := range slices.Backward(p.Lookups(c.Request.Domain)) {
		if l.From < expression.Claim { // they are sorted
			break
		}
		readsClaims = readsClaims || l.From == expression.Claim
		readsIdentity = readsIdentity || l.From.IsIdentity()
		readsRoute = readsRoute || l.From >= expression.RouteName && l.From <= expression.RouteRule
	}
	if readsClaims {
		if text, found := from.filterState(claimsKey); found {
			c.http.JWT = claimsOf(text)
		}
	}
	if readsIdentity {
		if text, _ := from.filterState(principalKey); request.Principal(text).IsURI() { // Envoy writes "-" for a missing value
			c.http.Principal = request.Principal(c.keep(text))
		}
	}
	if readsRoute {
		c.http.Route = routeOf(p, c.keep(from.routeName()))
	}
}

// claimsOf returns the tokens in the value of claimsKey. Without a token, Envoy writes "-".
func claimsOf(text string) request.Claims {
	var payloads map[string]any
	_ = json.Unmarshal([]byte(text), &payloads) // leaves it empty
	metadata, _ := structpb.NewStruct(payloads) // it has only values of JSON
	return claims.New(metadata)
}

// routeOf returns the route with Envoy's name, or nil if it has no name.
func routeOf(p *node.Inline, name string) *request.Route {
	if name == "" {
		return nil
	}
	if route := p.Route(name); route.Name != "" {
		return route
	}
	return &request.Route{Name: name}
}
