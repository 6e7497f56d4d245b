package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// stop lets node i leave the pool gracefully.
func (p *pool) stop(i int) {
	p.t.Helper()
	p.leaving[i] = true
	p.updateViews()
	p.until("the node has left", 5*limit.Second, p.nodes[i].Left)
	p.Run(gossip.Interval) // its last frames arrive
	p.crash(i)
	p.leaving[i] = false
	p.updateViews()
}

// Each node starts without peers, as real ones do, and uses less than it has to report.
func TestARolloutKeepsUsageWithinTheLeeway(t *testing.T) {
	const keys, used = 24, 30
	p := newPool(t, 1, 3)
	for i := range p.nodes {
		p.nodes[i].SetView(p.Now(), gossip.View{})
	}
	p.updateViews()
	p.Run(3 * limit.Second)
	for i := range p.nodes {
		for k := range uint64(keys) {
			p.request(i, key(k), daily, used)
		}
	}
	for i := range p.nodes {
		p.stop(i)
		p.boot(i, p.Now())
		p.updateViews()
		p.join()
		p.Run(limit.Second)
	}
	for k := range uint64(keys) {
		admitted := p.drain(0, key(k))
		want := 1000 - 3*used
		if admitted > want || admitted < want-1 { // a predicted fraction can cost the last token
			t.Errorf("client %d gets %d more tokens, want %d", k, admitted, want)
		}
	}
}

// The first peer starts a search for unreported usage, which takes several Ticks. The node has to
// report usage that this search has missed.
func TestLeavingDuringTheFirstFlush(t *testing.T) {
	const keys = 15_000
	for ticks := 1; ticks <= 3; ticks++ {
		p := newPool(t, 1, 2)
		for k := range uint64(keys) { // counters with nothing to report
			p.charge(0, key(k), 1)
			p.charge(0, key(k), -1)
		}
		for _, n := range p.nodes {
			n.SetView(p.Now(), gossip.View{})
		}
		p.updateViews()
		p.Run(limit.Span(ticks) * gossip.Interval)
		for k := range uint64(100) {
			p.charge(0, key(k), 10)
		}
		p.stop(0)
		for k := range uint64(100) {
			if left := p.drain(1, key(k)); left > 990 {
				t.Fatalf("leaving %d Ticks after the first peer: client %d gets %d more tokens, want at most 990", ticks, k, left)
			}
		}
	}
}
