package admin

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// Queue describes the waiting requests of one limit since the enforcer started.
type Queue struct {
	Namespace, Policy, Limit string
	report.Queue

	// Within counts the served requests that have waited at most some seconds. WaitSeconds is the sum of their waits.
	Within      map[float64]uint64
	WaitSeconds float64
}

var (
	queueLength  = desc("queue_requests", "Requests that wait their turn at a limit with wait. Each enforcer counts its own and those of its guests, so add up the pool.", "namespace", "policy", "limit")
	queueWaits   = desc("queue_wait_seconds", "Time that requests have waited until they got their slot or tokens. With slots, this includes those that could have waited but got one at once.", "namespace", "policy", "limit")
	queueDrops   = desc("queue_dropped_total", "Requests that waited and were not served, by reason: timeout (wait.upTo or the caller's time has passed), full (the queue had no room) or caller_gone (the caller left while it waited, or after its wait for a slot but before the response).", "namespace", "policy", "limit", "reason")
	couldNotWait = desc("queue_could_not_wait_total", "Requests that a limit with wait denied at once, because their callers had declared no time to wait. The status of the policy has the remedies.", "namespace", "policy", "limit")
)

func (n *Counts) collectQueues(out samples) {
	for i := range n.Queues {
		q := &n.Queues[i]
		out.gauge(queueLength, float64(q.Waiting), q.Namespace, q.Policy, q.Limit)
		out <- prometheus.MustNewConstHistogram(queueWaits, uint64(q.Served), q.WaitSeconds, q.Within, q.Namespace, q.Policy, q.Limit)
		out.counter(queueDrops, float64(q.TimedOut), q.Namespace, q.Policy, q.Limit, "timeout")
		out.counter(queueDrops, float64(q.Full), q.Namespace, q.Policy, q.Limit, "full")
		out.counter(queueDrops, float64(q.Left), q.Namespace, q.Policy, q.Limit, string(CallerGone))
		out.counter(couldNotWait, float64(q.CouldNotWait), q.Namespace, q.Policy, q.Limit)
	}
}
