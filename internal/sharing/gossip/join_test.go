package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func TestJoined(t *testing.T) {
	peer := gossip.Member{Name: "b", Address: "b", State: gossip.Alive}
	gone := gossip.Member{Name: "c", Address: "c", State: gossip.Unreachable}
	fresh := func(t *testing.T) (*gossip.Node, *outbox) {
		n, err := gossip.New(gossip.Options{Name: "a", Counters: newCounters(t, limits()), MaxHomes: 1000, Seed: poolSeed})
		if err != nil {
			t.Fatal(err)
		}
		return n, &outbox{}
	}
	t.Run("without peers", func(t *testing.T) {
		n, _ := fresh(t)
		n.Start(start)
		if n.Joined() {
			t.Error("joined before SetView")
		}
		n.SetView(start, gossip.View{})
		if !n.Joined() {
			t.Error("not joined")
		}
	})
	t.Run("with an unreachable peer", func(t *testing.T) {
		n, _ := fresh(t)
		n.Start(start)
		n.SetView(start, gossip.View{Members: []gossip.Member{gone}})
		if !n.Joined() {
			t.Error("not joined")
		}
	})
	t.Run("3 s after Start, if the peer does not answer", func(t *testing.T) {
		n, out := fresh(t)
		n.SetView(start, gossip.View{Members: []gossip.Member{peer}})
		n.Tick(start.Add(limit.Minute), out)
		if n.Joined() {
			t.Error("joined before Start")
		}
		began := start.Add(limit.Hour)
		n.Start(began)
		n.Tick(began.Add(3*limit.Second-1), out)
		if n.Joined() {
			t.Error("joined less than 3 s after Start")
		}
		n.Tick(began.Add(3*limit.Second+gossip.Interval), out)
		if !n.Joined() || !n.Stats().Incomplete {
			t.Errorf("3 s after Start, Joined is %v and Incomplete %v, want both", n.Joined(), n.Stats().Incomplete)
		}
		n.SetView(began.Add(limit.Minute), gossip.View{Members: []gossip.Member{peer, {Name: "d", Address: "d", State: gossip.Alive}}})
		n.Start(began.Add(limit.Minute))
		if !n.Joined() {
			t.Error("a new peer ended the state")
		}
	})
	t.Run("waits for the expected number of peers", func(t *testing.T) {
		n, out := fresh(t)
		n.Start(start)
		n.SetView(start, gossip.View{Expected: 2})
		n.Tick(start.Add(limit.Second), out)
		if n.Joined() {
			t.Error("joined without the expected peer")
		}
		n.SetView(start.Add(limit.Second), gossip.View{Expected: 1})
		if !n.Joined() || n.Stats().Incomplete {
			t.Errorf("no peer is expected now, but Joined is %v and Incomplete %v", n.Joined(), n.Stats().Incomplete)
		}
	})
	t.Run("requests counters from new peers too", func(t *testing.T) {
		n, out := fresh(t)
		n.SetView(start, gossip.View{Members: []gossip.Member{peer}})
		n.Start(start)
		n.SetView(start.Add(limit.Second), gossip.View{Members: []gossip.Member{peer, {Name: "d", Address: "d", State: gossip.Alive}}})
		n.Tick(start.Add(limit.Second), out)
		asked := map[string]bool{}
		for _, l := range out.drain() {
			if l.frame[1] == fetchKind {
				asked[l.to] = true
			}
		}
		if !asked["b"] || !asked["d"] {
			t.Errorf("requests to %v, want b and d", asked)
		}
	})
}

