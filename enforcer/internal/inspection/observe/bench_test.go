package observe

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/request"
)

// BenchmarkObserved compares decisions that are recorded for operators with decisions alone.
// Both run in turn, in short batches. The fastest batch of each counts, because other work on
// the machine only adds time.
func BenchmarkObserved(b *testing.B) {
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "storefront", Limits: []policy.Limit{{
			Name: "l", When: []string{"request.path != '/free'"}, Key: []string{"request.headers['x-api-key']"},
			Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1_000_000_000, Per: "1s"},
		}},
	}}})
	if err != nil {
		b.Fatal(err)
	}
	now := clock.New().Now
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000})
	if err != nil {
		b.Fatal(err)
	}
	e.Driver().SetPolicy(now(), snapshot)
	o, err := New(e.Inspector(), now, prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	alone := &call.Frontend{Engine: e, Runner: call.NewRunner(now), Record: func(*request.Request, *request.Answer) {}}
	seen := &call.Frontend{Engine: e, Runner: alone.Runner, Record: o.Recorder("http")}
	for _, c := range []struct{ name, domain, path string }{
		{"Admitted", "storefront", "/"}, {"NotLimited", "storefront", "/free"}, {"UnknownDomain", "storefornt", "/"},
	} {
		b.Run(c.name, func(b *testing.B) {
			req := &request.Request{Domain: c.domain, Cost: 1, HTTP: &request.HTTP{Path: c.path, Headers: request.Values{"x-api-key": "alice"}}}
			batch := func(decide func(*request.Request, *request.Answer)) func() float64 {
				ans := new(request.Answer)
				return func() float64 {
					const n = 10_000
					began := time.Now()
					for range n {
						decide(req, ans)
					}
					return float64(time.Since(began).Nanoseconds()) / n
				}
			}
			with, without := batch(seen.Decide), batch(alone.Decide)
			with()
			without()
			var ours, theirs []float64
			for b.Loop() {
				ours = append(ours, with())
				theirs = append(theirs, without())
			}
			b.ReportMetric(slices.Min(ours)/slices.Min(theirs), "ratio")
			b.ReportMetric(slices.Min(ours)-slices.Min(theirs), "more-ns/op")
			b.ReportMetric(slices.Min(theirs), "alone-ns/op")
			b.ReportMetric(0, "ns/op")
		})
	}
}
