package gossip_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// guarded are Counters that fail the test if a callback calls them. Callbacks run under a lock.
type guarded struct {
	*counters
	t         *testing.T
	locked    bool // a callback is running
	callbacks int  // number of callbacks so far
}

// check fails the test if a callback is running.
func (g *guarded) check(method string) {
	if g.locked {
		g.t.Fatalf("%s is called under a lock", method)
	}
}

// lock wraps a callback, so that check notices calls from it.
func (g *guarded) lock(f func(*estimate.Counter) bool) func(*estimate.Counter) bool {
	return func(c *estimate.Counter) bool {
		g.callbacks++
		g.locked = true
		defer func() { g.locked = false }()
		return f(c)
	}
}

func (g *guarded) Changed(now limit.Instant, most int, f func(*estimate.Counter) bool) {
	g.counters.Changed(now, most, g.lock(f))
}

func (g *guarded) Sweep(now limit.Instant, most int, all bool, f func(*estimate.Counter) bool) {
	g.counters.Sweep(now, most, all, g.lock(f))
}

func (g *guarded) With(now limit.Instant, id estimate.ID, create bool, f func(*estimate.Counter)) bool {
	g.check("With")
	return g.counters.With(now, id, create, func(c *estimate.Counter) {
		g.lock(func(c *estimate.Counter) bool { f(c); return true })(c)
	})
}

func (g *guarded) Rule(now limit.Instant, id uint64, variant uint16) (*decide.Params, *estimate.Rule, bool) {
	g.check("Rule")
	return g.counters.Rule(now, id, variant)
}

// Counters must not be called from their own callbacks. Rule, for example, may lock all shards.
func TestCallbacksDoNotCallCounters(t *testing.T) {
	g := &guarded{counters: newCounters(t, limits()), t: t}
	n, err := gossip.New(gossip.Options{Name: "a", Counters: g, MaxHomes: 10, Seed: poolSeed})
	if err != nil {
		t.Fatal(err)
	}
	n.SetView(start, gossip.View{Members: []gossip.Member{{Name: "b", Address: "b", State: gossip.Alive}, {Name: "c", Address: "c", State: gossip.Alive}}})
	n.Start(start)
	g.request(start, keyFor("a"), daily, 600)
	for i := range 20 {
		n.Tick(start.Add(limit.Span(i)*gossip.Interval), &outbox{})
	}
	if g.callbacks == 0 {
		t.Error("no callback ran, so the test has checked nothing")
	}
}

// The owner of a counter crashes when no other node uses the counter. The backup continues from its
// copy, which may be wrong by an eighth of the burst.
func TestBackupContinuesAfterOwnerCrash(t *testing.T) {
	for _, c := range []struct {
		name string
		next func(p *pool)
		node int // receives the client's next requests
	}{
		{"requests at the backup", func(*pool) {}, 1},
		{"requests at a third node", func(*pool) {}, 2},
		{"requests at the restarted owner", func(p *pool) { p.boot(0, p.Now()); p.updateViews(); p.join() }, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(t, 1, 3)
			k := p.keyOwnedBy(0, 1)
			p.request(0, k, daily, 400)
			p.Run(20 * limit.Second)
			p.crash(0)
			p.updateViews()
			p.Run(limit.Second)
			c.next(p)
			admitted := 0
			for range 100 {
				admitted += p.request(c.node, k, daily, 20)
				p.Run(20 * limit.Millisecond)
			}
			if admitted > 600+125+10 {
				t.Errorf("%d requests admitted after the crash, want at most 735: 400 of 1000 were used before", admitted)
			}
		})
	}
}

// Left returns true only after the node has reported all usage.
func TestLeavingNodeReportsAllUsage(t *testing.T) {
	const keys = 50
	p := newPool(t, 1, 3)
	for i := range uint64(keys) {
		p.request(2, key(i), daily, 30) // too little for a report
	}
	p.Run(limit.Second)
	p.leaving[2] = true
	p.updateViews()
	p.until("the node has left", limit.Second, p.nodes[2].Left)
	p.crash(2)
	p.updateViews()
	for i := range uint64(keys) {
		p.request(0, key(i), daily, 100)
	}
	p.Run(limit.Second)
	unreported := 0
	for i := range uint64(keys) {
		if got := p.level(0, key(i), daily); got > 870 {
			unreported++
		}
	}
	if unreported > 0 {
		t.Errorf("usage of %d of %d counters was not reported", unreported, keys)
	}
}

func TestAllNodesLeaveAtOnce(t *testing.T) {
	p := newPool(t, 1, 3)
	k := p.keyOwnedBy(0, 1)
	p.request(0, k, daily, 600)
	p.Run(limit.Second)
	for i := range 3 {
		p.leaving[i] = true
	}
	p.updateViews()
	p.until("all nodes have left", 5*limit.Second, func() bool {
		return !slices.ContainsFunc(p.nodes, func(n *node) bool { return !n.Left() })
	})
}

