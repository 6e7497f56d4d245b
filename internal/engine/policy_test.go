package engine_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func TestCountersThroughAPolicyChange(t *testing.T) {
	before := perClient("client", 10, "1h", 10)
	for _, c := range []struct {
		name  string
		after policy.Limit
		want  int // admitted of 100 requests, after 6 before the change
	}{
		{"a limit that did not change keeps its counters", perClient("client", 10, "1h", 10), 4},
		{"a higher rate: used tokens stay used", perClient("client", 50, "1h", 50), 44},
		{"a lower rate: no tokens left, and no overdraft", perClient("client", 3, "1h", 3), 0},
		{"another key has new counters", total("client", 10, "1h"), 10},
		{"another name has new counters", perClient("user", 10, "1h", 10), 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newEngine(t, compile(t, total("other", 1000, "1s"), before))
			admitted(e, start, client("a"), 6)
			e.Driver().SetPolicy(start, compile(t, c.after, total("other", 1000, "1s")))
			if got := admitted(e, start, client("a"), 100); got != c.want {
				t.Errorf("%d of 100 requests were admitted, want %d", got, c.want)
			}
		})
	}
	t.Run("a limit that is removed and added again keeps its usage", func(t *testing.T) {
		e := newEngine(t, compile(t, before))
		admitted(e, start, client("a"), 6)
		e.Driver().SetPolicy(start, compile(t, total("other", 1000, "1s")))
		e.Driver().SetPolicy(start.Add(limit.Second), compile(t, before))
		if got := admitted(e, start.Add(limit.Second), client("a"), 100); got != 4 {
			t.Errorf("%d requests were admitted, want 4", got)
		}
	})
}

// nowhere is an Outbox that drops all frames.
type nowhere struct{}

func (nowhere) Send(string, []byte) {}

// Policies change while requests are decided. Each request sees one complete policy, and the pool
// admits no more requests than there are tokens.
func TestDecisionsDuringPolicyChanges(t *testing.T) {
	even := compile(t, perClient("client", 100, "24h", 100), total("even", 1e9, "1s"))
	odd := compile(t, total("odd", 1e9, "1s"), perClient("client", 100, "24h", 100))
	e := newEngine(t, even)
	var callers sync.WaitGroup
	counts := make([]int, 4)
	for i := range counts {
		callers.Go(func() {
			req := client("a")
			ans := request.Answer{}
			for range 5000 {
				e.Decide(start, req, &ans, nil)
				if ans.Outcome == request.Admitted {
					counts[i]++
				}
				if len(ans.Applied) != 2 {
					t.Errorf("%d limits applied, want 2", len(ans.Applied))
					return
				}
			}
		})
	}
	callers.Go(func() {
		for i := range 200 {
			e.Driver().SetPolicy(start, []*policy.Snapshot{even, odd}[i%2])
			e.Driver().Tick(start, nowhere{})
			e.Driver().SetView(start, gossip.View{Members: []gossip.Member{{Name: limit.NodeID(fmt.Sprint(i)), Address: fmt.Sprint(i), State: gossip.Alive}}})
			_ = e.Driver().Receive(start, fmt.Sprint(i), []byte("no frame"), nowhere{})
			e.Inspector().Report()
		}
	})
	callers.Wait()
	if sum := counts[0] + counts[1] + counts[2] + counts[3]; sum != 100 {
		t.Errorf("%d requests were admitted, want 100", sum)
	}
	var _ gossip.Outbox = nowhere{}
}
