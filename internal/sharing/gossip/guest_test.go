package gossip_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// newPoolWithGuests returns a pool of the enforcers 0 to 2, and the guests 3 to 6.
func newPoolWithGuests(t *testing.T) *pool {
	t.Helper()
	return newTracedPool(t, 1, 7, map[int]bool{3: true, 4: true, 5: true, 6: true})
}

func TestGuestsOwnNothing(t *testing.T) {
	const keys, used = 30, 400
	p := newPoolWithGuests(t)
	for k := range uint64(keys) {
		p.request(3, key(k), daily, used)
	}
	p.Run(200 * limit.Millisecond)
	for k := range uint64(keys) {
		owner := slices.IndexFunc(p.nodes, func(n *node) bool { return n.HasLedger(key(k)) })
		if owner < 0 || p.guests[owner] {
			t.Errorf("node %d has the ledger of key %d, want an enforcer", owner, k)
		}
	}
	for i, n := range p.nodes {
		v := n.PoolView()
		for _, m := range append(slices.Clone(v.Peers), v.Self) {
			if m.Owns == m.Guest {
				t.Errorf("node %d sees %s with Owns %v and Guest %v", i, m.Name, m.Owns, m.Guest)
			}
		}
	}
}

func TestGuestsDoNotVote(t *testing.T) {
	for _, c := range []struct {
		name         string
		unreachable  []int // from node 0
		wantMinority bool
	}{
		{"all guests", []int{3, 4, 5, 6}, false},
		{"most guests and an enforcer", []int{2, 4, 5, 6}, false},
		{"both other enforcers", []int{1, 2}, true},
	} {
		p := newPoolWithGuests(t)
		p.stateOf = func(_, j int) gossip.MemberState {
			if slices.Contains(c.unreachable, j) {
				return gossip.Unreachable
			}
			return gossip.Alive
		}
		p.nodes[0].SetView(p.Now(), p.view(0))
		if got := p.nodes[0].PoolView().Minority; got != c.wantMinority {
			t.Errorf("without %s: Minority is %v, want %v", c.name, got, c.wantMinority)
		}
	}
}

// Membership has not noticed the crashes, so only probes can reveal them.
func TestOnlySilentEnforcersCutANodeOff(t *testing.T) {
	for _, c := range []struct {
		crashed      []int
		wantMinority bool
	}{{[]int{2, 3, 4, 5, 6}, false}, {[]int{1, 2}, true}} {
		p := newPoolWithGuests(t)
		for _, i := range c.crashed {
			p.crash(i)
			(&gossip.Carrier{Node: p.nodes[0].Node, Now: p.Now(), Out: p.outbox(0)}).Send(p.addrs[i], []byte{0x82, 0})
		}
		p.Run(400 * limit.Millisecond)
		if got := p.nodes[0].PoolView().Minority; got != c.wantMinority {
			t.Errorf("400 ms after the crash of the nodes %v: Minority is %v, want %v", c.crashed, got, c.wantMinority)
		}
	}
}
