package node_test

import (
	"bufio"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// startWithMetrics starts an enforcer with one rule and a file for RatelimitMetrics.Mapper, and calls it by gRPC.
func startWithMetrics(t *testing.T, metrics enforcer.RatelimitMetrics, mapping string) *running {
	t.Helper()
	rules := filepath.Join(t.TempDir(), "rules.yaml")
	metrics.Mapper = filepath.Join(t.TempDir(), "mapping.yaml")
	metrics.Interval = 20 * time.Millisecond
	writePolicy(t, rules, "domain: web\ndescriptors: [{key: user, rate_limit: {unit: year, requests_per_unit: 9}}]")
	writePolicy(t, metrics.Mapper, mapping)
	e := start(t, enforcer.Options{Ratelimit: enforcer.RatelimitOptions{Config: rules, Metrics: metrics}})
	conn := e.connect()
	user := &ratelimitv3.RateLimitDescriptor{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "user", Value: "a"}}}
	call := &rlsv3.RateLimitRequest{Domain: "web", HitsAddend: 2, Descriptors: []*ratelimitv3.RateLimitDescriptor{user}}
	if _, err := rlsv3.NewRateLimitServiceClient(conn).ShouldRateLimit(t.Context(), call); err != nil {
		t.Fatal(err)
	}
	return e
}

func TestAMappingAndAStatsDServerGetTheMetricsOfRatelimit(t *testing.T) {
	t.Parallel()
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	e := startWithMetrics(t, enforcer.RatelimitMetrics{StatsD: "udp://" + server.LocalAddr().String(), Path: "/stats"}, `
mappings:
- {match: "ratelimit.service.rate_limit.*.*.*", name: "rule_$3", labels: {site: $1, rule: $2}}
- {match: "ratelimit_server.*.response_time", name: ratelimit_service_response_time_seconds, timer_type: histogram, labels: {method: $1}}`)
	e.serves(e.Admin+"/stats", "", 200, `rule_total_hits{rule="user",site="web"} 2`, `rule_over_limit{rule="user",site="web"} 0`,
		`ratelimit_service_response_time_seconds_count{method="ShouldRateLimit"} 1`, "ratelimit_service_config_load_success 1\n")

	server.SetReadDeadline(time.Now().Add(time.Minute))
	lines := bufio.NewScanner(server.(net.Conn))
	missing := map[string]bool{"ratelimit.service.rate_limit.web.user.total_hits": true, "ratelimit_server.ShouldRateLimit.response_time": true}
	for len(missing) > 0 && lines.Scan() {
		name, _, _ := strings.Cut(lines.Text(), ":")
		delete(missing, name)
	}
	if len(missing) > 0 {
		t.Errorf("the StatsD server lacks %v (%v)", missing, lines.Err())
	}
}

func TestAWrongMappingLeavesTheDefaultOne(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := startWithMetrics(t, enforcer.RatelimitMetrics{}, "mappings: [{match: a}]")
		e.serves(e.Admin+"/metrics", "", 200, `ratelimit_service_rate_limit_total_hits{domain="web",key1="user",key2=""} 2`)
	})
}
