package main

import (
	"encoding/json"
	"net"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/enforcer"
)

func ratelimitMetricsFlags(set *pflag.FlagSet, o *enforcer.RatelimitMetrics) {
	set.StringVar(&o.StatsD, "ratelimit-statsd", "", "`address` tcp://HOST:PORT or udp://HOST:PORT of a StatsD server for the metrics of envoyproxy/ratelimit")
	set.StringVar(&o.DogStatsD, "ratelimit-dogstatsd", "", "`address` HOST:PORT of a Datadog agent for these metrics")
	set.StringVar(&o.Mogrifiers, "ratelimit-mogrifiers", "", "JSON `list` of objects with pattern, name and tags, which rename metrics for that agent")
	set.StringVar(&o.Mapper, "ratelimit-mapper", "", "`path` of a file of statsd_exporter that maps these metrics to Prometheus (default: the mapping of envoyproxy/ratelimit)")
	set.StringVar(&o.Tags, "ratelimit-stats-tags", "", "`tags` for StatsD, Datadog and that file, as in env:prod,team:edge")
	set.DurationVar(&o.Interval, "ratelimit-stats-interval", 0, "`time` between two updates of their counters (default 10s)")
	set.BoolVar(&o.Milliseconds, "ratelimit-milliseconds", false, "let the default mapping report response times in milliseconds")
	set.StringVar(&o.Path, "ratelimit-metrics-path", "", "further `path` of the metrics at the admin port")
}

// addMetrics adds the settings for metrics.
func (env environment) addMetrics(values map[string]string) {
	values["RATELIMIT_NEAR_RATIO"] = env.get("NEAR_LIMIT_RATIO", "")
	if env.is("DISABLE_STATS") {
		return
	}
	values["RATELIMIT_STATS_TAGS"], values["RATELIMIT_STATS_INTERVAL"] = env.get("EXTRA_TAGS", ""), env.get("STATS_FLUSH_INTERVAL", "")
	server := net.JoinHostPort(env.get("STATSD_HOST", "localhost"), env.get("STATSD_PORT", "8125"))
	byDefault := !env.is("USE_DOG_STATSD") && !env.is("USE_PROMETHEUS")
	if on, _ := strconv.ParseBool(env.get("USE_STATSD", strconv.FormatBool(byDefault))); on {
		values["RATELIMIT_STATSD"] = env.get("STATSD_PROTOCOL", "tcp") + "://" + server
	}
	if env.is("USE_DOG_STATSD") {
		values["RATELIMIT_DOGSTATSD"] = server
		values["RATELIMIT_MOGRIFIERS"] = env.mogrifiers()
	}
	if env.is("USE_PROMETHEUS") {
		values["RATELIMIT_MAPPER"], values["RATELIMIT_METRICS_PATH"] = env.get("PROMETHEUS_MAPPER_YAML", ""), env.get("PROMETHEUS_PATH", "")
		values["RATELIMIT_MILLISECONDS"] = strconv.FormatBool(env.is("PROMETHEUS_RESPONSE_TIME_AS_MILLISECONDS"))
	}
}

// mogrifiers returns the value of --ratelimit-mogrifiers.
func (env environment) mogrifiers() string {
	names := env.get("USE_DOG_STATSD_MOGRIFIERS", "")
	if names == "" {
		return ""
	}
	var all []map[string]string
	for name := range strings.SplitSeq(strings.ToUpper(names), ",") {
		field := func(field string) string { return env.get("DOG_STATSD_MOGRIFIER_"+name+"_"+field, "") }
		all = append(all, map[string]string{"pattern": field("PATTERN"), "name": field("NAME"), "tags": field("TAGS")})
	}
	text, _ := json.Marshal(all) // texts have no error
	return string(text)
}
