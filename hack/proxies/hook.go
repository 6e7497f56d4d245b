package main

import (
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
	"github.com/sluice-dev/sluice/test/frontends"
)

// hookName selects the checks of the hook that the manager writes for Envoy Gateway and Istio.
const hookName = "hook"

//go:embed hook-limits.yaml
var hookLimits string

// gateway is an Envoy with the hook, in front of enforcers of its own.
type gateway struct {
	*stage
	pool, alone program.Pool
	envoy       *program.Program
	admin       string
	admit, deny string // addresses of the listeners for the two values of onFailure
	exact       string // address of a listener that asks a pool of one, whose counts are exact at once
	app         *hookApplication
	client      *http.Client
}

// checkHook checks the hook in a real Envoy. It does nothing if the hook is not checked.
func (s *stage) checkHook() error {
	path, err := s.programOf(hookName, "envoy")
	if path == "" {
		return err
	}
	g := &gateway{stage: s, app: newHookApplication(), client: newHookClient()}
	defer g.client.CloseIdleConnections()
	app, stop, err := frontends.Serve(g.app)
	if err != nil {
		return err
	}
	defer stop()
	if err := g.start(path, app); err != nil {
		return err
	}
	err = g.checkAll(map[string]func() error{
		"a limit by verified user, behind authentication": g.checkUser,
		"only failed logins count":                        g.checkLogins,
		"an outage of the application costs nothing":      g.checkOutage,
		"a budget for the tokens in event streams":        g.checkTokens,
		"an aborted stream is not free":                   g.checkAbort,
		"a slot lasts until the end of the body":          g.checkSlot,
		"a cost from the trailers of gRPC":                g.checkTrailers,
		"a Gateway can ask for RateLimit headers":         g.checkQuotaHeaders,
		"the table of front ends":                         g.checkTable,
	})
	if err == nil {
		err = g.checkStreams()
	}
	if err == nil {
		err = g.checkDrain()
	}
	if err != nil {
		return fmt.Errorf("the hook: %w; files and logs are in %s", err, s.Dir)
	}
	g.envoy.Kill()
	for _, e := range slices.Concat(g.pool, g.alone) {
		e.Kill()
	}
	return nil
}

// checkAll runs checks at the same time.
func (g *gateway) checkAll(checks map[string]func() error) error {
	var mu sync.Mutex
	var wrong []string
	var checking sync.WaitGroup
	for name, check := range checks {
		checking.Go(func() {
			err := check()
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				wrong = append(wrong, fmt.Sprintf("\n✗ %s: %v", name, err))
			} else {
				g.Say("hook: ✓ %s", name)
			}
		})
	}
	checking.Wait()
	if len(wrong) > 0 {
		return fmt.Errorf("%d facts are wrong:%s", len(wrong), strings.Join(wrong, ""))
	}
	return nil
}

// startPools starts the pool, and the enforcer that is alone.
func (g *gateway) startPools(name string) (err error) {
	policies := filepath.Join(g.Dir, "hook-limits.yaml")
	if err := os.WriteFile(policies, []byte(hookLimits+"---\n"+frontends.Policies), 0o644); err != nil {
		return err
	}
	o := program.PoolOptions{Name: name, Size: poolSize, Binary: filepath.Join(g.opts.bin, "enforcer"), Flags: []string{"--policies", policies}}
	o.Flags = append(o.Flags, "--drain-time", drainTime.String())
	if g.pool, err = g.StartPool(o); err != nil {
		return err
	}
	o.Name = name + "-alone"
	o.Size = 1
	g.alone, err = g.StartPool(o)
	return err
}

func (g *gateway) addresses() []string {
	return g.pool.Each(func(e *program.Enforcer) string { return e.RLS })
}

// start starts the enforcers and Envoy.
func (g *gateway) start(envoy, app string) (err error) {
	if err := g.startPools("hooked"); err != nil {
		return err
	}
	alone := envoytest.Enforcers(g.alone[0].RLS)
	alone["name"] = "alone"
	var down string // nothing listens there
	for _, address := range []*string{&g.admin, &g.admit, &g.deny, &g.exact, &down} {
		if *address, err = g.Ports.Free(g.Context); err != nil {
			return err
		}
	}
	listeners := []object{g.listener(g.admit, hook.Admit, hook.EnvoyName), g.listener(g.deny, hook.Deny, hook.EnvoyName), g.listener(g.exact, hook.Admit, "alone")}
	return g.startEnvoy(hookName, envoy, listeners, envoytest.Enforcers(g.addresses()...), alone, envoytest.Cluster("app", app), envoytest.Cluster("down", down))
}

