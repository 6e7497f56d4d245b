package gatewayapi

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/test/frontends"
)

// The Gateways of testdata/pairs.yaml.
const (
	traefikGateway = "traefik"
	istioGateway   = "istio"
)

// TestPairs compares the table of package capability with the front ends that need a manager.
func TestPairs(t *testing.T) {
	suite.Only(t, suite.Traefik)
	w := start(t)
	w.kubectl("delete", "-n", "shop", "rlp", "--all")
	w.apply("pairs.yaml")
	candidates := []frontends.Candidate{
		{Name: "Traefik", FrontEnd: capability.TraefikGateway, Start: w.startBehindTraefik},
		{Name: "Envoy", FrontEnd: capability.Istio, Start: w.startBehindIstio},
	}
	if err := frontends.WithManager.Covers(candidates); err != nil {
		t.Error(err)
	}
	for _, c := range candidates {
		summary, err := c.CheckPairs(t.Context())
		t.Log(summary)
		if err != nil {
			t.Error(err)
		}
	}
}

// probedApplication serves the application of the current run, at an address that Traefik knows from its start.
type probedApplication struct {
	address string
	current atomic.Pointer[http.Handler]
}

func (w *world) startProbedApplication() {
	address, stop, err := frontends.Serve(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		app := *w.probed.current.Load()
		app.ServeHTTP(out, r)
	}))
	w.must(err)
	w.t.Cleanup(stop)
	w.probed.address = address
}

func (w *world) startBehindTraefik(policies string, app http.Handler) (*frontends.Subject, error) {
	w.applyProbedRoutes(traefikGateway, "[{type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: sluice-$ROUTE}}]")
	return w.beginRun(w.entrances[traefikGateway], policies, app), nil
}

// applyProbedRoutes attaches the routes of the probes to a Gateway. Each rule gets the filters, with $ROUTE replaced.
func (w *world) applyProbedRoutes(gateway, filters string) {
	rules := map[string][]string{}
	for _, rule := range frontends.Rules {
		text := fmt.Sprintf("matches: [{path: {value: %s}}], filters: %s, backendRefs: [{group: traefik.io, kind: TraefikService, name: probed@file}]",
			rule.Path, strings.ReplaceAll(filters, "$ROUTE", rule.Route))
		if rule.Name != "" {
			text += ", name: " + rule.Name
		}
		rules[rule.Route] = append(rules[rule.Route], "{"+text+"}")
	}
	const route = "---\n{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: %s, namespace: shop}, spec: {parentRefs: [{name: %s}], rules: [%s]}}\n"
	var manifest strings.Builder
	for name, ofRoute := range rules {
		fmt.Fprintf(&manifest, route, name, gateway, strings.Join(ofRoute, ", "))
	}
	w.applyText("probed-routes.yaml", manifest.String())
}

// beginRun puts policies in force behind the proxy at an address, in an enforcer that has had no calls.
func (w *world) beginRun(address, policies string, app http.Handler) *frontends.Subject {
	w.probed.current.Store(&app)
	w.applyText("probes.yaml", policies)
	w.kubectl("wait", "-n", "shop", "rlp", "--all", "--for=condition=Programmed", "--timeout=2m")
	w.awaitTraffic(address)
	w.restartEnforcer()
	return &frontends.Subject{Send: frontends.SendTo(address), Warnings: frontends.WarningsAt(w.enforcer.Admin), Stop: w.endRun}
}

// awaitTraffic waits until the proxy and the enforcer know the routes of the probes.
func (w *world) awaitTraffic(address string) {
	for _, rule := range frontends.Rules {
		w.must(w.stage.Eventually("traffic for "+rule.Route, func() error {
			status, _ := w.send(nil, address, rule.Path)
			state, err := w.enforcer.State()
			if err != nil {
				return err
			}
			if !strings.Contains(fmt.Sprint(state.Traffic), rule.Route) {
				return fmt.Errorf("the status is %d, and the traffic is %v", status, state.Traffic)
			}
			return nil
		}))
	}
}

func (w *world) endRun() {
	w.kubectl("delete", "-n", "shop", "rlp", "--all")
	w.restartEnforcer()
}

// restartEnforcer makes it forget its traffic and its warnings.
func (w *world) restartEnforcer() {
	w.enforcer.Kill()
	w.must(w.enforcer.Restart())
	w.must(w.enforcer.AwaitReady())
}
