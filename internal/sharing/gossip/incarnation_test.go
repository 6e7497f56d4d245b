package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// A restarted node counts its usage from zero. The owner adds it to the usage of the previous
// incarnation, and ignores late frames of that one.
func TestRestartedPeerIsANewNode(t *testing.T) {
	id := estimate.ID{Key: keyFor("a"), Limit: daily}
	frame := func(h gossip.Header, used int64, generation uint16) []byte {
		return gossip.NewCounts(h, report(id, estimate.Report{Used: used, Level: float64(1000 - used), Generation: generation, Fresh: true}))
	}
	n := newJoined(t)
	late := n.header(7)
	for _, step := range []struct {
		name  string
		frame []byte
		want  int // left at the owner
	}{
		{"first incarnation", frame(n.header(7), 600, 1), 400},
		{"second incarnation", frame(n.header(8), 100, 1), 300},
		{"more usage of the second", frame(n.header(8), 150, 1), 250},
		{"late frame of the first", frame(late, 10, 1), 250},
		{"late frame with a high number", frame(gossip.Header{Joined: true, Incarnation: 7, Seq: 1 << 30, Tag: poolSeed.Tag()}, 650, 1), 250},
		{"third incarnation, with frame numbers from 1", frame(gossip.Header{Joined: true, Incarnation: 9, Seq: 1, Tag: poolSeed.Tag()}, 50, 1), 200},
		{"late frame of the second", frame(n.header(8), 160, 1), 200},
	} {
		if err := n.receive(start, "b", step.frame); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		n.Tick(start, &n.out)
		if got := n.level(start, id.Key, daily); got != step.want {
			t.Errorf("%s: %d left, want %d", step.name, got, step.want)
		}
	}
}

func TestAddressOfAnotherNode(t *testing.T) {
	n := newJoined(t)
	// This node owns the counter before and after the change of its peers.
	var id estimate.ID
	for i := uint64(0); ; i++ {
		id = estimate.ID{Key: key(i), Limit: daily}
		if ownerAmong(id.Key, "a", "b", "c") == "a" && ownerAmong(id.Key, "a", "d", "c") == "a" {
			break
		}
	}
	sendReport := func(incarnation uint64, used int64) {
		t.Helper()
		frame := gossip.NewCounts(n.header(incarnation), report(id, estimate.Report{Used: used, Level: float64(1000 - used), Generation: 1, Fresh: true}))
		if err := n.receive(start, "b", frame); err != nil {
			t.Fatal(err)
		}
		n.Tick(start, &n.out)
	}
	sendReport(7, 600)
	n.SetView(start, gossip.View{Members: []gossip.Member{
		{Name: "d", Address: "b", State: gossip.Alive}, {Name: "c", Address: "c", State: gossip.Alive},
	}})
	sendReport(7, 610) // a late frame of the previous node
	if got := n.level(start, id.Key, daily); got != 390 {
		t.Errorf("%d left, want 390", got)
	}
	sendReport(8, 50)
	if got := n.level(start, id.Key, daily); got != 340 {
		t.Errorf("%d left, want 340: the new node used 50", got)
	}
	if peers := n.Peers(nil); len(peers) != 2 || peers[0].Name != "d" || peers[0].LastHeard != start || peers[1].Name != "c" {
		t.Errorf("Peers() = %+v, want d with the time of its frame, and c", peers)
	}
}

// The first frame of a new node can arrive before the view that has its name.
func TestFrameBeforeTheNameOfItsSender(t *testing.T) {
	n := newJoined(t)
	id := estimate.ID{Key: keyFor("a"), Limit: daily}
	members := []gossip.Member{{Name: "b", Address: "b", State: gossip.Alive}, {Name: "c", Address: "c", State: gossip.Alive}}
	for i, used := range []int64{600, 50, 70} {
		incarnation := uint64(7 + min(i, 1))
		frame := gossip.NewCounts(n.header(incarnation), report(id, estimate.Report{Used: used, Level: float64(1000 - used), Generation: 1, Fresh: true}))
		if err := n.receive(start, "b", frame); err != nil {
			t.Fatal(err)
		}
		n.Tick(start, &n.out)
		if i == 1 {
			members[0].Name = "d"
			n.SetView(start, gossip.View{Members: members})
		}
	}
	ownerAgain := n.level(start, id.Key, daily)
	if ownerAgain != 330 {
		t.Errorf("%d left, want 330: the old node used 600, and the new one 70", ownerAgain)
	}
}

// After the restart of an owner, the nodes with usage register with it. It continues at the
// previous level. At most a tenth of the burst gets lost.
func TestNodesRegisterWithRestartedOwner(t *testing.T) {
	p := newPool(t, 1, 3)
	k := p.keyOwnedBy(0, 1)
	use := func(d limit.Span) (admitted int) {
		for range d / (10 * limit.Millisecond) {
			admitted += p.request(1, k, daily, 1) + p.request(2, k, daily, 1)
			p.Run(10 * limit.Millisecond)
		}
		return admitted
	}
	admitted := use(limit.Second)
	p.crash(0)
	admitted += use(300 * limit.Millisecond)
	p.boot(0, p.Now())
	admitted += use(10 * limit.Second)
	if admitted < 990 || admitted > 1100 {
		t.Errorf("%d requests admitted before and after the restart, want 990 to 1100", admitted)
	}
	for i, got := range p.levels(k, daily) {
		if got != 0 {
			t.Errorf("%d left at node %d, want none", got, i)
		}
	}
}

// A leaving node still receives requests for some seconds. It must report all of this usage,
// however little.
func TestLeavingNodeReportsLateRequests(t *testing.T) {
	const keys = 20
	p := newPool(t, 1, 3)
	p.Run(limit.Second)
	p.leaving[2] = true
	p.updateViews()
	p.until("the usage from before is reported", limit.Second, p.nodes[2].Left)
	for range 10 {
		for i := range uint64(keys) {
			p.request(2, key(i), daily, 2)
		}
		p.Run(20 * limit.Millisecond)
	}
	p.until("the node has left", limit.Second, p.nodes[2].Left)
	p.crash(2)
	p.updateViews()
	for i := range uint64(keys) {
		p.request(0, key(i), daily, 100)
	}
	p.Run(limit.Second)
	for i := range uint64(keys) {
		if got := p.level(0, key(i), daily); got != 880 {
			t.Errorf("%[2]d left of counter %[1]d, want 880: this node used 100, and the other one 20", i, got)
		}
	}
}
