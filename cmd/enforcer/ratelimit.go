package main

import (
	"cmp"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/enforcer"
)

func ratelimitFlags(set *pflag.FlagSet, o *enforcer.RatelimitOptions) {
	set.StringVar(&o.Config, "ratelimit-config", "", "`path` of a YAML file of envoyproxy/ratelimit, or of a folder of such files; the enforcer then counts and answers like that program")
	set.BoolVar(&o.ConfigSiblings, "ratelimit-config-siblings", false, "also read the files and folders named PATH.*, such as config.yaml beside config")
	set.StringVar(&o.XDS, "ratelimit-xds", "", "`address` of a control plane with the configuration of envoyproxy/ratelimit, such as Envoy Gateway")
	set.StringVar(&o.XDSNode, "ratelimit-xds-node", "", "node `id` for that control plane")
	set.BoolVar(&o.XDSTLS, "ratelimit-xds-tls", false, "use TLS to that control plane")
	set.StringVar(&o.XDSCertFile, "ratelimit-xds-cert-file", "", "`path` of a PEM file with a client certificate for it")
	set.StringVar(&o.XDSKeyFile, "ratelimit-xds-key-file", "", "`path` of a PEM file with the private key of that certificate")
	set.StringVar(&o.XDSCAFile, "ratelimit-xds-ca-file", "", "`path` of a PEM file with the control plane's authority (default: the system's authorities)")
	set.StringVar(&o.XDSServerName, "ratelimit-xds-server-name", "", "`name` in the control plane's certificate (default: its host)")
	set.BoolVar(&o.Shadow, "ratelimit-shadow", false, "count by the configuration of envoyproxy/ratelimit, but admit all calls")
	set.BoolVar(&o.Quota, "ratelimit-quota", false, "put all its rules in quota mode: deny a call only if all its descriptors are over their limits")
	set.BoolVar(&o.Metadata, "ratelimit-metadata", false, "add dynamic metadata to the answers: the call, and the metadata of the rules that admit it")
	set.StringVar(&o.Headers, "ratelimit-headers", "", "`names` of three response headers, separated by commas: for the limit, the rest, and the seconds until the reset (default: no headers)")
	set.Float32Var(&o.NearRatio, "ratelimit-near-ratio", 0, "`part` of a limit above which the metrics count hits as near it (default 0.8)")
	set.StringVar(&o.Empty, "ratelimit-empty", "", "`state` while the configuration has no domain: healthy or unhealthy (default: unhealthy with files, healthy with a control plane)")
	set.StringVar(&o.DebugListen, "ratelimit-debug-listen", "", "`address` for the debug port of envoyproxy/ratelimit, with /rlconfig (default: closed)")
	ratelimitMetricsFlags(set, &o.Metrics)
}

// environment reads environment variables, like os.LookupEnv.
type environment func(name string) (string, bool)

func (env environment) get(name, otherwise string) string {
	value, _ := env(name)
	return cmp.Or(value, otherwise)
}

func (env environment) is(name string) bool {
	on, _ := strconv.ParseBool(env.get(name, ""))
	return on
}

const byXDS = "GRPC_XDS_SOTW"

// startsAsRatelimit reports whether the program runs in place of envoyproxy/ratelimit. It also returns the
// arguments without that program's path, which Deployments and Compose files pass to the entry point.
func (env environment) startsAsRatelimit(program string, args []string) (rest []string, inPlace bool) {
	switch {
	case len(args) > 0 && !strings.HasPrefix(args[0], "-") && filepath.Base(args[0]) == "ratelimit":
		return args[1:], true
	case filepath.Base(program) == "ratelimit", env.get("CONFIG_TYPE", "") == byXDS:
		return args, true
	case env.get("RUNTIME_ROOT", "")+env.get("RUNTIME_SUBDIRECTORY", "")+env.get("REDIS_SOCKET_TYPE", "") == "":
		return args, false
	}
	f, err := parse(args, env, io.Discard) // other programs use these variables too, so our own settings have priority
	if err != nil {
		return args, false
	}
	o := &f.options
	return args, o.Policies+o.PoolNamespace+o.Ratelimit.Config+o.Ratelimit.XDS == "" && !o.PoliciesFromPeers
}

// translated returns the environment with the variables of envoyproxy/ratelimit under our names.
// Variables that begin with SLUICE_ have priority.
func (env environment) translated() environment {
	values := env.ratelimitServer()
	env.addAnswers(values)
	env.addMetrics(values)
	if env.get("CONFIG_TYPE", "") == byXDS {
		env.addControlPlane(values)
	} else if env.get("SLUICE_RATELIMIT_CONFIG", "") == "" {
		values["RATELIMIT_CONFIG"] = filepath.Join(env.get("RUNTIME_ROOT", "/srv/runtime_data/current"), env.get("RUNTIME_SUBDIRECTORY", ""), env.get("RUNTIME_APPDIRECTORY", "config"))
		values["RATELIMIT_CONFIG_SIBLINGS"] = env.get("RUNTIME_WATCH_ROOT", "true")
	}
	return func(name string) (string, bool) {
		if value, ok := env(name); ok {
			return value, true
		}
		value := values[strings.TrimPrefix(name, "SLUICE_")]
		return value, value != ""
	}
}

