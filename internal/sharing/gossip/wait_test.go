package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// A report that changes no decision waits, so that several share a frame. An urgent report is sent
// at once, and the waiting ones with it.
func TestEntriesShareAFrame(t *testing.T) {
	const due = 33 * 20 * limit.Millisecond // the leeway is 33 tokens, at 50 per second
	for _, c := range []struct {
		name    string
		burst   bool // of requests on another counter, while three reports wait
		after   limit.Span
		entries int
	}{
		{"far from the limit", false, due + estimate.RoutineDelay, 3},
		{"another counter near the limit", true, due + 3*limit.Millisecond, 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newJoined(t)
			for at := limit.Span(0); at < 2*due; at += limit.Millisecond {
				now := start.Add(at)
				if i := int(at / limit.Millisecond % 20); i < 3 { // 50 requests per second for each counter
					n.counters.request(now, keysFor("b", i), daily, 1)
				}
				if c.burst && at == c.after {
					n.counters.request(now, keysFor("b", 3), daily, 600)
				}
				n.Tick(now, &n.out)
				if got := n.out.entries(t)["b"]; len(got) > 0 {
					if at != c.after || len(got) != c.entries {
						t.Errorf("a frame with %d entries after %v, want %d after %v", len(got), at.Duration(), c.entries, c.after.Duration())
					}
					return
				}
			}
			t.Error("no frame was sent")
		})
	}
}
