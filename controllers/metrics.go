package controllers

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/process/version"
)

// metrics exports the cached state of the pools, and the version. The number of series is
// bounded, because its labels are pools, reasons and states.
type metrics struct{ cache *poolcache.Cache }

var (
	policiesDesc = prometheus.NewDesc("sluice_pool_policies",
		"Policies of a pool, by the reason of their condition Accepted. Every reason other than Accepted is a problem that an author must fix.", []string{"pool", "reason"}, nil)
	enforcersDesc = prometheus.NewDesc("sluice_pool_enforcers",
		"Ready enforcers of a pool, by state: programmed (runs the published document), lagging (runs another one or none), or silent (does not answer).", []string{"pool", "state"}, nil)
	buildDesc = prometheus.NewDesc("sluice_manager_build_info",
		"Version of this manager, and the commit it was built from.", []string{"version", "revision"}, nil)
)

// Describe implements prometheus.Collector.
func (m metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{policiesDesc, enforcersDesc, buildDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m metrics) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value int, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
	}
	for pool, state := range m.cache.All() {
		if state.Result == nil {
			continue
		}
		reasons := map[string]int{}
		for _, policy := range state.Result.Policies {
			reasons[policy.Outcome.Reason]++
		}
		for reason, n := range reasons {
			gauge(policiesDesc, n, pool, reason)
		}
		if state.Observation == nil {
			continue
		}
		enforcers := map[string]int{"programmed": 0, "lagging": 0, "silent": 0}
		for _, e := range state.Observation.Enforcers {
			switch {
			case e.Problem != "":
				enforcers["silent"]++
			case e.Digest == state.Result.Digest:
				enforcers["programmed"]++
			default:
				enforcers["lagging"]++
			}
		}
		for name, n := range enforcers {
			gauge(enforcersDesc, n, pool, name)
		}
	}
	gauge(buildDesc, 1, version.String(), version.Revision())
}
