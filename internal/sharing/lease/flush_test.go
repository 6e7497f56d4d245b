package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// Asks for simultaneous requests share one frame, and so do the answers. A single Ask leaves as
// soon.
func TestSimultaneousRequestsShareOneFrame(t *testing.T) {
	p := newPool(t, 1, 2, bucket(100, sec, 100))
	from, owner := p.nodes[0], p.nodes[1]
	key := uint64(0)
	for _, asks := range []int{1, 8} {
		p.world.Run(sec)
		admitted := len(p.admissions)
		out := from.sim.Traffic().FramesOut
		back := owner.sim.Traffic().FramesOut
		for asked := 0; asked < asks; key++ {
			if p.owner(key) == owner {
				from.request(key, 1)
				asked++
			}
		}
		p.world.Run(ms / 30)
		if got := from.sim.Traffic().FramesOut - out; got != 1 {
			t.Errorf("%d Asks left in %d frames at once, want 1", asks, got)
		}
		p.world.Run(4 * ms)
		if got := len(p.admissions) - admitted; got != asks {
			t.Errorf("%d of %d requests were admitted", got, asks)
		}
		if got := owner.sim.Traffic().FramesOut - back; got > 2 {
			t.Errorf("%d Asks were answered in %d frames, want 1, and 1 with copies", asks, got)
		}
	}
}

// A node does not wake its driver while the driver calls Tick each Interval anyway. After an
// idle time it does.
func TestOnlyAnIdleDriverIsWoken(t *testing.T) {
	p := newPool(t, 1, 2, bucket(100, sec, 100))
	p.world.Run(sec)
	m := p.nodes[0]
	key := uint64(0)
	for p.owner(key) != m {
		key++
	}
	m.woken = 0
	for range 20 {
		m.request(key, 1)
		p.world.Run(lease.Interval / 5)
	}
	if m.woken != 1 {
		t.Errorf("woken %d times while a ledger changed 20 times, want once", m.woken)
	}
	p.world.Run(sec)
	m.request(key, 1)
	if m.woken != 2 {
		t.Errorf("woken %d times, want once more after an idle time", m.woken)
	}
}

// Two nodes that exchange an Ask and a Grant at least once a second stay prompt in between. A
// third node does not.
func TestNodesWithWaitingRequestsStayPrompt(t *testing.T) {
	p := newPool(t, 1, 3, bucket(100, sec, 100))
	from := p.nodes[0]
	owner := p.nodes[1]
	other := p.nodes[2]
	prompt := func(m *member) bool { return m.node.Prompt(m.sim.Now()) }
	key := uint64(0)
	for range 10 {
		for p.owner(key) != owner {
			key++
		}
		from.request(key, 1)
		key++
		p.world.Run(2 * ms)
		for range 8 {
			p.world.Run(100 * ms)
			if !prompt(from) || !prompt(owner) || prompt(other) {
				t.Fatalf("prompt: sender %v, owner %v, third node %v, want the first two", prompt(from), prompt(owner), prompt(other))
			}
		}
	}
	p.world.Run(2 * sec)
	if prompt(from) || prompt(owner) {
		t.Error("still prompt two seconds after the last Ask")
	}
}
