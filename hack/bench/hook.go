package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/load"
)

// The speed of a shared machine changes within seconds, so the sides take many short turns.
const turnsPerRound, requestsPerCaller = 10, 16

// timeout is that of all filters. A busy machine must not end the run.
const timeout = "30s"

type object = envoytest.Object

// hookCost compares the CPU of a request through a real Envoy: with the hook, and with the rate limit filter. Both ask
// the same enforcer about one limit by API key, which needs no response.
func hookCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	path, err := exec.CommandContext(s.Context, "hack/proxies/install.sh", "envoy").Output()
	if err != nil {
		return false, fmt.Errorf("hack/proxies/install.sh finds no Envoy: %w", err)
	}
	attached := farQuota
	attached.domain = "attached"
	attached.route = "cart"
	attached.key = "request.headers['x-api-key']"
	pods, err := s.startPool(1, []quota{farQuota, attached})
	if err != nil {
		return false, err
	}
	defer stopPool(pods)
	app, addresses, err := s.startAllowAll(1, nil, overHTTP1)
	if err != nil {
		return false, err
	}
	defer stop(app)
	hooked := hook.Filter("edge/public", hook.Options{OnFailure: hook.Deny})
	hooked["typed_config"].(object)["message_timeout"] = timeout
	var sides []*side
	for _, c := range []struct {
		name   string
		filter object
	}{
		{"the hook", hooked},
		{"the rate limit filter of envoy.yaml", rateLimitFilter(true, usualEntries()...)},
		{"that filter with one entry", rateLimitFilter(true)},
		{"that filter with one entry, without retries", rateLimitFilter(false)},
	} {
		envoy, address, err := s.startEnvoy(strings.TrimSpace(string(path)), c.filter, pods[0].RLS, addresses[0])
		if err != nil {
			return false, err
		}
		defer stop([]*process{envoy})
		client, _ := dialForwardAuth(address) // never fails; the application answers any path
		sides = append(sides, &side{name: c.name, envoy: envoy, enforcer: pods[0].process(), client: client})
	}
	if err := s.alternate(sides); err != nil {
		return false, err
	}
	if err := expectLimited(pods[0]); err != nil {
		return false, err
	}
	return printSides(t, sides), nil
}

// printSides prints the CPU of each side, and that of the first relative to the others. The goal applies to the first ratio.
func printSides(t *tabwriter.Writer, sides []*side) (met bool) {
	for _, one := range sides {
		line(t, "CPU of a request with "+one.name, fmt.Sprintf("%.0f µs in Envoy, %.0f µs in the enforcer",
			micros(one.inEnvoy)/float64(one.requests), micros(one.inEnforcer)/float64(one.requests)), "", true)
	}
	met = true
	g := hookGoal
	for _, one := range sides[1:] {
		ratio := float64(sides[0].inEnvoy+sides[0].inEnforcer) / float64(one.inEnvoy+one.inEnforcer)
		met = g.judge(t, "the hook, relative to "+one.name, ratio) && met
		g = goal{}
	}
	return met
}

// side is an Envoy with one filter, and the CPU of its requests so far.
type side struct {
	name            string
	envoy, enforcer *process
	client          conn

	requests            int
	inEnvoy, inEnforcer time.Duration
}

// alternate sends the same requests to each side in turn. The first turn only warms up.
func (s *stage) alternate(sides []*side) error {
	for turn := range 1 + s.opts.rounds*turnsPerRound {
		for _, one := range sides {
			if err := one.turn(s.Context, turn); err != nil {
				return fmt.Errorf("%s: %w", one.name, err)
			}
			if turn == 0 {
				one.requests = 0
				one.inEnvoy = 0
				one.inEnforcer = 0
			}
		}
		if turn%turnsPerRound == 0 && turn > 0 {
			s.Say("round %d of %d, load %s", turn/turnsPerRound, s.opts.rounds, loadAverage())
		}
	}
	return nil
}