// ignored returns the variables of envoyproxy/ratelimit that are in use and have no effect.
func (env environment) ignored() (names []string) {
	for _, name := range []string{
		"TRACING_ENABLED", "STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT", "GRPC_UDS", "GRPC_CLIENT_TLS_SAN", "GRPC_MAX_CONNECTION_AGE",
		"GRPC_MAX_CONNECTION_AGE_GRACE", "CONFIG_GRPC_XDS_NODE_METADATA", "CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS",
	} {
		if on, err := strconv.ParseBool(env.get(name, "false")); on || err != nil {
			names = append(names, name)
		}
	}
	return names
}

// addAnswers adds the settings for answers and health.
func (env environment) addAnswers(values map[string]string) {
	for ours, theirs := range map[string]string{"SHADOW": "SHADOW_MODE", "QUOTA": "QUOTA_MODE", "METADATA": "RESPONSE_DYNAMIC_METADATA"} {
		values["RATELIMIT_"+ours] = strconv.FormatBool(env.is(theirs))
	}
	if env.is("LIMIT_RESPONSE_HEADERS_ENABLED") {
		values["RATELIMIT_HEADERS"] = strings.Join([]string{
			env.get("LIMIT_LIMIT_HEADER", "RateLimit-Limit"), env.get("LIMIT_REMAINING_HEADER", "RateLimit-Remaining"), env.get("LIMIT_RESET_HEADER", "RateLimit-Reset"),
		}, ",")
	}
	if needed, err := strconv.ParseBool(env.get("HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED", "")); err == nil {
		values["RATELIMIT_EMPTY"] = map[bool]string{true: "unhealthy", false: "healthy"}[needed]
	}
}

// ratelimitServer returns the settings of the ports and the log, by their variables without SLUICE_.
func (env environment) ratelimitServer() map[string]string {
	values := map[string]string{
		"HTTP_LISTEN":            net.JoinHostPort(env.get("HOST", ""), env.get("PORT", "8080")),
		"RLS_LISTEN":             net.JoinHostPort(env.get("GRPC_HOST", ""), env.get("GRPC_PORT", "8081")),
		"GOSSIP_LISTEN":          net.JoinHostPort(env.get("GRPC_HOST", ""), "7946"),
		"ADMIN_LISTEN":           "127.0.0.1:9090",
		"RATELIMIT_DEBUG_LISTEN": net.JoinHostPort(env.get("DEBUG_HOST", ""), env.get("DEBUG_PORT", "6070")),
		"LOG_LEVEL": map[string]string{
			"trace": "debug", "debug": "debug", "warn": "warn", "warning": "warn", "error": "error", "fatal": "error", "panic": "error",
		}[strings.ToLower(env.get("LOG_LEVEL", ""))],
	}
	if strings.EqualFold(env.get("LOG_FORMAT", ""), "json") {
		values["LOG_FORMAT"] = "json"
	}
	if env.is("USE_PROMETHEUS") {
		values["ADMIN_LISTEN"] = env.get("PROMETHEUS_ADDR", ":9090")
	}
	if env.is("GRPC_SERVER_USE_TLS") {
		values["TLS_CERT_FILE"], values["TLS_PRIVATE_KEY_FILE"] = env.get("GRPC_SERVER_TLS_CERT", ""), env.get("GRPC_SERVER_TLS_KEY", "")
		values["TLS_CLIENT_CA_FILE"] = env.get("GRPC_CLIENT_TLS_CACERT", env.get("GRPC_SERVER_TLS_CA_CERT", "")) // Envoy Gateway sets the second
	}
	return values
}

func (env environment) addControlPlane(values map[string]string) {
	server, node := env.get("CONFIG_GRPC_XDS_SERVER_URL", "localhost:18000"), env.get("CONFIG_GRPC_XDS_NODE_ID", "default")
	values["RATELIMIT_XDS"] = server
	values["RATELIMIT_XDS_NODE"] = node
	if host, _, err := net.SplitHostPort(server); err == nil && node == "envoy-ratelimit" {
		values["PEERS"] = enforcer.PeersEnvoyGateway + net.JoinHostPort(host, "18000")
	}
	if env.is("CONFIG_GRPC_XDS_SERVER_USE_TLS") {
		values["RATELIMIT_XDS_TLS"] = "true"
		for ours, theirs := range map[string]string{"CERT_FILE": "CLIENT_TLS_CERT", "KEY_FILE": "CLIENT_TLS_KEY", "CA_FILE": "SERVER_TLS_CACERT", "SERVER_NAME": "SERVER_TLS_SAN"} {
			values["RATELIMIT_XDS_"+ours] = env.get("CONFIG_GRPC_XDS_"+theirs, "")
		}
	}
}
