package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/test/frontends"
)

// policies has a limit for each path. Perhour refills practically nothing during the check.
const policies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: shop, namespace: shop}
spec:
  domain: shop
  limits:
  - {name: steady, when: ["request.path == '/steady'"], key: ["request.headers['x-user']"], rate: {requests: 60, per: 1s}}
  - {name: exact, when: ["request.path == '/exact'"], key: ["request.headers['x-user']"], rate: {requests: 30, per: 1h}, sharing: Exact}
  - {name: few, when: ["request.path == '/few'"], key: ["request.headers['x-user']"], rate: {requests: 30, per: 1h}}
  - {name: small, when: ["request.path == '/small'"], key: ["request.headers['x-user']"], rate: {requests: 5, per: 1m}}
  - {name: grpc, when: ["request.path == '/shop.Orders/List'"], rate: {requests: 1, per: 1h}}
  - {name: parallel, when: ["request.path == '/slow'"], key: ["request.headers['x-user']"], inFlight: {requests: 2, timeout: 1m}}
  - {name: queued, when: ["request.path == '/queued'"], inFlight: {requests: 2, timeout: 1m}, wait: {upTo: 60s}}
  - {name: endless, when: ["request.path == '/endless'"], inFlight: {requests: 1, timeout: 1m}, wait: {upTo: 60s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: models, namespace: shop}
spec:
  domain: models
  limits:
  - {name: tokens, charge: Always, key: ["request.headers['x-user']"], rate: {requests: 1000, per: 1h}}
`

// perSecond is the rate and the burst of the limit steady, and perHour that of exact and few.
const perSecond, perHour = 60, 30

// guests are two Envoys with the module. The third member of the pool is an ordinary enforcer.
type guests struct {
	*stage
	app          *application
	table        *frontends.Application
	tableAddress string // of the table's application
	closeTable   func()
	down         string // an address at which nothing listens
	keys         string
	envoys       [2]*member
	pool         *program.Enforcer
}

// fact is a statement about the module.
type fact struct {
	name  string
	check func(*guests) error
}

var facts = []fact{
	{"one client over all three: 98 to 102 % of the limit", (*guests).checkSteady},
	{"sharing: Exact never admits more than the limit", (*guests).checkExact},
	{"95 % of the bursts admit exactly a small limit", (*guests).checkBursts},
	{"a limit on requests in flight holds over both Envoys", (*guests).checkInFlight},
	{"requests at both Envoys wait their turn", (*guests).checkQueue},
	{"a client that leaves frees its turn", (*guests).checkLeaving},
	{"the response has the cost of a request", (*guests).checkCost},
	{"the table in docs/front-ends.md holds", (*guests).checkTable},
	{"pairs: each feature is enforced or reported, as package capability says", (*guests).checkPairs},
	{"a request that ends unusually pays what it should", (*guests).checkEnds},
	{"limits count by verified claim, route and cookie", (*guests).checkIdentity},
	{"each limit takes its own cost from the response", (*guests).checkResponseCosts},
	{"a client that leaves a stream pays for its text so far", (*guests).checkAbort},
	{"a response has each RateLimit field once, also over HTTP/2", (*guests).checkFields},
	{"a rejected gRPC call gets RESOURCE_EXHAUSTED or UNAVAILABLE", (*guests).checkGRPC},
	{"the access log names the limit of a denial, also with the hook and the rate limit filter", (*guests).checkDeniedBy},
	{"the counts survive five changes of the listener", (*guests).checkListeners},
	{"after a crash: at most 20 % too much, for at most 5 s", (*guests).checkCrash},
	{"after a restart: at most 20 % too much, for at most 5 s", (*guests).checkRestart},
	{"the counts and the admin port survive a hot restart", (*guests).checkHotRestart},
	{"the log names the error in a configuration", (*guests).checkErrors},
	{"under load: no failure, no blocked worker, flat memory", (*guests).checkLoad},
}

// check starts the pool, and checks all facts in order.
func (s *stage) check() error {
	selected := slices.DeleteFunc(slices.Clone(facts), func(f fact) bool { return !strings.Contains(f.name, s.opts.facts) })
	if len(selected) == 0 {
		return fmt.Errorf("--facts %q: no fact has this text in its name", s.opts.facts)
	}
	g, err := s.startGuests()
	if err != nil {
		return err
	}
	defer g.app.close()
	defer g.closeTable()
	var wrong []string
	for _, f := range selected {
		if err := g.judge(f); err != nil {
			s.Say("WRONG: %s: %v", f.name, err)
			wrong = append(wrong, f.name)
		}
	}
	if len(wrong) > 0 {
		return fmt.Errorf("%d of %d facts are wrong: %s", len(wrong), len(selected), strings.Join(wrong, "; "))
	}
	return nil
}

// errMissed marks the miss of a goal of time, rate or availability. A check returns it only if all its counts are right.
var errMissed = errors.New("a goal is missed")

// judge checks a fact. It returns nil if the fact holds, or if its measurement is void.
func (g *guests) judge(f fact) error {
	meter := stall.Start()
	err := f.check(g)
	switch {
	case err == nil:
		g.Say("right: %s", f.name)
	case errors.Is(err, errMissed):
		return meter.Judge(os.Stdout, err)
	}
	return err
}

func (s *stage) startGuests() (g *guests, err error) {
	g = &guests{stage: s}
	if g.app, err = startApplication(); err != nil {
		return nil, err
	}
	g.table = frontends.NewApplication()
	if g.tableAddress, g.closeTable, err = frontends.Serve(g.table); err != nil {
		return nil, err
	}
	if g.down, err = s.Ports.Free(s.Context); err != nil {
		return nil, err
	}
	if g.keys, err = s.GossipKeyFile(); err != nil {
		return nil, err
	}
	path, err := s.write("policies.yaml", []byte(policies+"---\n"+endPolicies+"---\n"+responsePolicies+"---\n"+frontends.Policies))
	if err != nil {
		return nil, err
	}
	if g.pool, err = s.startEnforcer(path, "--gossip-key-file", g.keys); err != nil {
		return nil, err
	}
	for i := range g.envoys {
		if g.envoys[i], err = s.newMember(); err == nil {
			err = g.launch(i)
		}
		if err != nil {
			return nil, err
		}
	}
	return g, s.Eventually("all members to know each other", g.connected)
}

// connected returns nil if the enforcer reports both Envoys as guests with its policies.
func (g *guests) connected() error {
	state, err := g.pool.State()
	if err != nil {
		return err
	}
	running := 0
	for _, guest := range state.Guests {
		if state.Document != nil && guest.Document == state.Document.Digest {
			running++
		}
	}
	if running != len(g.envoys) || len(state.Peers) != len(g.envoys) {
		return fmt.Errorf("the enforcer reports %d guests with its policies, and %d peers", running, len(state.Peers))
	}
	return nil
}

// settings are those of the module in one Envoy.
func (g *guests) settings(i int) object {
	return object{"domain": "shop", "peers": g.pool.Gossip, "gossipKeyFile": g.keys, "gossipListen": g.envoys[i].gossip, "adminListen": g.envoys[i].metrics}
}

// listener returns the listener of one Envoy. The route /chat has another domain, and a cost that only
// the response has.
func (g *guests) listener(i int, name string) object {
	filter := module(g.settings(i))
	filter["typed_config"].(object)["filter_name"] = name
	chat := routeWith("/chat", "app", object{"domain": "models", "cost": object{"responseHeader": "X-Cost", "estimate": 10}})
	rest := object{"match": object{"prefix": "/"}, "route": object{"cluster": "app", "timeout": "60s"}}
	routes := slices.Concat([]object{chat}, tableRoutes(), endRoutes(), responseRoutes(), []object{rest})
	l := listener(g.envoys[i].traffic, object{"routes": routes}, verifyTokens(), claimsToState, bufferFilter("buffer-before"), filter, bufferFilter("buffer-after"), costToMetadata)
	connectionManager(l)["xff_num_trusted_hops"] = frontends.TrustedHops
	return l
}

// launch starts one Envoy. It reads its listener from a file, and follows changes.
func (g *guests) launch(i int, flags ...string) error {
	path, err := g.writeListener(i, "first")
	if err != nil {
		return err
	}
	config := bootstrap(g.envoys[i].admin, nil, cluster("app", g.app.address, false), cluster("app-http2", g.app.address, true),
		cluster("table", g.tableAddress, true), cluster("down", g.down, false), object{"name": "empty", "type": "STATIC"})
	config["node"] = object{"id": "check", "cluster": "check"}
	config["dynamic_resources"] = object{"lds_config": object{"path_config_source": object{"path": path}}}
	if len(flags) == 0 {
		flags = []string{"--use-dynamic-base-id"}
	}
	name := fmt.Sprintf("envoy-%d", i+1)
	if err := g.startEnvoy(name, g.envoys[i], config, append(flags, "--concurrency", "2")...); err != nil {
		return err
	}
	return g.Eventually(name+" to answer", func() error { return g.envoys[i].Ready("http://" + g.envoys[i].traffic + "/") })
}

func (g *guests) writeListener(i int, name string) (path string, err error) {
	text, err := json.Marshal(object{"resources": []object{g.listener(i, name)}})
	if err != nil {
		return "", err
	}
	return g.write(fmt.Sprintf("listener-%d.json", i+1), text)
}

// checkErrors starts an Envoy with a mistake, which must end with the reason in its log.
func (g *guests) checkErrors() error {
	m, err := g.newMember()
	if err != nil {
		return err
	}
	for _, wrong := range []struct {
		settings object
		reason   string
	}{
		{object{"domain": "shop", "peer": g.pool.Gossip}, `unknown field "peer"`},
		{object{"peers": g.pool.Gossip}, "domain is empty"},
		{object{"domain": "shop", "policies": "/nowhere"}, "policies /nowhere"},
		{object{"domain": "shop", "peers": g.pool.Gossip, "gossipKeyFile": "/nowhere"}, "gossipKeyFile /nowhere"},
	} {
		wrong.settings["gossipListen"] = m.gossip
		l := listener(m.traffic, object{}, module(wrong.settings))
		name := "wrong-" + strings.NewReplacer(" ", "-", "/", "", `"`, "").Replace(wrong.reason)
		err := g.startEnvoy(name, m, bootstrap(m.admin, []object{l}, cluster("app", g.app.address, false)), "--use-dynamic-base-id")
		if err == nil {
			program.Stop(m.Program)
			return fmt.Errorf("it accepts %v", wrong.settings)
		}
		if text := log(m.Program); !strings.Contains(text, wrong.reason) {
			return fmt.Errorf("the log for %v lacks %q: %s", wrong.settings, wrong.reason, text)
		}
	}
	return nil
}
