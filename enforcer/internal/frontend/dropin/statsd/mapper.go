package statsd

import (
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/statsd_exporter/pkg/event"
	"github.com/prometheus/statsd_exporter/pkg/exporter"
	"github.com/prometheus/statsd_exporter/pkg/mapper"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// mapped is the Sink for Prometheus.
type mapped struct {
	exporter *exporter.Exporter
	suffix   string

	batch     event.Events
	batches   chan event.Events // nil until the first Flush
	listening sync.WaitGroup
}

// NewMapped returns a Sink that registers metrics as the file of statsd_exporter at path says.
func NewMapped(path string, tags Tags, registry prometheus.Registerer, log *slog.Logger) (Sink, error) {
	m := &mapper.MetricMapper{Logger: slog.New(slog.DiscardHandler)} // it warns of each deprecated field
	if err := m.InitFromFile(path); err != nil {
		return nil, err
	}
	// The exporter counts its own work in these metrics, which are not registered.
	counters := func(labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "unused"}, labels)
	}
	e := exporter.NewExporter(
		registry, m, log, counters("action"), counters().WithLabelValues(), counters("reason"), counters("type"), counters("type", "metric_name"),
		prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "unused"}, []string{"type"}),
	)
	return &mapped{exporter: e, suffix: tags.suffix()}, nil
}

func (m *mapped) Count(name string, n uint64) {
	m.batch = append(m.batch, &event.CounterEvent{CMetricName: name + m.suffix, CValue: float64(n), CLabels: map[string]string{}})
}

func (m *mapped) Time(name string, milliseconds float64) {
	m.batch = append(m.batch, &event.ObserverEvent{OMetricName: name + m.suffix, OValue: milliseconds, OLabels: map[string]string{}})
}

func (m *mapped) Flush() {
	if len(m.batch) == 0 {
		return
	}
	if m.batches == nil {
		batches := make(chan event.Events)
		m.batches = batches
		m.listening.Go(panics.Func(func() { m.exporter.Listen(batches) }))
	}
	m.batches <- m.batch
	m.batch = nil
}

func (m *mapped) Close() {
	if m.batches != nil {
		close(m.batches)
		m.listening.Wait()
		m.batches = nil
	}
}
