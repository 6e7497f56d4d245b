package counts

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// BenchmarkStore measures the time for one decision: to note it, and to write it half a second later.
// An enforcer has 10,000 clients, and decides 2,000 requests between two writes.
func BenchmarkStore(b *testing.B) {
	const clients, requests = 10_000, 2000
	p, s, now, i := must(decide.CalendarWindow(1000, decide.Year)), open(b, b.TempDir()), start, 0
	for b.Loop() {
		i++
		use(s, now, p, i*7919%clients)
		if i%requests == 0 {
			now = now.Add(limit.Second / 2)
			s.Write(now)
		}
	}
}
