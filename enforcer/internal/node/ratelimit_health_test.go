package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

func TestUnhealthyWithoutRules(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		const call = `{"domain": "web", "descriptors": [{"entries": [{"key": "user", "value": "alice"}]}]}`
		dir := t.TempDir()
		debug := enforcertest.FreeAddress(t)
		file := filepath.Join(dir, "config.yaml")
		writePolicy(t, file, "domain: web\ndescriptors: [{key: user, rate_limit: {unit: years}}]")
		e := launch(t, enforcer.Options{Ratelimit: enforcer.RatelimitOptions{Config: filepath.Join(dir, "config"), ConfigSiblings: true, DebugListen: debug}})
		conn := e.connect()
		hasHealth := func(want healthv1.HealthCheckResponse_ServingStatus, code int, text string) {
			t.Helper()
			e.serves(e.HTTP+"/healthcheck", "", code, text)
			enforcertest.Soon(t, "the health by gRPC", func() error {
				if got, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{Service: "ratelimit"}); got.GetStatus() != want {
					return fmt.Errorf("%v (%v), want %v", got, err, want) //nolint:errorlint // the error may be nil
				}
				return nil
			})
		}

		hasHealth(healthv1.HealthCheckResponse_NOT_SERVING, 500, "no usable rule")
		e.serves(e.HTTP+"/json", call, 503)
		e.serves(e.Admin+"/metrics", "", 200, "ratelimit_service_config_load_success 0\n", "ratelimit_service_config_load_error 1\n")

		writePolicy(t, file, "domain: web\ndescriptors: [{key: user, rate_limit: {unit: year}}]")
		hasHealth(healthv1.HealthCheckResponse_SERVING, 200, "OK")
		e.serves(e.HTTP+"/json", call, 429)
		e.serves(debug+"/rlconfig", "", 200, "web.user: unit=YEAR requests_per_unit=0")
		e.serves(debug+"/", "", 200)
		byGRPC := &rlsv3.RateLimitRequest{Domain: "web", Descriptors: []*ratelimitv3.RateLimitDescriptor{{}}}
		if _, err := rlsv3.NewRateLimitServiceClient(conn).ShouldRateLimit(t.Context(), byGRPC); err != nil {
			t.Fatal(err)
		}
		e.serves(e.Admin+"/metrics", "", 200, "ratelimit_service_config_load_success 1\n", "sluice_ratelimit_counts_alone 1\n",
			`ratelimit_service_total_requests{grpc_method="ShouldRateLimit"} 1`, `ratelimit_service_response_time_seconds_count{grpc_method="ShouldRateLimit"} 1`)

		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		hasHealth(healthv1.HealthCheckResponse_NOT_SERVING, 500, "is empty")
		e.serves(e.HTTP+"/json", call, 200)
	})
}

func TestAnEmptyFolderCanBeHealthy(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t, enforcer.Options{Ratelimit: enforcer.RatelimitOptions{Config: t.TempDir(), Empty: "healthy"}})
		e.serves(e.HTTP+"/healthcheck", "", 200, "OK")
	})
}
