package gossip_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

func TestNewPoolUsesOldestSeed(t *testing.T) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			p := startPool(t, seed, 5)
			p.Link = func(string, string) sim.Link { return sim.Link{Loss: .1, Max: 10 * limit.Millisecond} }
			oldest := p.nodes[0].Seed()
			p.until("all nodes have the same seed", 2*limit.Second, p.sameSeed)
			if got := p.nodes[4].Seed(); got != oldest {
				t.Errorf("the seed is %+v, want the oldest %+v", got, oldest)
			}
		})
	}
}

func TestJoiningNodeTakesSeedOfPool(t *testing.T) {
	p := newPool(t, 1, 3)
	k := p.keyOwnedBy(0, 1)
	p.request(0, k, daily, 600)
	p.Run(limit.Second)
	want := p.nodes[0].Seed()
	resets := []int{p.nodes[0].counters.resets, p.nodes[1].counters.resets}
	p.crash(2)
	p.boot(2, 0) // its clock shows 1970, so its seed is the oldest
	p.updateViews()
	p.join()
	for i := range 2 {
		if got := p.nodes[i].counters.resets; got != resets[i] {
			t.Errorf("the joining node made node %d delete its counters", i)
		}
	}
	if got := p.nodes[2].Seed(); got != want {
		t.Errorf("the joining node has the seed %+v, want %+v as in the pool", got, want)
	}
	if got := p.nodes[2].counters.resets; got != 1 {
		t.Errorf("the joining node changed its seed %d times, want once", got)
	}
}

func TestSeedSurvivesRollingRestart(t *testing.T) {
	p := newPool(t, 1, 3)
	want := p.nodes[0].Seed()
	for i := range p.nodes {
		p.crash(i)
		p.updateViews()
		p.Run(limit.Second)
		p.boot(i, p.Now())
		p.updateViews()
		p.join()
	}
	if got := p.nodes[0].Seed(); got != want {
		t.Errorf("after a rolling restart the seed is %+v, want %+v", got, want)
	}
}

func TestMergedPoolsUseOlderSeed(t *testing.T) {
	p := startPool(t, 1, 4)
	connected := false
	p.Link = func(from, to string) sim.Link {
		if !connected && (from < p.addrs[2]) != (to < p.addrs[2]) {
			return sim.Link{Loss: 1}
		}
		return lan(from, to)
	}
	p.until("both sides have joined", 5*limit.Second, func() bool { return p.nodes[0].Joined() && p.nodes[3].Joined() })
	p.Run(limit.Second)
	if p.nodes[0].Seed() == p.nodes[3].Seed() || p.nodes[2].Seed() != p.nodes[3].Seed() {
		t.Fatal("want one seed on each side, and two different ones")
	}
	want := p.nodes[0].Seed()
	connected = true
	p.until("both sides have the same seed", 2*limit.Second, p.sameSeed)
	if got := p.nodes[3].Seed(); got != want {
		t.Errorf("the seed is %+v, want the older %+v", got, want)
	}
	p.Run(5 * limit.Second) // until all nodes agree on the owners, and use direct links
	k := p.keyOwnedBy(0, 1)
	p.request(3, k, daily, 600)
	p.Run(limit.Second)
	for i, got := range p.levels(k, daily) {
		if got != 400 {
			t.Errorf("%d left at node %d after the merge, want 400", got, i)
		}
	}
}

// A hello from a peer makes the node adopt the peer's seed, or answer with its own.
func TestHelloWithAnotherSeed(t *testing.T) {
	older := gossip.Seed{Value: [16]byte{15: 1}, Born: 0}
	younger := gossip.Seed{Value: [16]byte{15: 1}, Born: 2}
	smaller := gossip.Seed{Value: [16]byte{15: 1}, Born: poolSeed.Born}
	for _, c := range []struct {
		name       string
		joined     bool // this node has joined
		peerJoined bool
		seed       gossip.Seed // of the peer
		adopts     bool        // the node adopts the peer's seed
		answers    bool        // the node answers with its own seed
	}{
		{"both join, older seed", false, false, older, true, false},
		{"both join, younger seed", false, false, younger, false, true},
		{"both join, smaller seed of the same age", false, false, smaller, true, false},
		{"only the peer has joined", false, true, younger, true, false},
		{"only this node has joined", true, false, older, false, true},
		{"both have joined, older seed", true, true, older, true, false},
		{"both have joined, younger seed", true, true, younger, false, true},
		{"same seed", true, false, poolSeed, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newJoining(t)
			if c.joined {
				n.Tick(start.Add(limit.Hour), &n.out)
			}
			if n.Joined() != c.joined {
				t.Fatalf("Joined() = %v, want %v", n.Joined(), c.joined)
			}
			n.out.drain()
			h := n.header(7)
			h.Joined = c.peerJoined
			h.Tag = c.seed.Tag()
			if err := n.receive(start.Add(limit.Hour), "b", gossip.NewHello(h, c.seed, "b")); err != nil {
				t.Fatal(err)
			}
			if got := n.Seed() == c.seed; got != (c.adopts || c.seed == poolSeed) {
				t.Errorf("the seed is %+v, adopted: %v, want %v", n.Seed(), got, c.adopts)
			}
			if got := n.counters.resets == 1; got != c.adopts {
				t.Errorf("%d resets of the counters, want one only with a new seed", n.counters.resets)
			}
			if got := len(n.out.drain()) > 0; got != c.answers {
				t.Errorf("answered: %v, want %v", got, c.answers)
			}
		})
	}
}

