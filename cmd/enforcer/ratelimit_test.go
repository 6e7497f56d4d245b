package main

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
)

// startWith returns the options for a command line and an environment, and the variables without effect.
func startWith(t *testing.T, command string, values map[string]string) (o enforcer.Options, ignored []string) {
	t.Helper()
	env := environment(func(name string) (string, bool) { v, ok := values[name]; return v, ok })
	words := strings.Fields(command)
	args, inPlace := env.startsAsRatelimit(words[0], words[1:])
	if inPlace {
		ignored = env.ignored()
		env = env.translated()
	}
	f, err := parse(args, env, io.Discard)
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return f.options, ignored
}

func TestTheEnvironmentOfEnvoyGateway(t *testing.T) {
	o, ignored := startWith(t, "enforcer", map[string]string{
		"CONFIG_TYPE": "GRPC_XDS_SOTW", "CONFIG_GRPC_XDS_SERVER_URL": "envoy-gateway:18001", "CONFIG_GRPC_XDS_NODE_ID": "envoy-ratelimit",
		"GRPC_SERVER_USE_TLS": "true", "GRPC_SERVER_TLS_CA_CERT": "/certs/ca.crt", "USE_PROMETHEUS": "true", "PROMETHEUS_ADDR": ":19001",
		"LOG_LEVEL": "nonsense", "USE_STATSD": "false", "TRACING_ENABLED": "true", "PORT": "1", "SLUICE_HTTP_LISTEN": ":2",
	})
	if o.Peers != "envoy-gateway://envoy-gateway:18000" || len(o.TLSClientCAFiles) != 1 || o.AdminListen != ":19001" || o.HTTPListen != ":2" ||
		!slices.Equal(ignored, []string{"TRACING_ENABLED"}) {
		t.Errorf("%+v, ignored %v", o, ignored)
	}
}

func TestTheCommandsOfRatelimit(t *testing.T) {
	files := map[string]string{"RUNTIME_ROOT": "/data", "RUNTIME_SUBDIRECTORY": "ratelimit", "SHADOW_MODE": "true", "USE_STATSD": "false"}
	inPlace := enforcer.RatelimitOptions{Config: "/data/ratelimit/config", ConfigSiblings: true, Shadow: true, DebugListen: ":6070"}
	for command, want := range map[string]enforcer.RatelimitOptions{
		"/bin/ratelimit": inPlace, "/enforcer": inPlace, "/enforcer /bin/ratelimit": inPlace, "/enforcer --max-keys 5": inPlace,
		"/enforcer --policies ratelimit": {}, "/enforcer --ratelimit-config=/etc/ratelimit": {Config: "/etc/ratelimit"},
	} {
		if o, _ := startWith(t, command, files); o.Ratelimit != want {
			t.Errorf("%s: %+v, want %+v", command, o.Ratelimit, want)
		}
	}
	if o, _ := startWith(t, "/enforcer", nil); o.Ratelimit != (enforcer.RatelimitOptions{}) {
		t.Errorf("without any variable: %+v", o.Ratelimit)
	}
}

func TestTheSettingsOfRatelimit(t *testing.T) {
	o, ignored := startWith(t, "ratelimit", map[string]string{
		"RUNTIME_WATCH_ROOT": "false", "QUOTA_MODE": "true", "RESPONSE_DYNAMIC_METADATA": "true", "NEAR_LIMIT_RATIO": "0.5", "DEBUG_PORT": "7",
		"LIMIT_RESPONSE_HEADERS_ENABLED": "true", "LIMIT_RESET_HEADER": "Reset", "HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED": "false",
		"DISABLE_STATS": "true", "GRPC_MAX_CONNECTION_AGE": "1h", "TRACING_ENABLED": "0",
	})
	want := enforcer.RatelimitOptions{
		Config: "/srv/runtime_data/current/config", Quota: true, Metadata: true, NearRatio: 0.5, DebugListen: ":7",
		Headers: "RateLimit-Limit,RateLimit-Remaining,Reset", Empty: "healthy",
	}
	if o.Ratelimit != want || !slices.Equal(ignored, []string{"GRPC_MAX_CONNECTION_AGE"}) {
		t.Errorf("%+v, ignored %v", o.Ratelimit, ignored)
	}
}

func TestTheMetricsOfRatelimit(t *testing.T) {
	for variables, want := range map[string]enforcer.RatelimitMetrics{
		"":                   {StatsD: "tcp://localhost:8125"},
		"USE_STATSD=false":   {},
		"DISABLE_STATS=true": {},
		"STATSD_HOST=stats STATSD_PORT=9125 STATSD_PROTOCOL=udp EXTRA_TAGS=env:prod STATS_FLUSH_INTERVAL=1s": {
			StatsD: "udp://stats:9125", Tags: "env:prod", Interval: time.Second,
		},
		"USE_DOG_STATSD=true USE_DOG_STATSD_MOGRIFIERS=hits DOG_STATSD_MOGRIFIER_HITS_PATTERN=(.*) DOG_STATSD_MOGRIFIER_HITS_NAME=a DOG_STATSD_MOGRIFIER_HITS_TAGS=b:$1": {
			DogStatsD: "localhost:8125", Mogrifiers: `[{"name":"a","pattern":"(.*)","tags":"b:$1"}]`,
		},
		"USE_PROMETHEUS=true PROMETHEUS_MAPPER_YAML=/mapper.yaml PROMETHEUS_PATH=/stats PROMETHEUS_RESPONSE_TIME_AS_MILLISECONDS=true": {
			Mapper: "/mapper.yaml", Path: "/stats", Milliseconds: true,
		},
	} {
		values := map[string]string{}
		for variable := range strings.FieldsSeq(variables) {
			name, value, _ := strings.Cut(variable, "=")
			values[name] = value
		}
		if o, ignored := startWith(t, "ratelimit", values); o.Ratelimit.Metrics != want || len(ignored) > 0 {
			t.Errorf("%s: %+v, ignored %v", variables, o.Ratelimit.Metrics, ignored)
		}
	}
}
