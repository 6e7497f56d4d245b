package main

import (
	"errors"
	"net/http"

	"github.com/sluice-dev/sluice/internal/capability"
	"github.com/sluice-dev/sluice/test/frontends"
)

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
	l := listener(m.traffic, object{"routes": routes}, frontends.VerifyTokens("login"), claimsToState, filter)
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
