package gossip_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// relayed returns the number of frames that nodes have relayed.
func (p *pool) relayed() (all uint64) {
	for _, n := range p.nodes {
		all += n.Stats().Passed
	}
	return all
}

// The link between node 0 and the owner of a counter, node 1, fails in one or both directions.
// While a third node reaches both, it relays their frames. The relay ends after the link has
// recovered.
func TestRelayAroundBrokenLinkToOwner(t *testing.T) {
	for _, c := range []struct {
		name  string
		nodes int
		links [][2]int
	}{
		{"both ways", 3, [][2]int{{0, 1}, {1, 0}}},
		{"to the owner", 3, [][2]int{{0, 1}}},
		{"from the owner", 3, [][2]int{{1, 0}}},
		{"other links too", 5, [][2]int{{0, 1}, {1, 0}, {2, 1}, {1, 2}, {0, 3}, {3, 0}}}, // node 4 reaches all
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(t, 1, c.nodes)
			k := p.keyOwnedBy(1, -1)
			p.use(k, hot, 1, 3*limit.Second, 0, 2)
			for _, l := range c.links {
				p.Break(p.addrs[l[0]], p.addrs[l[1]])
			}
			if got := p.use(k, hot, 1, 2*limit.Second, 0, 2); got < 1900 || got > 2100 {
				t.Errorf("%d requests admitted in the first 2 s, want about 2000", got)
			}
			if got := p.use(k, hot, 1, 10*limit.Second, 0, 2); got < 9950 || got > 10_050 {
				t.Errorf("%d requests admitted in 10 s, want about 10000", got)
			}
			if p.relayed() == 0 {
				t.Error("no frame was relayed")
			}
			p.Heal()
			p.Run(6 * limit.Second)
			before := p.relayed()
			p.use(k, hot, 1, 4*limit.Second, 0, 2)
			if got := p.relayed() - before; got > 0 {
				t.Errorf("%d frames relayed after the link has recovered, want none", got)
			}
		})
	}
}

func TestNoRelayWithoutBrokenLink(t *testing.T) {
	p := newPool(t, 1, 3)
	p.use(p.keyOwnedBy(1, -1), hot, 1, 2*limit.Second, 0, 2)
	p.nodes[1].Tick(p.Now(), p.outbox(1))
	p.Run(10 * limit.Second)
	if got := p.relayed(); got > 0 {
		t.Errorf("%d frames relayed, want none", got)
	}
}

// A node relays a frame unchanged, and only if its sender is the origin in the route.
func TestRelayedFrames(t *testing.T) {
	for _, c := range []struct {
		name  string
		route gossip.Route
		lost  bool   // the receiver is unreachable
		to    string // receiver of the relayed frame; empty if no frame is relayed
		want  error
	}{
		{name: "from the sender to a peer", route: gossip.RouteOf("b", "c"), to: "c"},
		{name: "from the sender to an unreachable peer", route: gossip.RouteOf("b", "c"), lost: true},
		{name: "from the sender to an unknown node", route: gossip.RouteOf("b", "d")},
		{name: "from another peer to the sender", route: gossip.RouteOf("c", "b"), want: gossip.ErrStranger},
		{name: "from an unknown node to this one", route: gossip.RouteOf("d", "a"), want: gossip.ErrStranger},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newJoined(t)
			if c.lost {
				n.SetView(start, gossip.View{Members: []gossip.Member{
					{Name: "b", Address: "b", State: gossip.Alive}, {Name: "c", Address: "c", State: gossip.Unreachable},
				}})
			}
			h := n.header(7)
			h.Route = c.route
			frame := gossip.NewCounts(h, report(estimate.ID{Key: keyFor("a"), Limit: daily}, estimate.Report{Used: 600, Generation: 1, Fresh: true}))
			if err := n.receive(start, "b", frame); !errors.Is(err, c.want) {
				t.Errorf("Receive() = %v, want %v", err, c.want)
			}
			sent := n.out.drain()
			if c.to == "" && len(sent) > 0 || c.to != "" && (len(sent) != 1 || sent[0].to != c.to || !bytes.Equal(sent[0].frame, frame)) {
				t.Errorf("relayed %+v, want the same frame to %q", sent, c.to)
			}
			if got := n.level(start, keyFor("a"), daily); got != 1000 {
				t.Errorf("%d left of the counter, want 1000", got)
			}
		})
	}
}

// A report that a peer relayed counts for its origin.
func TestReceiveRelayedReport(t *testing.T) {
	n := newJoined(t)
	id := estimate.ID{Key: keyFor("a"), Limit: daily}
	h := n.header(7)
	h.Route = gossip.RouteOf("b", "a")
	frame := gossip.NewCounts(h, report(id, estimate.Report{Used: 600, Level: 400, Generation: 1, Fresh: true}))
	if err := n.receive(start, "c", frame); err != nil {
		t.Fatal(err)
	}
	n.Tick(start, &n.out)
	if got := n.level(start, id.Key, daily); got != 400 {
		t.Errorf("%d left of the counter, want 400", got)
	}
}

// If no peer receives this node's frames, there is no relay. The node then goes on sending
// directly.
func TestSilentLinksToAllPeers(t *testing.T) {
	n := newJoined(t)
	for i, from := range []string{"b", "c"} {
		h := n.header(uint64(7 + i))
		h.SilentLink = true
		if err := n.receive(start, from, gossip.NewCounts(h)); err != nil {
			t.Fatal(err)
		}
	}
	n.Tick(start.Add(limit.Second), &n.out)
	sent := n.out.drain()
	if len(sent) != 2 {
		t.Fatalf("sent %+v, want a hello to each peer", sent)
	}
	for _, l := range sent {
		if h, _, err := gossip.Decode(l.frame); err != nil || h.Route != (gossip.Route{}) {
			t.Errorf("sent %+v to %s (error %v), want a frame without a route", h, l.to, err)
		}
	}
}
