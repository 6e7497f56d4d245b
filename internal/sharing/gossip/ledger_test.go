package gossip_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// use sends n requests per millisecond to each of the given nodes, for the time d. It returns the
// number of admitted requests.
func (p *pool) use(k limit.Key, id uint64, n int, d limit.Span, nodes ...int) (admitted int) {
	for range d / limit.Millisecond {
		for _, i := range nodes {
			admitted += p.request(i, k, id, n)
		}
		p.Run(limit.Millisecond)
	}
	return admitted
}

// leave makes node i leave the pool, and stops it when it has handed over its ledgers.
func (p *pool) leave(i int) {
	p.t.Helper()
	p.leaving[i] = true
	p.updateViews()
	p.until("the node has left", limit.Second, p.nodes[i].Left)
	p.Run(5 * limit.Millisecond) // until its last frames have arrived
	p.crash(i)
	delete(p.leaving, i)
	p.updateViews()
}

// When the pool changes, some counters get another owner. They must keep their level.
func TestNewOwnerGetsTheLevel(t *testing.T) {
	const keys = 60
	for _, c := range []struct {
		name string
		move func(p *pool)
	}{
		{"a node joins", func(p *pool) {
			p.boot(3, p.Now())
			p.updateViews()
			p.join()
		}},
		{"a node leaves", func(p *pool) { p.leave(2) }},
		{"one node leaves, another joins", func(p *pool) {
			p.leave(2)
			p.boot(3, p.Now())
			p.updateViews()
			p.join()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(t, 1, 4)
			p.leave(3)
			for i := range uint64(keys) {
				p.request(int(i%3), key(i), daily, 300+int(i))
			}
			p.Run(2 * limit.Second)
			c.move(p)
			p.Run(limit.Second)
			moved := 0
			for i := range uint64(keys) {
				if owner, _ := p.ownerOf(key(i)); owner == 3 {
					moved++
				}
				p.request(0, key(i), daily, 50) // enough for a report, which the owner answers
			}
			p.Run(100 * limit.Millisecond)
			for i := range uint64(keys) {
				// The node predicts usage of other nodes from the last update, so it may be a
				// little too low.
				if got, want := p.level(0, key(i), daily), 650-int(i); got < want-6 || got > want+1 {
					t.Errorf("%d left of counter %d, want %d", got, i, want)
				}
			}
			if p.nodes[3] != nil && moved == 0 {
				t.Error("the node that joined owns no counter")
			}
		})
	}
}

func TestAllNodesDenyWhenLimitIsUsedUp(t *testing.T) {
	p := newPool(t, 1, 5)
	k := p.keyOwnedBy(0, -1)
	if got := p.request(1, k, daily, 1200); got != 1000 {
		t.Fatalf("%d requests admitted, want 1000", got)
	}
	p.until("all nodes have an empty counter", 50*limit.Millisecond, func() bool {
		return !slices.ContainsFunc(p.levels(k, daily), func(left int) bool { return left > 0 })
	})
	for i := range 5 {
		if got := p.request(i, k, daily, 10); got != 0 {
			t.Errorf("node %d admitted %d requests above the limit", i, got)
		}
	}
	// The level must also be right after a time without requests.
	p.Run(30 * limit.Second)
	for i := range 5 {
		if got := p.request(i, k, daily, 10); got != 0 {
			t.Errorf("node %d admitted %d requests 30 s later, want none", i, got)
		}
	}
}

// The owner of a counter crashes, and no other node has had requests for it. The backup has a copy,
// which may be too high by an eighth of the burst.
func TestBackupHasACopy(t *testing.T) {
	for _, used := range []int{130, 400, 990} {
		t.Run(fmt.Sprintf("%d tokens used", used), func(t *testing.T) {
			p := newPool(t, 1, 4)
			k := p.keyOwnedBy(0, 1)
			p.request(0, k, daily, used)
			p.Run(limit.Second)
			p.crash(0)
			p.updateViews()
			p.Run(limit.Second)
			if got, want := p.level(1, k, daily), 1000-used; got < want || got > want+125 {
				t.Errorf("%d left at the backup, want %d to %d", got, want, want+125)
			}
		})
	}
}

