package replay_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

// The test compares the heap after a tenth of a log with that at its end. The reader has its own test.
func TestTenTimesTheLinesNeedNoMoreMemory(t *testing.T) {
	const tenth, clients, slack = 5000, 100, 128 << 10 // the slack is less than 3 bytes for each further line
	var log strings.Builder
	for i := range 10 * tenth {
		log.WriteString(line(time.Duration(i)*100*ms, fmt.Sprint("192.0.2.", i%clients), "/", 200, 15*second))
	}
	for name, c := range map[string]struct {
		limit     policy.Limit
		allocates bool // the engine allocates holds or rows
	}{
		"Gossip":          {perAddress(3, "1m"), false},
		"Exact":           {perAddress(3, "1m", shared("Exact")), false},
		"records":         {perAddress(20, "24h"), true},
		"inFlight":        {perAddress(0, "", inFlight(1)), true},
		"a response cost": {perAddress(3, "1m", costs("response.status / 200")), true},
	} {
		var early, late runtime.MemStats
		n := 0
		at := map[int]*runtime.MemStats{tenth: &early, 10*tenth - 1: &late}
		r := run(t, web(c.limit), log.String(), replay.Options{Decided: func(*accesslog.Entry, bool) {
			n++
			if at[n] != nil {
				runtime.GC()
				runtime.GC() // empties each sync.Pool
				runtime.ReadMemStats(at[n])
			}
		}})
		if late.HeapAlloc > early.HeapAlloc+slack || r.Limits[0].DeniedClients != clients {
			t.Errorf("%s: the heap grows from %d to %d bytes, with %d denied clients", name, early.HeapAlloc, late.HeapAlloc, r.Limits[0].DeniedClients)
		}
		if mallocs := late.Mallocs - early.Mallocs; mallocs > tenth && !c.allocates {
			t.Errorf("%s: %d allocations for %d lines", name, mallocs, 9*tenth)
		}
	}
}