// The pages of an answer may arrive in any order, repeatedly and late. If one is missing, the node
// repeats its request.
func TestPagesOfAnAnswer(t *testing.T) {
	page := func(n *singleNode, from uint64, number, index, pages uint32, k limit.Key, level float64) []byte {
		return gossip.NewPage(n.header(from), number, index, pages, update(estimate.ID{Key: k, Limit: daily}, estimate.Update{Level: level}))
	}
	n := newJoining(t)
	deliver := func(at limit.Span, from string, incarnation uint64, number, index, pages uint32, k limit.Key) {
		t.Helper()
		if err := n.receive(start.Add(at), from, page(n, incarnation, number, index, pages, k, 250)); err != nil {
			t.Fatal(err)
		}
	}
	// The joining node itself owns no counters yet.
	var ofB, ofC []limit.Key
	for i := range uint64(20) {
		if ownerAmong(key(i), "b", "c") == "b" {
			ofB = append(ofB, key(i))
		} else {
			ofC = append(ofC, key(i))
		}
	}
	ms := limit.Millisecond
	deliver(0, "b", 7, 1, 2, 3, ofB[0])
	deliver(ms, "c", 8, 1, 0, 1, ofC[0])
	deliver(2*ms, "b", 7, 1, 0, 3, ofB[1])
	deliver(3*ms, "b", 7, 1, 0, 3, ofB[1])
	deliver(4*ms, "b", 7, 99, 1, 3, ofB[2]) // answers another request
	if n.Joined() {
		t.Fatal("joined without the second page of three")
	}
	for _, k := range []limit.Key{ofB[0], ofB[1], ofB[2], ofC[0]} {
		if got := n.level(start, k, daily); got != 250 {
			t.Errorf("%d left of a received counter, want 250", got)
		}
	}
	n.out.drain()
	n.Tick(start.Add(500*ms), &n.out)
	if got := countKind(n.out.drain(), fetchKind); got != 1 {
		t.Errorf("repeated requests to %d peers, want only b", got)
	}
	deliver(510*ms, "b", 7, 1, 1, 3, ofB[3])
	if !n.Joined() {
		t.Error("not joined with all pages")
	}
}

// countKind returns the number of frames of a kind.
func countKind(frames []sentFrame, kind byte) (n int) {
	for _, l := range frames {
		if l.frame[1] == kind {
			n++
		}
	}
	return n
}

// When a node has joined, it has the counters of all clients near their limit.
func TestJoiningNodeGetsCountersNearLimit(t *testing.T) {
	const keys = 300
	p := newPool(t, 1, 3)
	for i := range uint64(keys) { // at nodes that keep running
		p.request(int(i%2), key(i), daily, 300)
	}
	p.Run(limit.Second)
	p.crash(2)
	p.updateViews()
	p.Run(100 * limit.Millisecond)
	p.boot(2, p.Now())
	p.updateViews()
	p.until("the node has joined", limit.Second, p.nodes[2].Joined)
	p.Run(100 * limit.Millisecond) // until it has the ledgers that it owns now
	for i := range uint64(keys) {
		if got := p.level(2, key(i), daily); got < 690 || got > 710 {
			t.Errorf("%d left of counter %d, want 700", got, i)
		}
	}
}

// A joining peer gets only counters that are less than three quarters full.
func TestAnswerToJoiningNode(t *testing.T) {
	n := newJoined(t)
	for i, used := range []int64{200, 300, 900} {
		frame := gossip.NewCounts(n.header(7), report(estimate.ID{Key: keysFor("a", i), Limit: daily}, estimate.Report{Used: used, Level: float64(1000 - used), Generation: 1, Fresh: true}))
		if err := n.receive(start, "b", frame); err != nil {
			t.Fatal(err)
		}
	}
	n.out.drain()
	for range 3 { // the peer repeats its request before the answer
		if err := n.receive(start, "c", gossip.NewFetch(n.header(8), 1, 0)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range limit.Span(25) { // the node checks all its counters before it answers
		n.Tick(start.Add(i*gossip.Interval), &n.out)
	}
	var levels []float64
	pages := 0
	for _, l := range n.out.drain() {
		if l.to != "c" || l.frame[1] != 4 {
			continue
		}
		pages++
		_, entries, err := gossip.Decode(l.frame)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			levels = append(levels, e.State.Level)
		}
	}
	if pages != 1 || len(levels) != 2 || levels[0] != 700 || levels[1] != 100 {
		t.Errorf("%d pages with levels %v, want 1 page with 700 and 100", pages, levels)
	}
}