func TestStoredUsageKeepsItsSeed(t *testing.T) {
	for name, c := range map[string]struct {
		seed   gossip.Seed // of a joined peer
		adopts bool
	}{
		"a younger pool": {gossip.Seed{Value: [16]byte{15: 1}, Born: poolSeed.Born + 1}, false},
		"an older pool":  {gossip.Seed{Value: [16]byte{15: 1}, Born: poolSeed.Born - 1}, true},
		"its own pool":   {gossip.Seed{Value: poolSeed.Value, Born: poolSeed.Born - 1}, true},
	} {
		n := newJoining(t)
		n.KeepSeed()
		n.out.drain()
		h := n.header(7)
		h.Joined = true
		h.Tag = c.seed.Tag()
		if err := n.receive(start, "b", gossip.NewHello(h, c.seed, "b")); err != nil {
			t.Fatal(err)
		}
		if got := n.Seed() == c.seed; got != c.adopts || n.FoundRunningPool() != c.adopts {
			t.Errorf("%s: adopted: %v, want %v", name, got, c.adopts)
		}
		if len(n.out.drain()) > 0 {
			t.Errorf("%s: the node answers, so both would go on answering each other", name)
		}
	}
}

func TestAnEstablishedNodeMeetsAnOlderSeed(t *testing.T) {
	older := gossip.Seed{Value: [16]byte{15: 1}, Born: poolSeed.Born - 1}
	for name, c := range map[string]struct {
		tag    uint32
		adopts bool
	}{
		"that is neither":     {older.Tag(), false},
		"that is established": {^older.Tag(), true},
	} {
		n := newJoining(t)
		n.SetView(start, gossip.View{Members: []gossip.Member{{Name: "b", Address: "b", State: gossip.Alive}}})
		n.Establish(start)
		h := n.header(7)
		h.Joined = true
		h.Tag = c.tag
		if err := n.receive(start, "b", gossip.NewHello(h, older, "b")); err != nil {
			t.Fatal(err)
		}
		if got := n.Seed() == older; got != c.adopts {
			t.Errorf("%s: adopted: %v, want %v", name, got, c.adopts)
		}
	}
}

func TestGuestsOfAnEstablishedPoolFollowTheNextOne(t *testing.T) {
	p := newPoolWithGuests(t)
	p.nodes[0].Establish(p.Now())
	p.Run(limit.Second)
	first := p.nodes[0].Seed()
	for i := range 3 {
		p.crash(i)
	}
	p.updateViews()
	p.Run(limit.Second)
	p.nodes[3].AdoptSeed(p.Now(), [16]byte{0xff}) // a guest has no say
	for i := range 3 {
		p.boot(i, p.Now())
	}
	p.Link = func(string, string) sim.Link { return sim.Link{Loss: 1} }
	p.updateViews()
	p.Run(4 * limit.Second) // the enforcers join without the guests
	p.Link = lan
	p.until("all nodes have the same seed", 5*limit.Second, p.sameSeed)
	if got := p.nodes[3].Seed(); got == first || got.Value == [16]byte{0xff} {
		t.Errorf("the new pool has the seed %x of its guests", got.Value)
	}
}

func TestAConfirmedNodeMeetsAnOlderSeed(t *testing.T) {
	older := gossip.Seed{Value: [16]byte{15: 1}, Born: poolSeed.Born - 1}
	for name, c := range map[string]struct {
		tag    uint32
		adopts bool
	}{
		"that is neither":     {older.Tag(), false},
		"that is confirmed":   {older.Tag() ^ 1, false},
		"that is established": {^older.Tag(), true},
	} {
		n := newJoining(t)
		n.SetView(start, gossip.View{Members: []gossip.Member{{Name: "b", Address: "b", State: gossip.Alive}}})
		n.Confirm(start)
		h := n.header(7)
		h.Joined = true
		h.Tag = c.tag
		if err := n.receive(start, "b", gossip.NewHello(h, older, "b")); err != nil {
			t.Fatal(err)
		}
		if got := n.Seed() == older; got != c.adopts {
			t.Errorf("%s: adopted: %v, want %v", name, got, c.adopts)
		}
	}
}

func TestAConfirmedSeedSurvivesARolloutBesideAGuest(t *testing.T) {
	const guest = 3
	p := newTracedPool(t, 1, 4, map[int]bool{guest: true})
	want := p.nodes[0].Seed()
	resets := p.nodes[guest].counters.resets
	for i := range guest {
		p.crash(i)
		p.updateViews()
		p.Run(limit.Second)
		p.boot(i, p.Now())
		p.updateViews()
		p.join()
		p.nodes[i].Confirm(p.Now())
		p.Run(limit.Second)
		if !p.sameSeed() || p.nodes[i].Seed() != want || p.nodes[guest].counters.resets != resets {
			t.Errorf("the restart of node %d has changed a seed", i)
		}
	}
	if p.nodes[guest].ProtectsSeed() {
		t.Error("the guest is confirmed, so it could force its seed on the next pool")
	}
}
