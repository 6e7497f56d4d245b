package counts

import (
	"log/slog"
	"runtime"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// BenchmarkStore measures the time for one decision: to note it, and to write it half a second later.
// An enforcer has 10,000 clients, and decides 2,000 requests between two writes.
func BenchmarkStore(b *testing.B) {
	const clients, requests = 10_000, 2000
	p := must(decide.CalendarWindow(1000, decide.Year))
	s := open(b, b.TempDir())
	now := start
	i := 0
	for b.Loop() {
		i++
		use(s, now, p, i*7919%clients)
		if i%requests == 0 {
			now = now.Add(limit.Second / 2)
			s.Write(now)
		}
	}
}

// BenchmarkLoadRecords measures how long an enforcer reads a million records with one cell each, and their size
// in memory and on disk.
func BenchmarkLoadRecords(b *testing.B) {
	const records = 1_000_000
	dir := b.TempDir()
	rule := record.NewRule(7, 0, *must(decide.CalendarWindow(1000, decide.Year)), false)
	load := func() *Store {
		s := Open(dir, records, slog.New(slog.DiscardHandler))
		attach(s, engine.Options{Node: "a", MaxKeys: 2 * records, Seed: seed.Value, Born: start}, 1)
		return s
	}
	s := load()
	for i := range records {
		s.engine.Records().Import(start, key(i), rule, 1, start, 1)
		if i%10_000 == 0 {
			s.Write(start)
		}
	}
	s.Write(start)
	for b.Loop() {
		_ = s.Close()
		s = load()
	}
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	b.ReportMetric(float64(memory.HeapAlloc)/records, "B/record")
	b.ReportMetric(float64(s.Report().Bytes)/records, "file-B/record")
	_ = s.Close()
}
