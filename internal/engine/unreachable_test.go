package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// newRevisedPool returns a pool without frame loss, whose nodes know that their peers have the present revision.
func newRevisedPool(t *testing.T, n int, l policy.Limit) *pool {
	t.Helper()
	p := newPool(t, 1, n, sim.Link{Min: 100_000, Max: limit.Millisecond}, compile(t, l))
	for i := range n {
		p.seePeersAs(i, gossip.Alive)
	}
	p.Run(limit.Second)
	return p
}

// seePeersAs gives a node a view in which all peers have the same state.
func (p *pool) seePeersAs(node int, state gossip.MemberState) {
	v := p.view(node)
	for i := range v.Members {
		v.Members[i].State = state
	}
	p.nodes[node].Driver().SetView(p.Now(), v)
}

// answerCounts counts answers. Exceeded and Unavailable are the two kinds of denial.
type answerCounts struct{ Admitted, Exceeded, Unavailable int }

// countAnswers sends n requests of a client to a node, 5 ms apart. Each has its own ID, and none returns its slot.
func (p *pool) countAnswers(node int, client string, n int) (got answerCounts) {
	for i := range n {
		r := costing(1)
		r.HTTP.Headers = request.Values{"x-api-key": client, "x-request-id": fmt.Sprint(p.Now(), "-", i)}
		p.askAndWait(node, r, func(ans *request.Answer, _ limit.Span) {
			switch {
			case ans.Outcome == request.Admitted:
				got.Admitted++
			case ans.Verdict.Unavailable:
				got.Unavailable++
			default:
				got.Exceeded++
			}
		})
		p.Run(5 * limit.Millisecond)
	}
	p.Run(lease.Patience)
	return got
}

// longExports is like exports, but its slots outlast a test.
func longExports() policy.Limit {
	l := exports()
	l.InFlight.Timeout = "10m"
	return l
}

func TestSlotsInAMinorityFollowOnUnreachable(t *testing.T) {
	const requests = slots + 10
	for onUnreachable, want := range map[string]answerCounts{
		"Deny":       {Unavailable: requests},
		"LocalShare": {Admitted: slots / 2, Unavailable: requests - slots/2},
		"Admit":      {Admitted: requests},
	} {
		t.Run(onUnreachable, func(t *testing.T) {
			l := longExports()
			l.OnUnreachable = onUnreachable
			p := newRevisedPool(t, 2, l)
			p.Split(p.addrs[:1])
			p.seePeersAs(0, gossip.Unreachable)
			p.seePeersAs(1, gossip.Unreachable)
			if got := p.countAnswers(0, "a", requests); got != want {
				t.Errorf("without the owner: %+v, want %+v", got, want)
			}

			p.Heal()
			p.seePeersAs(0, gossip.Alive)
			p.seePeersAs(1, gossip.Alive)
			p.Run(limit.Second)
			free := max(0, slots-want.Admitted)
			if got, want := p.countAnswers(1, "a", requests), (answerCounts{Admitted: free, Exceeded: requests - free}); got != want {
				t.Errorf("after the split: %+v, want %+v", got, want)
			}
		})
	}
}

// Membership does not notice one broken link, so the third node has to relay the frames.
func TestExactLimitsAndSlotsWorkAcrossABrokenLink(t *testing.T) {
	const clients, requests = 12, slots + 5
	exact := perClient("exact", slots, "24h", slots)
	exact.Sharing = "Exact"
	exact.OnUnreachable = "Deny"
	for _, l := range []policy.Limit{exact, longExports()} {
		t.Run(l.Name, func(t *testing.T) {
			p := newRevisedPool(t, 3, l)
			p.Break(p.addrs[0], p.addrs[1])
			p.Break(p.addrs[1], p.addrs[0])
			p.Run(4 * limit.Second)  // both ends miss three heartbeats
			for i := range clients { // some have their owner or their backup at the other end
				if got, want := p.countAnswers(i%2, fmt.Sprint("client-", i), requests), (answerCounts{Admitted: slots, Exceeded: 5}); got != want {
					t.Errorf("client %d: %+v, want %+v", i, got, want)
				}
			}
		})
	}
}

// The request does not wait for the owner of the first limit, because the second one denies it.
func TestALimitThatWasNotCheckedIsNotExceeded(t *testing.T) {
	p := newPool(t, 1, 3, lan, withExactSharing(compile(t, perClient("large", 100, "1h", 100), perClient("small", 1, "1h", 1))))
	p.Run(limit.Second)
	for i := range 20 { // the clients have different owners
		req := client(fmt.Sprint(i))
		req.Cost = 2
		p.askAndWait(0, req, func(ans *request.Answer, _ limit.Span) {
			if large := ans.Applied[0]; ans.Outcome != request.Denied || large.Denied && !large.Unavailable {
				t.Errorf("client %d: %v by %+v", i, ans.Outcome, ans.Applied)
			}
		})
	}
	p.Run(limit.Second)
}