// The last node of a pool may use the whole limit at once. It no longer shares counters.
func TestLastNodeUsesWholeLimit(t *testing.T) {
	p := newPool(t, 1, 2)
	k := p.keyOwnedBy(0, 1)
	p.use(k, hot, 2, 2*limit.Second, 0, 1)
	p.crash(0)
	p.updateViews()
	p.Run(50 * limit.Millisecond)
	if got := p.use(k, hot, 2, limit.Second, 1); got < 950 {
		t.Errorf("the last node admitted %d requests in a second, want about 1000", got)
	}
	p.Run(limit.Second)
	if got := p.nodes[1].counters.Shared(); got != 0 {
		t.Errorf("the last node shares %d counters, want none", got)
	}
}

// The last node of a pool continues with the pool's level, whether or not it was the owner.
func TestLastNodeKeepsTheLevel(t *testing.T) {
	for owner := range 2 {
		t.Run(fmt.Sprintf("owner %d", owner), func(t *testing.T) {
			p := newPool(t, 1, 2)
			k := p.keyOwnedBy(owner, -1)
			admitted := p.use(k, daily, 1, 300*limit.Millisecond, 0, 1)
			p.Run(20 * limit.Millisecond) // no request is on its way when node 0 crashes
			p.crash(0)
			p.updateViews()
			p.Run(20 * limit.Millisecond)
			admitted += p.use(k, daily, 1, 2*limit.Second, 1)
			if admitted < 990 || admitted > 1050 {
				t.Errorf("%d requests admitted, want about 1000", admitted)
			}
		})
	}
}

func TestFullCountersAreRemoved(t *testing.T) {
	p := newPool(t, 1, 3)
	for i := range uint64(100) {
		for range 3 {
			p.request(int(i%3), key(i), hot, 50+p.Rand().IntN(100))
			p.Run(limit.Span(p.Rand().Int64N(int64(10 * limit.Millisecond))))
		}
	}
	for range 60 {
		p.Run(limit.Second)
		for _, n := range p.nodes {
			n.counters.Expire(p.Now(), 1000)
		}
	}
	for i, n := range p.nodes {
		if s := n.Stats(); s.Homes > 0 || s.Shared > 0 || n.counters.Stats().Keys > 0 {
			t.Errorf("a minute later node %d owns %d counters, shares %d and stores %d, want none", i, s.Homes, s.Shared, n.counters.Stats().Keys)
		}
	}
}

// Denied requests with a huge cost must not lead to malformed frames.
func TestHugeCostsAreReportedCorrectly(t *testing.T) {
	p := newPool(t, 1, 3)
	k := p.keyOwnedBy(0, 1)
	p.request(2, k, hot, 300)
	p.Run(100 * limit.Millisecond)
	c := p.nodes[2].counters
	for range 50 {
		c.Charge(p.Now(), []account.Charge{{Key: k, Meter: c.refs[hot], Cost: math.MaxInt64 / 2}})
		p.request(2, k, hot, 50)
		p.Run(7 * limit.Millisecond)
	}
	for i, n := range p.nodes {
		if len(n.errs) > 0 {
			t.Errorf("node %d rejected %d frames of its peers: %v", i, len(n.errs), n.errs[0])
		}
	}
}

func TestRestartedNodeJoinsFast(t *testing.T) {
	p := newPool(t, 1, 3)
	for range 4 {
		p.crash(2)
		p.Run(limit.Second)
		p.boot(2, p.Now())
		if took := p.until("the node has joined", 4*limit.Second, p.nodes[2].Joined); took > 150*limit.Millisecond {
			t.Errorf("joining took %v, want at most 150 ms", took.Duration())
		}
	}
}

// A node may use only its share of a cautious limit until the owner has answered. It denies the
// first request of 5 tokens, but reports it, so that it can admit the next one.
func TestCautiousLimitAdmitsCostsAboveAShare(t *testing.T) {
	p := newPool(t, 1, 3)
	for _, n := range p.nodes {
		refs := n.counters.SetMeters(p.Now(), []account.Meter{{Limit: hot, Params: must(decide.TokenBucket(10, limit.Second, 9)), Cautious: true}})
		n.counters.refs = map[uint64]account.Ref{hot: refs[0]}
	}
	k := p.keyOwnedBy(0, 1)
	admitted := 0
	for range 20 {
		c := p.nodes[2].counters
		if c.Charge(p.Now(), []account.Charge{{Key: k, Meter: c.refs[hot], Cost: 5}}) {
			admitted++
		}
		p.Run(limit.Second)
	}
	if admitted < 19 {
		t.Errorf("%d of 20 requests admitted, want at least 19: each takes 5 tokens, and 10 refill before the next", admitted)
	}
}

