// Package statsd sends counters and timers to where envoyproxy/ratelimit sends them: to a StatsD server, to a
// Datadog agent, or through a mapping of statsd_exporter to Prometheus.
package statsd

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"
)

// Sink receives metrics by their names in StatsD. It is not safe for concurrent use. It connects when it has
// something to send, and drops metrics while it cannot.
type Sink interface {
	// Count adds to a counter. With 0 it only says that the counter exists.
	Count(name string, n uint64)

	// Time adds one sample to a timer.
	Time(name string, milliseconds float64)

	// Flush sends what the Sink has kept. It may wait for the network.
	Flush()

	// Close frees the resources of the Sink.
	Close()
}

// Tags are added to each metric.
type Tags map[string]string

// ParseTags reads a list such as "env:prod,team:edge".
func ParseTags(list string) (Tags, error) {
	tags := Tags{}
	if strings.TrimSpace(list) == "" {
		return tags, nil
	}
	for pair := range strings.SplitSeq(list, ",") {
		key, value, found := strings.Cut(pair, ":")
		if !found || key == "" {
			return nil, fmt.Errorf("%q is no tag: write KEY:VALUE, and separate tags by commas", pair)
		}
		tags[key] = value
	}
	return tags, nil
}

var tagSeparators = strings.NewReplacer(".", "_", ":", "_", "|", "_")

// joined returns each tag with a value as one text, in the order of the keys.
func (t Tags) joined(prefix, separator string) (all []string) {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		if t[key] != "" {
			all = append(all, prefix+key+separator+tagSeparators.Replace(t[key]))
		}
	}
	return all
}

// suffix returns the end of each name for a protocol without tags, as in ".__env=prod".
func (t Tags) suffix() string { return strings.Join(t.joined(".__", "="), "") }

// retryAfter is the time after an error in which a Sink drops its metrics.
const retryAfter = 3 * time.Second

// outage logs the first error of a server, and spaces the attempts to reach it.
type outage struct {
	log      *slog.Logger
	failedAt time.Time // zero while the server works
}

func (o *outage) mayRetry() bool { return o.failedAt.IsZero() || time.Since(o.failedAt) >= retryAfter }

// report notes the result of an attempt.
func (o *outage) report(err error) {
	switch {
	case err != nil && o.failedAt.IsZero():
		o.log.Warn("metrics do not reach the StatsD server: check STATSD_HOST and STATSD_PORT, or set USE_STATSD=false", "error", err)
		fallthrough
	case err != nil:
		o.failedAt = time.Now()
	case !o.failedAt.IsZero():
		o.log.Info("metrics reach the StatsD server again")
		o.failedAt = time.Time{}
	}
}
