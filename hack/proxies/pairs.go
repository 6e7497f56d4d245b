package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
	"github.com/sluice-dev/sluice/test/frontends"
)

// pairsName selects only the check of each pair of front end and feature.
const pairsName = "pairs"

// checkPairs compares the table of package capability with the real proxies. It does nothing if that is not selected.
func (s *stage) checkPairs() error {
	if len(s.opts.only) > 0 && !slices.Contains(s.opts.only, pairsName) {
		return nil
	}
	programs, err := readPrograms(s.opts.programs)
	if err != nil {
		return err
	}
	var candidates []frontends.Candidate
	for _, p := range withCertificates(probedProxies()) {
		if programs[p.program] == "" {
			s.Say("%s is not on the PATH, so its pairs are left out", p.name)
			continue
		}
		start := func(policies string, app http.Handler) (*frontends.Subject, error) {
			return s.startSubject(p, programs[p.program], policies, app)
		}
		candidates = append(candidates, frontends.Candidate{Name: p.name, FrontEnd: p.frontEnd, Start: start})
	}
	errs := []error{frontends.WithProxies.Covers(candidates)}
	for _, c := range candidates {
		summary, err := c.CheckPairs(s.Context)
		if summary != "" {
			s.Say("pairs: %s", summary)
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("pairs of front end and feature:\n%w\nfiles and logs are in %s", err, s.Dir)
	}
	return nil
}

// startSubject starts a proxy that fails closed, with an enforcer and an application of its own.
func (s *stage) startSubject(p probed, path, policies string, app http.Handler) (*frontends.Subject, error) {
	name := pairsName + "-" + p.name
	file := filepath.Join(s.Dir, name+".yaml")
	if err := os.WriteFile(file, []byte(policies), 0o644); err != nil {
		return nil, err
	}
	pool, err := s.StartPool(program.PoolOptions{
		Name: name + "-enforcer", Size: 1, Binary: filepath.Join(s.opts.bin, "enforcer"), Flags: []string{"--policies", file},
	})
	if err != nil {
		return nil, err
	}
	if p.frontEnd == capability.ForwardAuth {
		app = returnNamedSlots(app, pool[0].HTTP)
	}
	address, stopApp, err := frontends.Serve(app)
	if err != nil {
		return nil, err
	}
	i, err := s.startProxyFor(address, p.proxy, path, name, true, slices.Repeat(pool, poolSize))
	if err != nil {
		stopApp()
		return nil, err
	}
	stop := func() {
		program.Stop(i.Program) // the workers of nginx would survive a kill
		pool[0].Kill()
		stopApp()
	}
	return &frontends.Subject{Send: frontends.SendTo(i.V4), Warnings: frontends.WarningsAt(pool[0].Admin), Stop: stop}, nil
}

// returnNamedSlots lets an application return the slots that forward auth has taken for the probe of named slots.
func returnNamedSlots(app http.Handler, enforcer string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		app.ServeHTTP(w, r)
		key := r.Header.Get("X-Api-Key")
		if !strings.HasPrefix(key, frontends.PolicyName(capability.NamedSlots)) {
			return
		}
		body := fmt.Sprintf(`{"cost": -1, "headers": {"x-api-key": %q, "x-request-id": %q}}`, key, r.Header.Get("X-Request-Id"))
		if answer, err := http.Post("http://"+enforcer+"/v1/check/"+frontends.PairsDomain, "application/json", strings.NewReader(body)); err == nil {
			_ = answer.Body.Close() // a slot that does not return fails the probe
		}
	})
}

// probed is a proxy with the setups that the table names for its front end.
type probed struct {
	proxy
	frontEnd *capability.FrontEnd
}

func probedProxies() []probed {
	var all []probed
	for _, name := range []string{"nginx", "HAProxy", "Caddy", "Traefik", "Envoy-ext_authz"} {
		all = append(all, probed{shipped(name, nil), capability.ForwardAuth})
	}
	return append(all,
		probed{shipped("Envoy-ext_proc", verifyTokens), capability.ExtProc},
		probed{envoyWithSecondCall(), capability.RateLimitProtocol},
		probed{envoyWithHook(), capability.EnvoyGateway},
	)
}

// shipped returns one of proxies, with an edit of its files. It lets requests wait if it can.
func shipped(name string, edit func(file, text string) (string, error)) proxy {
	p := proxies[slices.Index(names(proxies), name)]
	p.edit = edit
	p.waiting = p.waits
	if p.program == "envoy" {
		p.place = proxytest.PlaceEnvoy // keeps the domain
	}
	return p
}

func verifyTokens(_, text string) (string, error) {
	filter, err := json.Marshal(frontends.VerifyTokens("login"))
	if err != nil {
		return "", err
	}
	const filters = "          http_filters:\n"
	return strings.Replace(text, filters, fmt.Sprintf("%s          - %s\n", filters, filter), 1), nil
}

// envoyWithSecondCall returns Envoy's rate limit filter, with envoy-in-flight.yaml on a route for the probe of named slots.
func envoyWithSecondCall() proxy {
	const usualRoute = "              - match: {prefix: /}\n"
	const slotRoute = "              - match: {prefix: /, headers: [{name: x-api-key, string_match: {prefix: %s}}]}\n" +
		"                route: {cluster: app}\n"
	changes := strings.NewReplacer(
		usualRoute, fmt.Sprintf(slotRoute, frontends.PolicyName(capability.NamedSlots))+usualRoute,
		"domain: exports", "domain: "+frontends.PairsDomain,
		"x-customer, descriptor_key: customer", "x-api-key, descriptor_key: api_key",
	)
	p := shipped("Envoy", func(_, text string) (string, error) { return changes.Replace(text), nil })
	inFlight := envoyInFlight()
	p.files = inFlight.files
	p.wrapper = inFlight.wrapper
	return p
}

// envoyWithHook returns Envoy with the manager's hook, and with routes as Envoy Gateway writes them.
func envoyWithHook() proxy {
	p := shipped("Envoy-ext_proc", nil)
	p.name = "Envoy-hook"
	p.wrapper = func(at site, _ string) (string, error) { // the hook replaces the whole file
		var routes []object
		for _, rule := range frontends.Rules {
			route := envoytest.Route(rule.Path, "app", strings.TrimSuffix("HTTPRoute/shop/"+rule.Route+"/"+rule.Name, "/"))
			route["name"] = rule.EnvoyGatewayName()
			routes = append(routes, route)
		}
		o := hook.Options{OnFailure: hook.Deny, MaxWait: time.Minute}
		listener := envoytest.Listener(at.V4, routes, frontends.VerifyTokens("login"), hook.Filter("edge/public", o))
		config := envoytest.Bootstrap(at.Inner, []object{listener}, envoytest.Cluster("app", at.App), envoytest.Enforcers(at.Enforcers[0].RLS))
		text, err := json.Marshal(config)
		return string(text), err
	}
	return p
}
