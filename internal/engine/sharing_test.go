package engine_test

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// local returns a limit that each node counts alone.
func local(l policy.Limit) policy.Limit {
	l.Sharing = policy.Local.String()
	return l
}

// entriesSent returns how many reports and updates of counters the nodes have sent to each other.
func (p *pool) entriesSent() (entries uint64) {
	for _, e := range p.nodes {
		r := e.Inspector().Report().Gossip
		entries += r.Reports + r.States
	}
	return entries
}

// setPolicy sets a snapshot on every node.
func (p *pool) setPolicy(s *policy.Snapshot) {
	for _, e := range p.nodes {
		e.Driver().SetPolicy(p.Now(), s)
	}
}

// admittedByEach sends 200 requests to every node, and returns how many each node admitted.
func (p *pool) admittedByEach(key string) (by []int) {
	for _, e := range p.nodes {
		by = append(by, admitted(e, p.Now(), client(key), 200))
	}
	return by
}

func wantEach(t *testing.T, what string, got []int, want int) {
	t.Helper()
	for node, n := range got {
		if n != want {
			t.Errorf("%s: node %d admitted %d, want %d", what, node, n, want)
		}
	}
}

// Each node admits the whole of a local limit. The nodes never send each other anything about it,
// not even when a node starts or leaves.
func TestALocalLimitIsCountedByEachNode(t *testing.T) {
	p := newPool(t, 1, 2, lan, compile(t, local(perClient("client", 100, "1h", 100))))
	wantEach(t, "at first", p.admittedByEach("a"), 100)
	p.Run(limit.Second)
	wantEach(t, "a second later", p.admittedByEach("a"), 0)

	p.boot(1)
	p.join()
	if got := admitted(p.nodes[1], p.Now(), client("a"), 200); got != 100 {
		t.Errorf("a node that starts admitted %d, want 100", got)
	}
	leaving := p.view(0)
	leaving.Leaving = true
	p.nodes[0].Driver().SetView(p.Now(), leaving)
	for i := 0; i < 1000 && !p.nodes[0].Driver().Left(); i++ {
		p.Run(limit.Millisecond)
	}
	if !p.nodes[0].Driver().Left() {
		t.Error("a node without unreported usage never leaves")
	}
	if entries := p.entriesSent(); entries != 0 {
		t.Errorf("%d entries were sent, want none", entries)
	}
	for i, e := range p.nodes {
		if r := e.Inspector().Report(); r.Store.Shared != 0 || r.Gossip.Homes != 0 {
			t.Errorf("node %d shares %d counters and owns %d, want none", i, r.Store.Shared, r.Gossip.Homes)
		}
	}
}

// A request has a local limit and a shared one.
func TestALocalAndASharedLimit(t *testing.T) {
	p := newPool(t, 1, 2, lan, compile(t, local(perClient("own", 100, "1h", 100)), perClient("shared", 150, "1h", 150)))
	if got := admitted(p.nodes[0], p.Now(), client("a"), 200); got != 100 {
		t.Errorf("the first node admitted %d, want the 100 of its own limit", got)
	}
	p.Run(limit.Second)
	if got := admitted(p.nodes[1], p.Now(), client("a"), 200); got != 50 {
		t.Errorf("the second node admitted %d, want the 50 that are left of the shared limit", got)
	}
}

// The usage survives a change of the sharing. A node for which the limit is local sends no
// reports, and ignores those of nodes with the old policy.
func TestUsageSurvivesAChangeOfTheSharing(t *testing.T) {
	shared := perClient("client", 100, "1h", 100)
	both := compile(t, shared)
	p := newPool(t, 1, 2, lan, both)
	admitted(p.nodes[0], p.Now(), client("a"), 60)
	admitted(p.nodes[0], p.Now(), client("b"), 60)
	p.Run(limit.Second)

	p.setPolicy(compile(t, local(shared)))
	before := p.entriesSent()
	wantEach(t, "after it became local", p.admittedByEach("a"), 40)
	p.Run(20 * limit.Second)
	if entries := p.entriesSent() - before; entries != 0 {
		t.Errorf("%d entries were sent about a limit that is local, want none", entries)
	}

	p.nodes[1].Driver().SetPolicy(p.Now(), both) // the other node still has the local limit
	admitted(p.nodes[1], p.Now(), client("c"), 60)
	p.Run(limit.Second)
	if got := admitted(p.nodes[0], p.Now(), client("c"), 200); got != 100 {
		t.Errorf("a node with a local limit admitted %d requests of a client of another node, want 100", got)
	}

	p.nodes[0].Driver().SetPolicy(p.Now(), both)
	p.Run(limit.Second)
	admitted(p.nodes[0], p.Now(), client("c"), 1)
	p.Run(limit.Second)
	wantEach(t, "shared again", p.admittedByEach("c"), 0)
}

func TestOnlyARateWithoutRecordsRestartsWithExactSharing(t *testing.T) {
	for per, want := range map[string]int{"8760h": 3, "1m": 10} {
		for _, change := range [][2]string{{"Gossip", "Exact"}, {"Exact", "Gossip"}, {"Local", "Exact"}, {"Exact", "Local"}} {
			rate := policy.Rate{Requests: 10, Per: per}
			e := newEngine(t, compile(t, window(policy.FixedWindow, change[0], rate)))
			now := noon(time.January, 8)
			admitted(e, now, client("a"), 7)
			now = now.Add(limit.Second)
			e.Driver().SetPolicy(now, compile(t, window(policy.FixedWindow, change[1], rate)))
			if got := admitted(e, now, client("a"), 20); got != want {
				t.Errorf("10 per %s, from %s to %s: %d more requests were admitted, want %d", per, change[0], change[1], got, want)
			}
		}
	}
}

// Fill resets a client of a local limit on one node only.
func TestFillOfALocalLimit(t *testing.T) {
	p := newPool(t, 1, 2, lan, compile(t, local(perClient("client", 100, "1h", 100))))
	name := policy.Name{Namespace: "shop", Policy: "web", Limit: "client"}
	p.admittedByEach("a")
	p.nodes[0].Inspector().Fill(p.Now(), name, []string{"a"})
	p.Run(limit.Second)
	if got := p.admittedByEach("a"); got[0] != 100 || got[1] != 0 {
		t.Errorf("after Fill on one node the nodes admitted %d, want 100 and 0", got)
	}
}

// One node reports most of the rate, and the others stay within their leeway. Together they exceed the rate, although the
// owner sees a full bucket.
func TestTheLeewayAddsNothingToABusyClientsRate(t *testing.T) {
	const seconds = 40
	for name, c := range map[string]struct {
		perSecond   []limit.Span // at each node
		least, most int
	}{
		"above its rate": {[]limit.Span{90, 12, 12}, 90 * seconds, 100 + 102*seconds},
		"below its rate": {[]limit.Span{66, 12, 12}, 90 * seconds, 90*seconds + 3},
	} {
		p := newPool(t, 1, 3, lan, compile(t, perClient("client", 100, "1s", 100)))
		got := 0
		for node, perSecond := range c.perSecond {
			p.Every(p.Now(), limit.Second/perSecond, func() bool {
				got += admitted(p.nodes[node], p.Now(), client("a"), 1)
				return true
			})
		}
		p.Run(seconds * limit.Second)
		if got < c.least || got > c.most {
			t.Errorf("%s: %d requests were admitted, want %d to %d", name, got, c.least, c.most)
		}
	}
}
