package enforcer_test

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/counts"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// BenchmarkStartWithStoredCounts measures the time from the start of an enforcer with a million stored
// counters until it is ready, and the size of its file.
func BenchmarkStartWithStoredCounts(b *testing.B) {
	const counters = 1_000_000
	folder, month := b.TempDir(), limit.InstantOf(time.Now())
	policies, storage := filepath.Join(folder, "web.yaml"), filepath.Join(folder, "counts")
	writePolicy(b, policies, quotas)
	params, err := decide.CalendarWindow(100, decide.Month)
	if err != nil {
		b.Fatal(err)
	}
	id := policy.LimitID(&policy.Policy{Namespace: "shop", Name: "web"}, &policy.Limit{Name: "month"})
	store := counts.Open(storage, counters, slog.New(slog.DiscardHandler))
	store.SetSeed(gossip.Seed{Value: [16]byte{1}, Born: month})
	for i := range counters {
		key := limit.Key{Hi: uint64(i+1) * 0x9e3779b97f4a7c15, Lo: uint64(i+1) * 0xbf58476d1ce4e5b9}
		store.Consume(month, []usage.Change{{Counter: estimate.ID{Key: key, Limit: id}, Params: &params, Price: 50, Used: 50}})
		if i%(counters/20) == 0 {
			store.Write(month)
		}
	}
	store.Write(month)
	size := store.Report().Bytes
	if err := store.Close(); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		e := start(b, enforcer.Options{Policies: policies, Storage: storage, MaxKeys: counters, Node: "n"})
		b.StopTimer()
		if err := e.stop(); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
	}
	b.ReportMetric(float64(size)/1e6, "MB")
}
