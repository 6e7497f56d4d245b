package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// A request reads the clock before it gets the lock of its counter, so later requests can overtake it.
func TestAnOvertakenRequestGetsTheLastTokenOfABurst(t *testing.T) {
	for _, per := range []string{"1s", "1m", "8760h"} {
		for _, sharing := range []string{"", "Gossip", "Local", "Exact"} {
			t.Run(per+" "+sharing, func(t *testing.T) {
				l := perClient("bucket", 5, per, 0)
				l.Sharing = sharing
				e := newEngine(t, compile(t, l))
				early := start.Add(limit.Minute)
				if got := admitted(e, early.Add(20*limit.Millisecond), client("a"), 4); got != 4 {
					t.Fatalf("%d of the first 4 requests are admitted", got)
				}
				var dryRun request.Answer
				e.Inspector().Try(early, client("a"), &dryRun)
				if dryRun.Outcome != request.Admitted {
					t.Error("a dry run denies the overtaken request")
				}
				if got := admitted(e, early, client("a"), 3); got != 1 {
					t.Errorf("%d of 3 overtaken requests are admitted, want 1", got)
				}
			})
		}
	}
}

// The owner also reads the clock before it answers the other nodes.
func TestAnOvertakenOwnerLeasesTheLastTokenOfABurst(t *testing.T) {
	l := perClient("bucket", 5, "1m", 0)
	l.Sharing = "Exact"
	p := newPool(t, 1, 2, sim.Link{Min: 100_000, Max: 400_000}, compile(t, l))
	for i := range p.nodes {
		p.seePeersAs(i, gossip.Alive)
	}
	p.Run(4 * limit.Second)

	var req *request.Request // of a client that node 0 owns
	for i := 0; req == nil || ask(p.nodes[0], p.Now().Add(20*limit.Millisecond), req).Outcome != request.Admitted; i++ {
		req = client(fmt.Sprint(i))
	}
	got := 1
	for range 6 {
		p.askAndWait(1, req, func(ans *request.Answer, _ limit.Span) {
			if ans.Outcome == request.Admitted {
				got++
			}
		})
	}
	p.Run(100 * limit.Millisecond)
	if got != 5 {
		t.Errorf("the client gets %d of 5 tokens", got)
	}
}
