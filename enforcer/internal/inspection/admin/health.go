package admin

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// Calls counts calls that show a mistake in the configuration of a proxy.
type Calls struct {
	unknown  prometheus.Counter
	problems *prometheus.CounterVec
}

// NewCalls registers the counters. It creates the counter of every problem at once, so that an
// alert sees the increase from 0 to 1.
func NewCalls(r prometheus.Registerer, problems ...string) (*Calls, error) {
	c := &Calls{
		prometheus.NewCounter(prometheus.CounterOpts{
			Name: "sluice_unknown_domain_requests_total",
			Help: "Requests for a domain without a policy. They are not limited. GET /v1/requests on the admin port shows them.",
		}),
		prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sluice_proxy_problems_total",
			Help: "Calls that may not be limited as intended, by problem of the proxy. The log names the proxy and what to change.",
		}, []string{"problem"}),
	}
	for _, p := range problems {
		c.problems.WithLabelValues(p)
	}
	return c, errors.Join(r.Register(c.unknown), r.Register(c.problems))
}

// UnknownDomain counts a request for a domain without a policy.
func (c *Calls) UnknownDomain() { c.unknown.Inc() }

// Problem counts a call with a problem.
func (c *Calls) Problem(name string) { c.problems.WithLabelValues(name).Inc() }

// RegisterPolicies registers the number of policies in force, and whether these are the newest
// ones. Each scrape calls both functions.
func RegisterPolicies(r prometheus.Registerer, policies func() int, newest func() bool) error {
	return errors.Join(
		r.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "sluice_policies",
			Help: "Policies in force. With 0, all requests are admitted.",
		}, func() float64 { return float64(policies()) })),
		r.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "sluice_policies_last_reload_successful",
			Help: "1 if the newest policies are in force. 0 if they have an error, so that older ones stay in force. The log and GET /v1/state have the error.",
		}, func() float64 {
			if newest() {
				return 1
			}
			return 0
		})),
	)
}
