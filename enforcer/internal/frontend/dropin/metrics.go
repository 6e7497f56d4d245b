package dropin

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/account"
)

// metrics have the names and labels that dashboards and alerts for envoyproxy/ratelimit read.
type metrics struct {
	tables []*seriesTable // by naming; without a pusher, only the first
	pusher *pusher        // nil without Options.Sinks

	calls, invalidCalls, shadowedCalls, loads, failedLoads prometheus.Counter
	responseTime                                           prometheus.Histogram
	timeUnit                                               time.Duration // of responseTime
}

func newMetrics(o *Options) *metrics {
	const prefix = "ratelimit_service_"
	counter := func(name, help string, l prometheus.Labels) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: prefix + name, Help: help, ConstLabels: l})
	}
	method := prometheus.Labels{"grpc_method": "ShouldRateLimit"}
	m := &metrics{
		tables:        []*seriesTable{newSeriesTable(byLabels)},
		timeUnit:      cmp.Or(o.TimeUnit, time.Second),
		calls:         counter("total_requests", "Calls by gRPC.", method),
		invalidCalls:  counter("should_rate_limit_error", "Calls without a domain or a descriptor.", prometheus.Labels{"err_type": "service_error"}),
		shadowedCalls: counter("global_shadow_mode", "Calls that only SHADOW_MODE admitted.", nil),
		loads:         counter("config_load_success", "Configurations without a mistake.", nil),
		failedLoads:   counter("config_load_error", "Configurations with a mistake.", nil),
		responseTime: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: prefix + "response_time_seconds", Help: "Duration of calls by gRPC.", ConstLabels: method,
		}),
	}
	if len(o.Sinks) > 0 {
		m.pusher = newPusher(m, o.Sinks)
		m.tables = append(m.tables, m.pusher.rules)
	}
	return m
}

func (m *metrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.calls, m.invalidCalls, m.shadowedCalls, m.loads, m.failedLoads, m.responseTime}
}

func (m *metrics) observeCall(began time.Time) {
	m.calls.Inc()
	took := time.Since(began)
	m.responseTime.Observe(float64(took) / float64(m.timeUnit))
	if m.pusher != nil {
		m.pusher.addTime(took)
	}
}

// hitMetrics describe series.counters.
var hitMetrics = [len(hitNames)]*prometheus.Desc{
	hitMetric(hitNames[0], "Hits of a rule."),
	hitMetric(hitNames[1], "Hits of descriptors that were within their limit."),
	hitMetric(hitNames[2], "Hits from NEAR_LIMIT_RATIO to 100 % of the limit."),
	hitMetric(hitNames[3], "Hits above the limit."),
	hitMetric(hitNames[4], "Hits above the limit of a rule that never denies."),
}

func hitMetric(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("ratelimit_service_rate_limit_"+name, help, []string{"domain", "key1", "key2"}, nil)
}

// Describe implements prometheus.Collector.
func (s *Service) Describe(out chan<- *prometheus.Desc) {
	for _, m := range hitMetrics {
		out <- m
	}
	for _, c := range s.metrics.collectors() {
		c.Describe(out)
	}
}

// Collect implements prometheus.Collector. Rules that differ only after their second entry share a series.
func (s *Service) Collect(out chan<- prometheus.Metric) {
	for l, h := range s.metrics.tables[byLabels].all() {
		for i, hits := range h.counters() {
			out <- prometheus.MustNewConstMetric(hitMetrics[i], prometheus.CounterValue, float64(hits.Load()), l[:]...)
		}
	}
	for _, c := range s.metrics.collectors() {
		c.Collect(out)
	}
}

// usage has the figures of a rule for the console and the plugin.
type usage struct{ admitted, denied, admittedCalls, deniedCalls atomic.Uint64 }

// addHits adds a call to the figures of its rules. One of them counts the call: one over its limit, if the
// call is denied.
func (s *Service) addHits(c *decision, denied bool) {
	var calls *atomic.Uint64
	for i, h := range c.counted {
		r := c.rules[i]
		used := c.used(i, h)
		for _, t := range s.metrics.tables {
			if hits := t.of(r, c.Domain, c.Descriptors[i].Entries); hits != nil {
				hits.add(r, h.Hits, used, s.options.NearRatio)
			}
		}
		over := used > uint64(r.RequestsPerUnit)
		if over {
			r.usage.denied.Add(h.Hits)
		} else {
			r.usage.admitted.Add(h.Hits)
		}
		switch {
		case r.Shadow:
		case over && denied:
			calls = &r.usage.deniedCalls
		case calls == nil:
			calls = &r.usage.admittedCalls
		}
	}
	if calls != nil {
		calls.Add(1)
	}
	if p := s.metrics.pusher; p != nil && !c.known {
		p.addUnknown(c.Domain, len(c.Descriptors))
	}
	if c.shadowed {
		s.metrics.shadowedCalls.Inc()
	}
}

// add adds the hits of a descriptor. Used is its count with these hits.
func (s *series) add(r *rule, hits, used uint64, nearRatio float32) {
	allowed := uint64(r.RequestsPerUnit)
	above := func(threshold uint64) uint64 { return min(hits, used-min(used, threshold)) }
	s.total.Add(hits)
	s.over.Add(above(allowed))
	s.near.Add(above(min(allowed, uint64(float32(allowed)*nearRatio))) - above(allowed))
	if used <= allowed {
		s.within.Add(hits)
	}
	if r.Shadow {
		s.shadowed.Add(above(allowed))
	}
}

// Usage returns the usage of the limits that SetTree has described, as in engine.Report.
func (s *Service) Usage() map[uint64]account.Usage {
	all := map[uint64]account.Usage{}
	for name, r := range s.rules.Load().byName {
		all[policy.LimitID(&policy.Policy{Namespace: name.Namespace, Name: name.Policy}, &policy.Limit{Name: name.Limit})] = account.Usage{
			Admitted: int64(r.usage.admitted.Load()), Limited: int64(r.usage.denied.Load()),
			AdmittedCalls: int64(r.usage.admittedCalls.Load()), LimitedCalls: int64(r.usage.deniedCalls.Load()),
		}
	}
	return all
}