// An unreachable node may be down, or in another part of a split network. Nodes that reach most of
// the pool assume that it is down, and use the whole limit. A minority partition uses only its
// share until the forecasts of the others have expired.
func TestUnreachableNodes(t *testing.T) {
	for _, c := range []struct {
		name    string
		nodes   int
		side    []int // the nodes of this partition, with the owner of the counter
		least   int   // requests that they admit per second, of 1000
		most    int
		removed bool // the other nodes are no longer in the view
	}{
		{"a majority uses the whole limit", 3, []int{0, 1}, 950, 1050, false},
		{"a minority uses its share at first", 3, []int{0}, 250, 450, false},
		{"one half uses its share at first", 4, []int{0, 1}, 400, 600, false},
		{"the last node uses the whole limit", 3, []int{0}, 950, 1050, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(t, 1, c.nodes)
			k := p.keyOwnedBy(0, -1)
			all := make([]int, c.nodes)
			for i := range all {
				all[i] = i
			}
			p.use(k, hot, 2, 3*limit.Second, all...)
			in := func(i int) bool { return slices.Contains(c.side, i) }
			p.Link = func(from, to string) sim.Link {
				if in(slices.Index(p.addrs, from)) != in(slices.Index(p.addrs, to)) {
					return sim.Link{Loss: 1}
				}
				return lan(from, to)
			}
			p.stateOf = func(i, j int) gossip.MemberState {
				switch {
				case in(i) == in(j):
					return gossip.Alive
				case c.removed:
					return 0
				}
				return gossip.Unreachable
			}
			p.updateViews()
			p.use(k, hot, 2, limit.Second, c.side...)
			if got := p.use(k, hot, 2, 2*limit.Second, c.side...) / 2; got < c.least || got > c.most {
				t.Errorf("%d requests admitted per second, want %d to %d", got, c.least, c.most)
			}
			p.use(k, hot, 2, 10*limit.Second, c.side...) // until the last reports of the other nodes have expired
			if got := p.use(k, hot, 2, limit.Second, c.side...); got < 950 || got > 1050 {
				t.Errorf("12 s later %d requests admitted per second, want the whole limit", got)
			}
		})
	}
}

// A network split must not affect a client that stays below its limit, neither during the split nor
// afterwards.
func TestSplitDoesNotAffectClientBelowLimit(t *testing.T) {
	p := newPool(t, 1, 4)
	k := p.keyOwnedBy(0, -1)
	all := []int{0, 1, 2, 3}
	requested := func(d limit.Span) int { return int(d/limit.Millisecond) / 5 * 4 }
	use := func(d limit.Span) (admitted int) { // 800 requests per second
		for range d / (5 * limit.Millisecond) {
			for _, i := range all {
				admitted += p.request(i, k, hot, 1)
			}
			p.Run(5 * limit.Millisecond)
		}
		return admitted
	}
	use(2 * limit.Second)
	side := func(addr string) bool { return addr < p.addrs[2] }
	p.Link = func(from, to string) sim.Link {
		if side(from) != side(to) {
			return sim.Link{Loss: 1}
		}
		return lan(from, to)
	}
	use(limit.Second) // until the nodes notice the split
	p.stateOf = func(i, j int) gossip.MemberState {
		if i < 2 == (j < 2) {
			return gossip.Alive
		}
		return gossip.Unreachable
	}
	p.updateViews()
	if got, want := use(9*limit.Second), requested(9*limit.Second); got < want {
		t.Errorf("%d of %d requests admitted during the split, want all", got, want)
	}
	p.Link = lan
	p.stateOf = nil
	use(500 * limit.Millisecond) // until the nodes notice the end
	p.updateViews()
	if got, want := use(5*limit.Second), requested(5*limit.Second); got < want {
		t.Errorf("%d of %d requests admitted after the split, want all", got, want)
	}
}

