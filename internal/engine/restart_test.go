package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// The clients use up a limit while one node is down. The node starts again, connects to one peer
// after the other, and receives requests as soon as it has joined.
func TestARestartedNodeReceivesTheUsage(t *testing.T) {
	for seed := range suite.Size[uint64](10, 60) {
		p := newPool(t, seed, 3, lan, withExactSharing(compile(t, perClient("client", 30, "1h", 30))))
		p.Run(limit.Second)
		crash := seed%2 == 0
		p.stopNode(0, crash)
		admitted := 0
		count := func(ans *request.Answer, _ limit.Span) {
			if ans.Outcome == request.Admitted {
				admitted++
			}
		}
		ask := func(d limit.Span, nodes ...int) {
			for at := limit.Span(0); at < d; at += 3 * limit.Millisecond {
				for _, node := range nodes {
					p.At(p.Now().Add(at), func() { p.askAndWait(node, client("a"), count) })
				}
			}
			p.Run(d)
		}
		ask(limit.Second, 1, 2)
		p.Run(2 * limit.Second)
		before := admitted
		p.startNode(0)
		for !p.nodes[0].Joined() {
			p.Run(limit.Millisecond)
		}
		ask(limit.Second, 0)
		if before < 29 || admitted > 30 {
			t.Errorf("seed %d: %d were admitted before the restart, and %d in all, want 30", seed, before, admitted)
		}
	}
}

// stopNode stops a node, gracefully or by a crash.
func (p *pool) stopNode(i int, crash bool) {
	var without []int
	for j := range p.nodes {
		if j != i {
			without = append(without, j)
		}
	}
	if !crash {
		v := p.view(i)
		v.Leaving = true
		p.nodes[i].Driver().SetView(p.Now(), v)
		for _, j := range without {
			p.nodes[j].Driver().SetView(p.Now(), p.viewWith(j, i, gossip.Leaving))
		}
		for range 5000 {
			if p.nodes[i].Driver().Left() {
				break
			}
			p.Run(limit.Millisecond)
		}
	}
	p.kill(i)
	p.Run(limit.Second)
	for _, j := range without {
		state := gossip.Unreachable
		if !crash {
			state = 0
		}
		p.nodes[j].Driver().SetView(p.Now(), p.viewWith(j, i, state))
	}
}

// viewWith returns the view of a node in which another node has the given state. With state 0 the
// other node is missing.
func (p *pool) viewWith(node, other int, state gossip.MemberState) gossip.View {
	v := p.view(node)
	members := v.Members[:0]
	for _, m := range v.Members {
		if m.Name == nameOf(other) {
			if state == 0 {
				continue
			}
			m.State = state
		}
		members = append(members, m)
	}
	v.Members = members
	return v
}

// startNode starts a node again. At first it expects one other node. The nodes discover each
// other at different times.
func (p *pool) startNode(i int) {
	p.boot(i)
	p.nodes[i].Driver().SetView(p.Now(), gossip.View{Expected: 2})
	soon := func() limit.Instant { return p.Now().Add(limit.Span(p.Rand().Int64N(int64(100 * limit.Millisecond)))) }
	p.At(soon(), func() {
		v := p.viewWith(i, (i+1)%len(p.nodes), 0)
		v.Expected = 1 + len(v.Members)
		p.nodes[i].Driver().SetView(p.Now(), v)
		p.At(soon(), func() { p.nodes[i].Driver().SetView(p.Now(), p.view(i)) })
	})
	for j := range p.nodes {
		if j != i {
			p.At(soon(), func() { p.nodes[j].Driver().SetView(p.Now(), p.view(j)) })
		}
	}
}
