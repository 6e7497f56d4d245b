package controllers

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/pool"
)

// conditionMetrics exports the conditions in the status of policies and pools. The number of series
// is bounded, because its labels are existing pools, conditions and reasons.
type conditionMetrics struct {
	client    client.Reader
	namespace string          // of the pools
	elected   <-chan struct{} // closed when this manager is the leader; the others export nothing
}

var (
	policyConditionsDesc = prometheus.NewDesc("sluice_policy_conditions",
		"Policies by pool, and by the status and the reason of each condition. The pool is empty for policies whose pool does not exist.",
		[]string{"pool", "condition", "status", "reason"}, nil)
	poolConditionsDesc = prometheus.NewDesc("sluice_pool_conditions",
		"Conditions of each pool, with their status and reason. The value is 1.", []string{"pool", "condition", "status", "reason"}, nil)
	countsLostDesc = prometheus.NewDesc("sluice_pool_counts_lost",
		"1 for a day after a pool with quotas has lost some or all of its counts, or until all are restored. 0 otherwise.", []string{"pool"}, nil)
)

// conditionSeries has the labels of a sample.
type conditionSeries struct{ pool, condition, status, reason string }

// Describe implements prometheus.Collector.
func (m conditionMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- policyConditionsDesc
	ch <- poolConditionsDesc
	ch <- countsLostDesc
}

// Collect implements prometheus.Collector.
func (m conditionMetrics) Collect(ch chan<- prometheus.Metric) {
	select {
	case <-m.elected:
	default:
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var pools v1alpha1.EnforcerPoolList
	if err := m.client.List(ctx, &pools, client.InNamespace(m.namespace), client.UnsafeDisableDeepCopy); err != nil {
		ch <- prometheus.NewInvalidMetric(poolConditionsDesc, err)
		return
	}
	var policies v1alpha1.RateLimitPolicyList
	if err := m.client.List(ctx, &policies, client.UnsafeDisableDeepCopy); err != nil {
		ch <- prometheus.NewInvalidMetric(policyConditionsDesc, err)
		return
	}
	exists := map[string]bool{}
	ofPools := map[conditionSeries]int{}
	ofPolicies := map[conditionSeries]int{}
	for i := range pools.Items {
		exists[pools.Items[i].Name] = true
		countConditions(ofPools, pools.Items[i].Name, pools.Items[i].Status.Conditions)
		lost := 0.0
		if pool.LostAt(pools.Items[i].Status.Counts) != nil { // the reason of Warning names only one problem
			lost = 1
		}
		ch <- prometheus.MustNewConstMetric(countsLostDesc, prometheus.GaugeValue, lost, pools.Items[i].Name)
	}
	for i := range policies.Items {
		pool := policies.Items[i].Pool()
		if !exists[pool] {
			pool = ""
		}
		countConditions(ofPolicies, pool, policies.Items[i].Status.Conditions)
	}
	for desc, counts := range map[*prometheus.Desc]map[conditionSeries]int{poolConditionsDesc: ofPools, policyConditionsDesc: ofPolicies} {
		for s, n := range counts {
			ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(n), s.pool, s.condition, s.status, s.reason)
		}
	}
}

func countConditions(counts map[conditionSeries]int, pool string, conditions []metav1.Condition) {
	for i := range conditions {
		c := &conditions[i]
		counts[conditionSeries{pool, c.Type, string(c.Status), c.Reason}]++
	}
}
