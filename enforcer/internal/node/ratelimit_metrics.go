package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin/statsd"
)

// RatelimitMetrics says where an enforcer reports the metrics of envoyproxy/ratelimit. With the zero value, its admin
// port has them as in that program's default mapping to Prometheus.
type RatelimitMetrics struct {
	// StatsD is the address tcp://HOST:PORT or udp://HOST:PORT of a StatsD server.
	StatsD string

	// DogStatsD is the address HOST:PORT of a Datadog agent.
	DogStatsD string

	// Mogrifiers rename metrics for that agent. It is a JSON list of objects with pattern, name and tags.
	Mogrifiers string

	// Mapper is the path of a file of statsd_exporter. It replaces the default mapping, unless it has a mistake.
	Mapper string

	// Tags are added to the metrics for StatsD, DogStatsD and Mapper, as in "env:prod,team:edge".
	Tags string

	// Interval is how often their counters are updated. The default is 10 seconds.
	Interval time.Duration

	// Milliseconds makes the default mapping report response times in milliseconds.
	Milliseconds bool

	// Path is a further path of the metrics at the admin port.
	Path string
}

func (r *RatelimitMetrics) interval() time.Duration { return cmp.Or(r.Interval, 10*time.Second) }

func (r *RatelimitMetrics) timeUnit() time.Duration {
	if r.Milliseconds {
		return time.Millisecond
	}
	return time.Second
}

func (r *RatelimitMetrics) validate(wrong func(format string, args ...any)) {
	switch _, _, err := r.servers(nil); {
	case err != nil:
		wrong("%w", err)
	case r.Interval < 0:
		wrong("--ratelimit-stats-interval %v: write a time such as 10s", r.Interval)
	case r.Path != "" && !strings.HasPrefix(r.Path, "/"):
		wrong("--ratelimit-metrics-path %q: begin it with /", r.Path)
	case r.Mogrifiers != "" && r.DogStatsD == "":
		wrong("--ratelimit-mogrifiers needs --ratelimit-dogstatsd: add it, or remove the flag")
	}
}

// servers returns the sinks for StatsD and DogStatsD, which have not connected yet.
func (r *RatelimitMetrics) servers(log *slog.Logger) (all []statsd.Sink, tags statsd.Tags, err error) {
	failed := func(flag string, cause error) bool {
		if cause != nil {
			err = errors.Join(err, fmt.Errorf("--ratelimit-%s: %w", flag, cause))
		}
		return cause != nil
	}
	tags, cause := statsd.ParseTags(r.Tags)
	failed("stats-tags", cause)
	mogrifiers, cause := statsd.ParseMogrifiers(r.Mogrifiers)
	failed("mogrifiers", cause)
	if sink, cause := statsd.NewPlain(r.StatsD, tags, log); r.StatsD != "" && !failed("statsd", cause) {
		all = append(all, sink)
	}
	if sink, cause := statsd.NewDatadog(r.DogStatsD, tags, mogrifiers, log); r.DogStatsD != "" && !failed("dogstatsd", cause) {
		all = append(all, sink)
	}
	return all, tags, err
}

// sinks returns all sinks, and whether one of them replaces the default mapping. As in envoyproxy/ratelimit, a mistake in
// that file does not keep the limiter from starting.
func (r *RatelimitMetrics) sinks(registry prometheus.Registerer, log *slog.Logger) (all []statsd.Sink, mapped bool) {
	all, tags, _ := r.servers(log) // validate has reported the error
	if r.Mapper == "" {
		return all, false
	}
	sink, err := statsd.NewMapped(r.Mapper, tags, registry, log)
	if err != nil {
		log.Error("the mapping of metrics is unusable, so they have the default names", "file", r.Mapper, "error", err)
		return all, false
	}
	return append(all, sink), true
}

// withPath lets the handler of the admin port also answer at Path.
func (r *RatelimitMetrics) withPath(admin http.Handler) http.Handler {
	if r.Path == "" {
		return admin
	}
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == r.Path {
			req = req.Clone(req.Context())
			req.URL.Path = "/metrics"
			req.URL.RawPath = ""
		}
		admin.ServeHTTP(w, req)
	})
}
