package main

import (
	"errors"
	"net/http"

	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/test/frontends"
)

// identityToState is the filter of docs/envoy.md that hands the client's identity to the module.
var identityToState = object{"name": "sluice-identity", "typed_config": object{
	"@type": filters + "http.set_filter_state.v3.Config",
	"on_request_headers": []object{{
		"object_key": "sluice.principal", "factory_key": "envoy.string",
		"format_string": object{"text_format_source": object{
			"inline_string": "%CEL(connection.uri_san_peer_certificate)%",
		}},
	}},
}}

// checkPairs compares the module's features with the table of package capability.
func (g *guests) checkPairs() error {
	c := frontends.Candidate{Name: "Envoy", FrontEnd: capability.Module, Start: g.startSubject}
	summary, err := c.CheckPairs(g.Context)
	if summary != "" {
		g.Say("%s", summary)
	}
	return errors.Join(err, frontends.WithModule.Covers([]frontends.Candidate{c}))
}

// startSubject starts an Envoy whose module is alone with some policies, so that its counts are exact at once.
func (s *stage) startSubject(policies string, app http.Handler) (*frontends.Subject, error) {
	path, err := s.write("pairs.yaml", []byte(policies))
	if err != nil {
		return nil, err
	}
	m, err := s.newMember()
	if err != nil {
		return nil, err
	}
	address, stopApp, err := frontends.Serve(app)
	if err != nil {
		return nil, err
	}
	var routes []object
	for _, rule := range frontends.Rules {
		routes = append(routes, object{"name": rule.EnvoyGatewayName(), "match": object{"prefix": rule.Path}, "route": object{"cluster": "app", "timeout": "0s"}})
	}
	filter := module(object{"domain": frontends.PairsDomain, "policies": path, "onFailure": "Deny", "gossipListen": m.gossip, "adminListen": m.metrics})
	l := listener(m.traffic, object{"routes": routes}, frontends.VerifyTokens("login"), claimsToState, identityToState, filter)
	if err := frontends.AcceptCertificates(l, capability.Module); err != nil {
		stopApp()
		return nil, err
	}
	if err := s.startEnvoy("pairs", m, bootstrap(m.admin, []object{l}, cluster("app", address, false)), "--disable-hot-restart"); err != nil {
		stopApp()
		return nil, err
	}
	stop := func() {
		m.Kill()
		stopApp()
	}
	return &frontends.Subject{Send: frontends.SendTo(m.traffic), Warnings: frontends.WarningsAt(m.metrics), Stop: stop}, nil
}