// New may reject a zero seed. Otherwise peers must accept the node's frames.
func TestZeroSeed(t *testing.T) {
	n, err := gossip.New(gossip.Options{Name: "b", Counters: newCounters(t, limits()), MaxHomes: 10})
	if err != nil {
		return
	}
	var out outbox
	n.SetView(start, gossip.View{Members: []gossip.Member{{Name: "a", Address: "a", State: gossip.Alive}}})
	n.Tick(start, &out)
	for _, l := range out.drain() {
		if err := newJoined(t).receive(start, "b", l.frame); err != nil {
			t.Errorf("a peer rejected its frame: %v", err)
		}
	}
}

// An owner may send an update for an earlier generation of a counter that the node has deleted
// since. The node uses the level in it.
func TestUpdateForEarlierGeneration(t *testing.T) {
	n := newJoined(t)
	id := estimate.ID{Key: keyFor("b"), Limit: daily}
	frame := gossip.NewCounts(n.header(7), update(id, estimate.Update{Level: 100, KnowsNode: true, Seen: 60, Generation: 40_000, Precise: true}))
	if err := n.receive(start, "b", frame); err != nil {
		t.Fatal(err)
	}
	if got := n.level(start, id.Key, daily); got != 100 {
		t.Errorf("%d left, want 100", got)
	}
}

func TestRepeatedLateFrame(t *testing.T) {
	n := newJoined(t)
	id := estimate.ID{Key: keyFor("a"), Limit: hot}
	frame := gossip.NewCounts(n.header(7), report(id, estimate.Report{Used: 900, Rate: 950, Demand: 950, Level: 100, Generation: 1, Fresh: true}))
	left := func(at limit.Span) int {
		now := start.Add(at)
		if err := n.receive(now, "b", frame); err != nil {
			t.Fatal(err)
		}
		n.Tick(now, &n.out)
		return n.level(now, id.Key, hot)
	}
	first := left(0)
	if got := left(100 * limit.Millisecond); got > first+6 {
		t.Errorf("%d left, and %d after the same frame 100 ms later, want 5 more: 1000 refill per second and 950 are used", first, got)
	}
}

func TestReceiptBeginsWithAnyNumber(t *testing.T) {
	for _, first := range []uint32{1, 100, 1 << 31, math.MaxUint32 - 1} {
		var r gossip.Receipt
		r.Note(first)
		if !r.Has(first) || r.Has(first-1) {
			t.Errorf("first frame %d: Has() = %v, and %v for the frame before, want true and false", first, r.Has(first), r.Has(first-1))
		}
	}
}

// A refund also counts if the node has deleted the counter since the charge.
func TestLateRefund(t *testing.T) {
	p := newPool(t, 1, 3)
	k := p.keyOwnedBy(0, 1)
	p.request(2, k, daily, 1000)
	p.Run(30 * limit.Second)
	c := p.nodes[2].counters
	c.Charge(p.Now(), []account.Charge{{Key: k, Meter: c.refs[daily], Cost: -400}})
	p.Run(10 * limit.Second)
	for i, got := range p.levels(k, daily) {
		if got < 390 {
			t.Errorf("%d left at node %d after a refund of 400", got, i)
		}
	}
}

// A second node joins a single one, which then may leave. The second one takes over the usage from
// before.
func TestNodeJoinsASingleNode(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		t.Run(fmt.Sprintf("first node leaves: %v", leaves), func(t *testing.T) {
			p := newPool(t, 1, 2)
			p.crash(1)
			p.updateViews()
			p.Run(15 * limit.Second)
			k := p.keyOwnedBy(0, -1)
			p.request(0, k, daily, 900)
			p.Run(limit.Second)
			p.boot(1, p.Now())
			p.updateViews()
			p.join()
			p.Run(limit.Second)
			if leaves {
				p.leave(0)
			}
			if got := p.request(1, k, daily, 1000); got > 150 {
				t.Errorf("%d requests admitted after the join, want at most 150: 900 of 1000 were used before", got)
			}
		})
	}
}

// If the owner changes under load, only the usage in frames on their way may get lost.
func TestOwnerChangesUnderLoad(t *testing.T) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			p := newPool(t, seed, 4)
			p.Link = func(string, string) sim.Link { return sim.Link{Min: limit.Millisecond, Max: 4 * limit.Millisecond} }
			k := p.keyOwnedBy(3, -1)
			admitted := p.use(k, daily, 1, 100*limit.Millisecond, 0, 1)
			p.leaving[3] = true
			p.updateViews()
			admitted += p.use(k, daily, 1, 100*limit.Millisecond, 0, 1)
			p.crash(3)
			p.leaving[3] = false
			p.updateViews()
			admitted += p.use(k, daily, 1, 100*limit.Millisecond, 0, 1)
			p.boot(3, p.Now())
			p.updateViews()
			admitted += p.use(k, daily, 1, 2*limit.Second, 0, 1)
			if admitted < 980 || admitted > 1020 {
				t.Errorf("%d requests admitted while the owner left and returned, want 980 to 1020", admitted)
			}
		})
	}
}
