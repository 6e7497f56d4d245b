package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func TestStandingChangesWithZones(t *testing.T) {
	p := newPool(t, 1, 2)
	n := p.nodes[0]
	v := p.view(0)
	var version uint32
	for _, zones := range [][2]string{{"", ""}, {"", "b"}, {"a", "b"}, {"a", "c"}} {
		v.Zone = zones[0]
		v.Members = []gossip.Member{v.Members[0]}
		v.Members[0].Zone = zones[1]
		n.SetView(p.Now(), v)
		s, changed := n.Standing(&version)
		if !changed || s.Zone != zones[0] || s.Nodes[0].Zone != zones[1] {
			t.Errorf("zone %q, peer's zone %q, changed %v, want the zones %q and a change", s.Zone, s.Nodes[0].Zone, changed, zones)
		}
		if _, changed := n.Standing(&version); changed {
			t.Error("Standing reported the same change twice")
		}
	}
}