func (g *gateway) startEnvoy(name, envoy string, listeners []object, clusters ...object) error {
	text, err := json.Marshal(envoytest.Bootstrap(g.admin, listeners, clusters...))
	if err != nil {
		return err
	}
	config := filepath.Join(g.Dir, name+".json")
	if err := os.WriteFile(config, text, 0o644); err != nil {
		return err
	}
	if g.envoy, err = g.Start(name, nil, envoy, proxytest.EnvoyCommand(site{}, config)...); err != nil {
		return err
	}
	return g.Eventually("the hook's Envoy to be ready", func() error { return g.envoy.Ready("http://" + g.admin + "/ready") })
}

// listener returns a listener with the user's authentication, and then the hook.
func (g *gateway) listener(address string, onFailure hook.OnFailure, cluster string) object {
	filter := hook.Filter("edge/public", hook.Options{OnFailure: onFailure, QuotaHeaders: address == g.deny})
	find(filter, "typed_config", "grpc_service", "envoy_grpc")["cluster_name"] = cluster
	l := envoytest.Listener(address, hookRoutes(), authorization(), authentication(), filter)
	find(l, "filter_chains", 0, "filters", 0, "typed_config")["xff_num_trusted_hops"] = frontends.TrustedHops
	return l
}

// hookRoutes returns routes as Envoy Gateway writes them. Only those of the cart ask the user's authorization.
func hookRoutes() []object {
	anonymous := func(r object) object {
		r["typed_per_filter_config"] = object{"authorization": object{"@type": envoytest.Filters + "http.ext_authz.v3.ExtAuthzPerRoute", "disabled": true}}
		return r
	}
	routes := []object{
		envoytest.Route("/cart/checkout", "app", "HTTPRoute/shop/cart/checkout"),
		envoytest.Route("/cart", "app", "HTTPRoute/shop/cart"),
		anonymous(envoytest.Route("/down", "down", "HTTPRoute/shop/down")),
		anonymous(envoytest.Route(callsPrefix, "app", "GRPCRoute/shop/calls")),
	}
	for _, name := range []string{"login", "model", "streams", "export", "closed"} {
		routes = append(routes, anonymous(envoytest.Route("/"+name, "app", "HTTPRoute/shop/"+name)))
	}
	delete(routes[len(routes)-2], "metadata") // as with Istio, so the attribute for the rule fails

	table := anonymous(envoytest.Route(frontends.PathPrefix, "app", "HTTPRoute/shop/table"))
	find(table, "typed_per_filter_config")[hook.EnvoyName] = object{
		"@type":     envoytest.Filters + "http.ext_proc.v3.ExtProcPerRoute",
		"overrides": object{"grpc_initial_metadata": []object{{"key": "sluice-domain", "value": frontends.Domain}}},
	}
	return append(routes, table)
}

// authorization returns the user's ext_authz filter, which asks the application.
func authorization() object {
	return object{"name": "authorization", "typed_config": object{
		"@type": envoytest.Filters + "http.ext_authz.v3.ExtAuthz", "allowed_headers": object{"patterns": []object{{"exact": blockedHeader}}},
		"http_service": object{"path_prefix": authorizePrefix, "server_uri": object{"uri": "http://app", "cluster": "app", "timeout": "60s"}},
	}}
}

// authentication returns the user's jwt_authn filter, which requires a token for the cart.
func authentication() object {
	keys := `{"keys":[{"kty":"oct","alg":"HS256","k":"` + base64.RawURLEncoding.EncodeToString([]byte(tokenKey)) + `"}]}`
	return object{"name": "envoy.filters.http.jwt_authn", "typed_config": object{
		"@type":     envoytest.Filters + "http.jwt_authn.v3.JwtAuthentication",
		"providers": object{"shop": object{"issuer": tokenIssuer, "local_jwks": object{"inline_string": keys}, "payload_in_metadata": "shop"}},
		"rules":     []object{{"match": object{"prefix": "/cart"}, "requires": object{"provider_name": "shop"}}},
	}}
}
