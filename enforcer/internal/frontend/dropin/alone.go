package dropin

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// aloneAfter is the number of seconds without another replica after which a replica logs a warning. Replicas that
// start together find each other sooner.
const aloneAfter = 15

// Replicas tells operators when a replica counts alone. Such replicas are healthy, but each of them admits
// the whole limit.
type Replicas struct {
	Others func() int // returns the number of other replicas that answer
	Log    *slog.Logger
}

// Metric returns the gauge for alerts.
func (r Replicas) Metric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "sluice_ratelimit_counts_alone", Help: "1 if this replica shares its counts with no other, else 0.",
	}, func() float64 { return float64(1 - min(1, r.Others())) })
}

// Watch logs when this replica has been alone for some time, and when that ends. It returns when ctx ends.
func (r Replicas) Watch(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for seconds := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if r.Others() > 0 {
			if seconds >= aloneAfter {
				r.Log.Info("this replica counts together with others")
			}
			seconds = 0
		} else {
			seconds++
			if seconds == aloneAfter {
				r.Log.Warn("this replica counts alone, because it reaches no other: if there are several, check SLUICE_PEERS and the gossip port")
			}
		}
	}
}
