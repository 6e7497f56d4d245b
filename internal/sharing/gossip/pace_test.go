package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func TestANodeSleepsWhileItsCountersAreFarFromTheirLimits(t *testing.T) {
	for _, c := range []struct {
		name        string
		every       limit.Span // between two requests
		least, most int        // Ticks in a second, beside those of the requests
	}{
		{"far from the limit", 100 * limit.Millisecond, 10, 30},
		{"above the limit", 5 * limit.Millisecond, 190, 400},
	} {
		n := newJoined(t)
		tickAt := start
		ticks := 0
		for at := limit.Span(0); at < 10*limit.Second; at += gossip.Urgent {
			now := start.Add(at)
			switch {
			case at%c.every == 0:
				n.counters.request(now, keyFor("a"), daily, 1)
			case now < tickAt:
				continue
			case at >= 9*limit.Second:
				ticks++
			}
			tickAt = now.Add(n.Tick(now, &n.out))
		}
		if ticks < c.least || ticks > c.most {
			t.Errorf("%s: %d Ticks in the last second, want %d to %d", c.name, ticks, c.least, c.most)
		}
	}
}
