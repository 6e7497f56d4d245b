package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

func TestOnlyTheQueueGetsPromisedTokens(t *testing.T) {
	p := newTrio(t, quota(100))
	p.expectOutcome(p.owner, 10, lease.Admitted)
	p.owner.node.Promise(id(p.key).Key, 80)
	p.expectOutcome(p.owner, 11, lease.Denied)
	p.expectOutcome(p.third, 11, lease.Denied)
	if got := p.owner.request(p.key, 4).charge; got.Outcome != lease.Admitted || got.Reading.Remaining != 6 {
		t.Errorf("outcome %v with %d remaining tokens, want Admitted with 6", got.Outcome, got.Reading.Remaining)
	}
	if now := p.owner.sim.Now(); !p.owner.node.Charge(now, id(p.key), 0, 80, now) {
		t.Error("the queue does not get its tokens")
	}
}