// turn sends requests in a closed loop, and adds their CPU.
func (one *side) turn(ctx context.Context, turn int) error {
	addCPU := func(sign time.Duration) error {
		envoy, envoyErr := one.envoy.cpu()
		enforcer, enforcerErr := one.enforcer.cpu()
		one.inEnvoy += sign * envoy
		one.inEnforcer += sign * enforcer
		return errors.Join(envoyErr, enforcerErr)
	}
	if err := addCPU(-1); err != nil {
		return err
	}
	var calling errgroup.Group
	for caller := range callers {
		calling.Go(func() error {
			for i := range requestsPerCaller {
				client := ((turn*callers+caller)*requestsPerCaller + i) % manyClients
				call := load.Call(farQuota.domain, "client-"+strconv.Itoa(client))
				if admitted, err := load.Ask(ctx, one.client, call, new(rlsv3.RateLimitResponse)); err != nil || !admitted {
					return cmp.Or(err, errors.New("a request is denied"))
				}
			}
			return nil
		})
	}
	one.requests += callers * requestsPerCaller
	return errors.Join(calling.Wait(), addCPU(1))
}

// expectLimited returns an error unless a limit has applied to each call of both filters.
func expectLimited(p *pod) error {
	m, err := p.Metrics()
	if err != nil {
		return err
	}
	for _, frontend := range []string{`frontend="extproc"`, `frontend="rls"`} {
		const calls = "sluice_request_duration_seconds_count"
		if m.Sum(calls, frontend, `outcome="admitted"`) == 0 || m.Sum(calls, frontend, `outcome="not_limited"`) > 0 {
			return fmt.Errorf("no limit applies to the calls with %s", frontend)
		}
	}
	return nil
}

// usualEntries returns the actions that config/proxies/envoy.yaml has beside the API key.
func usualEntries() []object {
	return []object{
		{"remote_address": object{}},
		headerEntry(":method", "method"),
		headerEntry(":authority", "host"),
		headerEntry(":path", "path"),
		{"query_parameters": object{"query_parameter_name": "user", "descriptor_key": "user", "skip_if_absent": true}},
	}
}

func headerEntry(header, key string) object {
	return object{"request_headers": object{"header_name": header, "descriptor_key": key}}
}

// rateLimitFilter returns the filter with one descriptor, which has the API key and more entries. Its retries are those of
// the hook. Without them, a rollout lets requests pass unchecked.
func rateLimitFilter(retries bool, more ...object) object {
	service := hook.Filter("", hook.Options{OnFailure: hook.Deny})["typed_config"].(object)["grpc_service"].(object)
	delete(service, "initial_metadata")
	if retries {
		service["retry_policy"].(object)["retry_back_off"].(object)["max_interval"] = timeout // in this filter, it also limits each try
	} else {
		delete(service, "retry_policy")
	}
	return object{"name": "ratelimit", "typed_config": object{
		"@type": envoytest.Filters + "http.ratelimit.v3.RateLimit", "domain": farQuota.domain, "timeout": timeout, "failure_mode_deny": true,
		"rate_limits":        []object{{"actions": append(more, headerEntry("x-api-key", "client"))}},
		"rate_limit_service": object{"transport_api_version": "V3", "grpc_service": service},
	}}
}

// startEnvoy starts an Envoy with one worker and one filter, and returns the address for its clients.
func (s *stage) startEnvoy(path string, filter object, enforcer, app string) (envoy *process, address string, err error) {
	admin, err := s.address()
	if err != nil {
		return nil, "", err
	}
	if address, err = s.address(); err != nil {
		return nil, "", err
	}
	overHTTP1 := envoytest.Cluster("app", app)
	delete(overHTTP1, "typed_extension_protocol_options")
	listener := envoytest.Listener(address, []object{envoytest.Route("/", "app", "HTTPRoute/bench/cart/checkout")}, filter)
	text, err := json.Marshal(envoytest.Bootstrap(admin, []object{listener}, envoytest.Enforcers(enforcer), overHTTP1))
	if err != nil {
		return nil, "", err
	}
	name := "envoy-" + strings.ReplaceAll(address, ":", "-")
	config := filepath.Join(s.Dir, name+".json")
	if err := os.WriteFile(config, text, 0o644); err != nil {
		return nil, "", err
	}
	if envoy, err = s.start(name, nil, path, "--config-path", config, "--concurrency", "1", "--disable-hot-restart", "--log-level", "warning"); err != nil {
		return nil, "", err
	}
	return envoy, address, s.Eventually(name+" to be ready", func() error { return envoy.Ready("http://" + admin + "/ready") })
}
