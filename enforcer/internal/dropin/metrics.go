package dropin

import (
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// The figures of a rule. The first ones are hits, in the order of metrics.
const (
	total = iota
	within
	near
	over
	shadowed
	denied
	admittedCalls
	deniedCalls
	figures
)

// hits has the figures of a rule at this enforcer.
type hits [figures]atomic.Uint64

// metrics have the names and labels that dashboards for envoyproxy/ratelimit read.
var metrics = [...]*prometheus.Desc{
	total:    metric("total_hits", "Hits of a rule."),
	within:   metric("within_limit", "Hits of descriptors that were within their limit."),
	near:     metric("near_limit", "Hits from 80 to 100 % of the limit."),
	over:     metric("over_limit", "Hits above the limit."),
	shadowed: metric("shadow_mode", "Hits above the limit of a rule that never denies."),
}

func metric(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("ratelimit_service_rate_limit_"+name, help, []string{"domain", "key1", "key2"}, nil)
}

// addHits adds a call to the figures of its rules. One of them counts the call: a denying one, if any.
func (c *decision) addHits() {
	var calls *atomic.Uint64
	for i, h := range c.counted {
		r := c.rules[i]
		above := func(threshold uint64) uint64 { return min(h.Hits, h.Total-min(h.Total, threshold)) }
		r.hits[total].Add(h.Hits)
		r.hits[over].Add(above(h.Limit))
		r.hits[near].Add(above(h.Limit*4/5) - above(h.Limit))
		if h.Total <= h.Limit {
			r.hits[within].Add(h.Hits)
		} else {
			r.hits[denied].Add(h.Hits)
		}
		switch {
		case r.Shadow:
			r.hits[shadowed].Add(above(h.Limit))
		case h.Total > h.Limit:
			calls = &r.hits[deniedCalls]
		case calls == nil:
			calls = &r.hits[admittedCalls]
		}
	}
	if calls != nil {
		calls.Add(1)
	}
}

// Describe implements prometheus.Collector.
func (s *Service) Describe(out chan<- *prometheus.Desc) {
	for _, m := range metrics {
		out <- m
	}
}

// Collect implements prometheus.Collector. It adds up rules that differ only after their second entry.
func (s *Service) Collect(out chan<- prometheus.Metric) {
	sums := map[[3]string][len(metrics)]uint64{}
	for _, r := range s.rules.Load().all {
		labels := [3]string{strings.ToValidUTF8(r.Domain, "?")}
		for i, n := range r.Path[:min(2, len(r.Path))] {
			labels[1+i] = strings.ToValidUTF8(n.Name(), "?")
		}
		sum := sums[labels]
		for i := range sum {
			sum[i] += r.hits[i].Load()
		}
		sums[labels] = sum
	}
	for labels, sum := range sums {
		for i, m := range metrics {
			out <- prometheus.MustNewConstMetric(m, prometheus.CounterValue, float64(sum[i]), labels[:]...)
		}
	}
}

// Usage returns the usage of the limits that SetTree has described, as in engine.Report.
func (s *Service) Usage() map[uint64]account.Usage {
	all := map[uint64]account.Usage{}
	for name, r := range s.rules.Load().byName {
		all[policy.LimitID(&policy.Policy{Namespace: name.Namespace, Name: name.Policy}, &policy.Limit{Name: name.Limit})] = account.Usage{
			Admitted: int64(r.hits[within].Load()), Limited: int64(r.hits[denied].Load()),
			AdmittedCalls: int64(r.hits[admittedCalls].Load()), LimitedCalls: int64(r.hits[deniedCalls].Load()),
		}
	}
	return all
}