// If hand-over frames get lost, the leaving node sends them again before it stops.
func TestLostHandOverIsSentAgain(t *testing.T) {
	const keys = 100
	p := newPool(t, 1, 3)
	for i := range uint64(keys) {
		p.request(int(i%2), key(i), daily, 500)
	}
	p.Run(20 * limit.Second)
	lost := 0
	p.Link = func(from, to string) sim.Link {
		l := lan(from, to)
		if from == p.addrs[2] && lost < 4 {
			lost++
			l.Loss = 1
		}
		return l
	}
	p.leave(2)
	for i := range uint64(keys) {
		p.request(0, key(i), daily, 50)
	}
	p.Run(limit.Second)
	wrong := 0
	for i := range uint64(keys) {
		if got := p.level(0, key(i), daily); got > 460 {
			wrong++
		}
	}
	if wrong > 0 {
		t.Errorf("%d of %d counters were reset after the loss of four frames", wrong, keys)
	}
}

// An owner decides requests by an estimate, like any other node. It deletes the estimate of an
// unused counter. The next one must start with the level of the ledger.
func TestOwnerDecidesByItsLedger(t *testing.T) {
	const slow = uint64(3) // 5 per minute
	p := newPool(t, 1, 4)
	for _, n := range p.nodes {
		all := limits()
		all[slow] = must(decide.TokenBucket(5, limit.Minute, 5))
		n.counters.setLimits(p.Now(), all)
	}
	k := p.keyOwnedBy(0, 1)
	for _, by := range []int{0, 0, 1, 2, 3} { // half a token refills after each
		if p.request(by, k, slow, 1) != 1 {
			t.Fatal("a request within the burst was denied")
		}
		p.Run(6 * limit.Second)
	}
	p.request(1, k, slow, 1)
	p.Run(100 * limit.Millisecond)
	p.request(2, k, slow, 1)
	p.Run(5 * limit.Second)
	if p.request(0, k, slow, 1) != 0 {
		t.Error("the owner admitted a request with 0.9 tokens left")
	}
}

// A node without requests for a counter still gets its level, even if the first update is lost or
// the node was unreachable.
func TestLostUpdateIsSentAgain(t *testing.T) {
	for _, unreachable := range []bool{false, true} {
		p := newPool(t, 1, 4)
		k := p.keyOwnedBy(0, 1)
		p.Split([]string{p.addrs[3]})
		if unreachable {
			p.stateOf = func(i, j int) gossip.MemberState {
				if i != j && (i == 3 || j == 3) {
					return gossip.Unreachable
				}
				return gossip.Alive
			}
			p.updateViews()
		}
		p.Run(20 * limit.Millisecond)
		p.request(2, k, daily, 700)
		p.Run(50 * limit.Millisecond)
		p.Heal()
		if unreachable {
			p.stateOf = func(int, int) gossip.MemberState { return gossip.Alive }
			p.updateViews()
		}
		p.Run(500 * limit.Millisecond)
		if got := p.level(3, k, daily); got > 310 {
			t.Errorf("unreachable %v: %d left at the node that missed the update, want 300", unreachable, got)
		}
	}
}

// The nodes learn one after the other that an owner leaves. Until then they report to the old
// owner. All usage must be counted once.
func TestNoUsageIsLostWhileTheOwnerChanges(t *testing.T) {
	for _, order := range [][]int{{0, 1}, {1, 0}} { // the new owner learns it first, or the other node does
		p := newPool(t, 1, 3)
		k := p.keyOwnedBy(2, 0)
		admitted := 0
		use := func(by ...int) {
			for range 10 {
				for _, i := range by {
					admitted += p.request(i, k, daily, 3)
				}
				p.Run(10 * limit.Millisecond)
			}
		}
		use(0, 1, 2)
		use(0, 1, 2) // enough for a report
		p.leaving[2] = true
		for _, i := range append([]int{2}, order...) {
			p.nodes[i].SetView(p.Now(), p.view(i))
			use(0, 1, 2)
		}
		p.until("the node has left", 2*limit.Second, p.nodes[2].Left)
		p.Run(5 * limit.Millisecond)
		p.crash(2)
		p.updateViews()
		p.Run(12 * limit.Second) // until no node predicts usage of others
		for i := range 2 {
			admitted += p.request(i, k, daily, 100)
			p.Run(100 * limit.Millisecond)
		}
		p.Run(500 * limit.Millisecond)
		for i := range 2 {
			if got, want := p.level(i, k, daily), 1000-admitted; got < want-3 || got > want+3 {
				t.Errorf("order %v: %[3]d left at node %[2]d, want %[4]d", order, i, got, want)
			}
		}
	}
}
