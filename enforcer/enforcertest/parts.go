package enforcertest

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// Checks returns the handler of the HTTP port, which asks d instead of an engine.
func Checks(d httpcheck.Decider) http.Handler { return httpcheck.New(httpcheck.Options{Decider: d}) }

// OptionalMetrics returns the collector of an enforcer with a database, checkpoints, a queue, slots and a table.
func OptionalMetrics() prometheus.Collector {
	counts := admin.Counts{
		Database: &report.Database{}, Queues: []admin.Queue{{}}, Slots: []admin.Slots{{Shared: true}}, Tables: []report.Table{{LastWrite: time.Now()}},
		Checkpoints: &report.Checkpoints{Saves: true},
	}
	return admin.NewCollector(func() admin.Counts { return counts })
}
