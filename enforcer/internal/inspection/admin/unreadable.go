package admin

import "github.com/prometheus/client_golang/prometheus"

// Unreadable counts the requests whose content a limit could not read.
type Unreadable struct {
	Namespace, Policy, Limit string
	Reason, Outcome          string
	Requests                 uint64
}

var unreadable = desc("limit_unreadable_total",
	"Requests whose content a limit could not read, by reason: unreadable_body, conflicting_headers, invalid_cost, too_many_values or no_price. "+
		"The outcome is refused, would_refuse (in mode Shadow), or charged (an invalid cost without onInvalidCost, or a response whose model has no price). "+
		"A limit has this metric after its first such request.",
	"namespace", "policy", "limit", "reason", "outcome")

// UnreadableCollector is a prometheus.Collector for the counts that the function returns.
type UnreadableCollector func() []Unreadable

// Describe implements prometheus.Collector.
func (UnreadableCollector) Describe(out chan<- *prometheus.Desc) { out <- unreadable }

// Collect implements prometheus.Collector.
func (counts UnreadableCollector) Collect(out chan<- prometheus.Metric) {
	for _, u := range counts() {
		out <- prometheus.MustNewConstMetric(unreadable, prometheus.CounterValue, float64(u.Requests), u.Namespace, u.Policy, u.Limit, u.Reason, u.Outcome)
	}
}
