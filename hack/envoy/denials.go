package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const denialPolicies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: named, namespace: shop}
spec:
  domain: named
  limits:
  - {name: by-path, key: [request.path], rate: {requests: 1, per: 1h}}
  - {name: by-descriptor, key: ["descriptor['generic_key']"], rate: {requests: 1, per: 1h}}
`

// deniedByFormat is the access log of docs/denials.md, after the path and the status.
const deniedByFormat = "%REQ(:PATH)% %RESPONSE_CODE% %DYNAMIC_METADATA(sluice:limit)% %DYNAMIC_METADATA(envoy.filters.http.ratelimit:limit)%\n"

// checkDeniedBy starts a pool with a log of denials, and an Envoy that asks it in all three ways.
func (g *guests) checkDeniedBy() error {
	policies, err := g.write("named.yaml", []byte(denialPolicies))
	if err != nil {
		return err
	}
	pool, err := g.StartPool(program.PoolOptions{
		Name: "named", Size: 1, Binary: filepath.Join(g.opts.bin, "enforcer"), Flags: []string{"--policies", policies, "--denial-log", "100"},
	})
	if err != nil {
		return err
	}
	defer pool[0].Kill()
	m, err := g.newMember()
	if err != nil {
		return err
	}
	accessLog := filepath.Join(g.Dir, "named-access.log")
	config := bootstrap(m.admin, []object{namingListener(m, pool[0], accessLog)}, envoytest.Enforcers(pool[0].RLS))
	if err := g.startEnvoy("named", m, config, "--file-flush-interval-msec", "50", "--disable-hot-restart", "--concurrency", "1"); err != nil {
		return err
	}
	defer m.Kill()
	want := map[string]string{
		"/module": "/module 429 shop/named/by-path -", "/sluice": "/sluice 429 shop/named/by-path -", "/ratelimit": "/ratelimit 429 - shop/named/by-descriptor",
	}
	return g.Eventually("the access log to name the limits", func() error {
		for path, line := range want {
			_ = m.Ready("http://" + m.traffic + path) // the log has the result
			if text, _ := os.ReadFile(accessLog); !slices.Contains(strings.Split(string(text), "\n"), line) {
				return fmt.Errorf("%s lacks %q", accessLog, line)
			}
		}
		return nil
	})
}

// namingListener has the module, the hook and the rate limit filter. Each works only at the path of its name.
func namingListener(m *member, pool *program.Enforcer, accessLog string) object {
	guest := module(object{"domain": "named", "peers": pool.Gossip, "gossipListen": m.gossip})
	guest["name"] = "module"
	processor := hook.Filter("", hook.Options{})
	processor["typed_config"].(object)["grpc_service"].(object)["initial_metadata"] = []object{{"key": "sluice-domain", "value": "named"}}
	limiter := object{"name": "ratelimit", "typed_config": object{
		"@type": filters + "http.ratelimit.v3.RateLimit", "domain": "named", "timeout": "10s",
		"rate_limit_service": object{"transport_api_version": "V3", "grpc_service": object{"envoy_grpc": object{"cluster_name": hook.EnvoyName}}},
	}}
	var routes []object
	for _, filter := range []object{guest, processor, limiter} {
		name := filter["name"].(string)
		filter["disabled"] = true
		routes = append(routes, object{
			"match": object{"path": "/" + name}, "route": object{"cluster": hook.EnvoyName},
			"typed_per_filter_config": object{name: object{"@type": "type.googleapis.com/envoy.config.route.v3.FilterConfig", "config": object{}}},
		})
	}
	host := object{"routes": routes, "rate_limits": []object{{"actions": []object{{"generic_key": object{"descriptor_value": "all"}}}}}}
	l := listener(m.traffic, host, guest, processor, limiter)
	connectionManager(l)["access_log"] = []object{{"name": "file", "typed_config": object{
		"@type": "type.googleapis.com/envoy.extensions.access_loggers.file.v3.FileAccessLog", "path": accessLog,
		"log_format": object{"text_format_source": object{"inline_string": deniedByFormat}},
	}}}
	return l
}
