package gossip_test

import (
	"bytes"
	"crypto/sha256"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// The same script and seed must produce the same frames, byte for byte.
func TestSimulationIsDeterministic(t *testing.T) {
	run := func(seed uint64) (frames int, sum [32]byte) {
		var trace bytes.Buffer
		p := startPool(t, seed, 4)
		p.trace = &trace
		p.Link = func(string, string) sim.Link { return sim.Link{Loss: .05, Repeat: .05, Max: 10 * limit.Millisecond} }
		p.join()
		for i := range 400 {
			p.request(i%3, key(uint64(i%7)), hot, 5+i%11)
			p.request(i*7%3, key(uint64(i)), daily, i%300)
			p.Run(limit.Millisecond)
			switch i {
			case 100:
				p.leaving[3] = true
				p.updateViews()
			case 200:
				p.crash(3)
				p.leaving[3] = false
				p.updateViews()
			case 300:
				p.boot(3, p.Now())
				p.updateViews()
			}
		}
		return bytes.Count(trace.Bytes(), []byte("\n")), sha256.Sum256(trace.Bytes())
	}
	frames, first := run(7)
	repeated, second := run(7)
	if first != second {
		t.Errorf("two runs with the same seed differ; they have %d and %d frames", frames, repeated)
	}
	if _, other := run(8); other == first {
		t.Error("another seed produced the same frames")
	}
	if frames < 500 {
		t.Errorf("%d frames, want at least 500", frames)
	}
}

// Counters far from their limit cause no frames. The others cause a limited number.
func TestTrafficPerCounter(t *testing.T) {
	for _, c := range []struct {
		name string
		keys int
		each float64 // requests per second at all nodes, for each counter
		most float64 // entries per second that each node may send, for each counter
	}{
		{"little usage", 20, 50, 0},
		{"usage at one node, below the limit", 20, 500, 1},
		{"usage at the limit", 2, 5000, 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(t, 1, 3)
			gap := limit.Span(float64(limit.Second) / c.each)
			for k := range uint64(c.keys) {
				n := uint64(0)
				p.Every(p.Now().Add(limit.Span(k)*limit.Millisecond), gap, func() bool {
					node := int(k % 3)
					if c.each > 1000 {
						node = int(n % 3)
					}
					n++
					p.request(node, key(k), hot, 1)
					return true
				})
			}
			p.Run(2 * limit.Second)
			before := p.entries()
			p.Run(3 * limit.Second)
			got := float64(p.entries()-before) / 3 / 3 / float64(c.keys)
			if got > c.most {
				t.Errorf("each node sends %.2f entries per second for each counter, want at most %v", got, c.most)
			}
		})
	}
}

// entries returns the number of entries that all nodes have sent.
func (p *pool) entries() (n uint64) {
	for _, node := range p.nodes {
		s := node.Stats()
		n += s.Reports + s.States
	}
	return n
}

func TestIntervalThatTickReturns(t *testing.T) {
	n := newJoined(t)
	now := start.Add(limit.Second)
	if next := n.Tick(now, &n.out); next != gossip.Idle {
		t.Errorf("idle: Tick() = %v, want %v", next.Duration(), gossip.Idle.Duration())
	}
	n.counters.request(now, keyFor("b"), daily, 100)
	if next := n.Tick(now, &n.out); next != gossip.Urgent {
		t.Errorf("after requests: Tick() = %v, want %v", next.Duration(), gossip.Urgent.Duration())
	}
	if next := n.Tick(now, &n.out); next != gossip.Interval {
		t.Errorf("while sharing a counter: Tick() = %v, want %v", next.Duration(), gossip.Interval.Duration())
	}
	if next := newJoining(t).Tick(now, &n.out); next != gossip.Interval {
		t.Errorf("while joining: Tick() = %v, want %v", next.Duration(), gossip.Interval.Duration())
	}
}

func TestStatsAddUp(t *testing.T) {
	p := newPool(t, 1, 3)
	k := p.keyOwnedBy(0, 1)
	p.use(k, daily, 10, 500*limit.Millisecond, 1, 2)
	sent := uint64(0)
	received := uint64(0)
	bytes := uint64(0)
	p.Run(limit.Second)
	for _, n := range p.nodes {
		s := n.Stats()
		sent += s.Sent
		received += s.Frames
		bytes += s.SentBytes
		if s.Malformed+s.Strange+s.Clashing+s.Misplaced > 0 || len(n.errs) > 0 {
			t.Errorf("%+v and errors %v, want no rejected frame", s, n.errs)
		}
	}
	if sent != p.Frames || bytes != p.Bytes || received > sent || received+3 < sent {
		t.Errorf("the nodes count %d sent frames with %d bytes, and %d received ones; the network counts %d with %d bytes", sent, bytes, received, p.Frames, p.Bytes)
	}
}

// The owner counts tokens that the pool admitted beyond the limit. If three nodes admit a burst
// each at the same time, two bursts are too many. A steady overload adds hardly any.
func TestOverAdmissionIsCounted(t *testing.T) {
	p := newPool(t, 1, 3)
	k := p.keyOwnedBy(0, 1)
	over := func() float64 {
		if elsewhere := p.nodes[1].Stats().Over[hot] + p.nodes[2].Stats().Over[hot]; elsewhere > 0 {
			t.Errorf("%v tokens are counted at nodes that are not the owner, want none", elsewhere)
		}
		return p.nodes[0].Stats().Over[hot]
	}
	for i := range 3 {
		p.request(i, k, hot, 2000)
	}
	p.Run(100 * limit.Millisecond)
	if got := over(); got < 1900 || got > 2000 {
		t.Errorf("%v tokens counted after three bursts of 1000 at once, want about 2000", got)
	}
	p.use(k, hot, 2, 4*limit.Second, 0, 1, 2) // until refill has repaid the overdraft
	before := over()
	p.use(k, hot, 2, 3*limit.Second, 0, 1, 2)
	if got := over() - before; got > 30 {
		t.Errorf("%v tokens counted in 3 s of steady overload, want at most 30 of 3000", got)
	}
}
