package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

// makeGuest gives all nodes the view in which one of them is a guest: it owns nothing, and does not count for the
// size of the pool.
func (p *pool) makeGuest(guest *member) {
	for _, m := range p.nodes {
		v := m.view()
		v.Expected--
		v.Self.Owns = m != guest
		v.Self.Guest = m == guest
		for i := range v.Peers {
			v.Peers[i].Owns = v.Peers[i].Number != guest.number
			v.Peers[i].Guest = v.Peers[i].Number == guest.number
		}
		m.node.SetView(m.sim.Now(), v)
	}
}

// A guest may be killed at any time, and its tokens would be lost until the lease ends.
func TestGuestsGetNoLongLease(t *testing.T) {
	p := newPool(t, 1, 4, bucket(2500, sec, 2500))
	guest := p.nodes[3]
	p.makeGuest(guest)
	p.world.Run(5 * sec)
	owner := p.owner(slowClient)
	enforcer := p.nodes[0]
	if owner == enforcer {
		enforcer = p.nodes[1]
	}
	leasedAfter := func(m *member) limit.Amount {
		if m.burst(1) != 1 {
			t.Fatalf("%s denies a client far below its limit", m.name)
		}
		p.world.Run(300 * ms)
		return owner.leased()
	}
	leasedAfter(owner)
	for range 3 {
		if leased := leasedAfter(guest); leased > 3 {
			t.Fatalf("the guest has a lease of %d tokens", leased)
		}
	}
	if leased := leasedAfter(enforcer); leased < 40 {
		t.Errorf("an enforcer has a lease of only %d tokens, so the test shows nothing", leased)
	}
}
