package node

import (
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// Lookups returns the values that the limits of a domain can read, so that the proxy can skip the expensive ones. Don't
// change the result.
func (p *Inline) Lookups(domain string) expression.Lookups {
	if s := p.frontend.Engine.Snapshot(); s != nil {
		if d := s.Domain(domain); d != nil {
			return d.Lookups()
		}
	}
	return nil
}

// Route returns the route of the Gateway API for which Envoy Gateway has given Envoy a route with this name. Its Name is
// empty if the name has another form. Don't change the result.
func (p *Inline) Route(envoyRouteName string) *request.Route {
	return p.frontend.Route("", envoyRouteName, "", "")
}
