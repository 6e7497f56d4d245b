package enforcer

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/internal/call"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// BenchmarkObserved compares decisions that are recorded for operators with decisions alone.
// Both run in turn, in short batches. The fastest batch of each counts, because other work on
// the machine only adds time.
func BenchmarkObserved(b *testing.B) {
	e := unserved(b, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec: {domain: storefront, limits: [{name: l, when: ["request.path != '/free'"], key: ["request.headers['x-api-key']"], rate: {requests: 1000000000, per: 1s}}]}
`)
	watch, err := newObserver(e, prometheus.NewRegistry())
	if err != nil {
		b.Fatal(err)
	}
	alone := &call.Frontend{Engine: e.engine, Runner: e.runner, Record: func(*request.Request, *request.Answer) {}}
	seen := &call.Frontend{Engine: e.engine, Runner: e.runner, Record: watch.recorder("http", nil)}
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
				ours, theirs = append(ours, with()), append(theirs, without())
			}
			b.ReportMetric(slices.Min(ours)/slices.Min(theirs), "ratio")
			b.ReportMetric(slices.Min(ours)-slices.Min(theirs), "more-ns/op")
			b.ReportMetric(slices.Min(theirs), "alone-ns/op")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// unserved returns an enforcer with policies that does not answer calls.
func unserved(tb testing.TB, policies string) *Enforcer {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "policies.yaml")
	if err := os.WriteFile(path, []byte(policies), 0o600); err != nil {
		tb.Fatal(err)
	}
	const free = "127.0.0.1:0"
	e, err := New(tb.Context(), Options{
		Node: "a", Policies: path, MaxKeys: 1000, Log: slog.New(slog.DiscardHandler),
		HTTPListen: free, RLSListen: free, GossipListen: free, AdminListen: free,
	})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = e.Close() })
	return e
}
