package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func TestANodeThatStartsBesideADeadPeerGetsTheSameOwners(t *testing.T) {
	p := newPool(t, 1, 3)
	p.stateOf = func(i, j int) gossip.MemberState {
		switch {
		case j != 2:
			return gossip.Alive
		case i == 0:
			return gossip.Unreachable
		}
		return 0 // node 1 never meets it
	}
	p.crash(2)
	p.crash(1)
	p.boot(1, p.Now())
	p.updateViews()
	p.Run(limit.Second)
	agree := func() bool { return p.nodes[0].PoolView().Digest() == p.nodes[1].PoolView().Digest() }
	if agree() {
		t.Error("the dead peer has lost its place before its backups could take over")
	}
	p.until("both have the same owners", 5*limit.Second, agree)
}
