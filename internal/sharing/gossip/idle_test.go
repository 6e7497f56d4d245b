package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// start adds node i to the pool, and waits until it owns its counters.
func (p *pool) start(i int) {
	p.t.Helper()
	p.boot(i, p.Now())
	p.updateViews()
	p.join()
	p.Run(2 * limit.Second)
}

// wantLedgers checks the level of the first keys at their owners.
func (p *pool) wantLedgers(keys uint64, want limit.Amount) {
	p.t.Helper()
	wrong := 0
	for k := range keys {
		owner, _ := p.ownerOf(key(k))
		if p.nodes[owner].LedgerLevel(p.Now(), key(k)) != want {
			wrong++
		}
	}
	if wrong > 0 {
		p.t.Errorf("%d of %d counters do not have %d tokens left", wrong, keys, want)
	}
}

// The last node has used a part of each counter itself, within its leeway, and goes on while it is alone.
func TestASingleNodeKeepsTheLevelsOfItsLedgers(t *testing.T) {
	const keys = 100
	p := newTracedPool(t, 1, 3, nil)
	for k := range uint64(keys) {
		p.charge(0, key(k), 10)
		p.charge(1, key(k), 100)
	}
	p.Run(3 * limit.Second)
	p.stop(1)
	p.stop(2)
	p.Run(limit.Second)
	if got := p.nodes[0].counters.Shared(); got > 0 {
		t.Errorf("the single node shares %d counters", got)
	}
	for k := range uint64(keys) {
		p.charge(0, key(k), 5)
		if got := p.level(0, key(k), daily); got != 885 {
			t.Fatalf("the single node has %d tokens of key %d, want 885", got, k)
		}
	}
	p.start(1)
	p.wantLedgers(keys, 885)
}

// The next peer appears before the node has stopped sharing its counters, or just after.
func TestANodeIsSingleForAMoment(t *testing.T) {
	const keys = 100
	for _, alone := range []limit.Span{0, 2 * gossip.Interval} {
		p := newTracedPool(t, 1, 2, nil)
		for k := range uint64(keys) {
			p.charge(1, key(k), 100)
		}
		p.Run(3 * limit.Second)
		p.stop(1)
		p.Run(alone)
		p.start(1)
		p.wantLedgers(keys, 900)
	}
}

// Membership drops a paused node, and lists it again later. Both nodes know the same usage.
func TestUsageCountsOnceAfterBothNodesWereSingle(t *testing.T) {
	const keys = 100
	p := newTracedPool(t, 1, 2, nil)
	for k := range uint64(keys) {
		p.charge(int(k%2), key(k), 200)
	}
	p.Run(3 * limit.Second)
	for _, n := range p.nodes {
		n.SetView(p.Now(), gossip.View{})
	}
	p.Run(limit.Second)
	p.updateViews()
	p.Run(3 * limit.Second)
	p.wantLedgers(keys, 800)
}

// Two owners crash in turn. The third in line learns of the first crash late, so it gets its copy from a node that it
// does not take for the owner yet.
func TestABackupWithALateViewKeepsItsCopy(t *testing.T) {
	const keys = 200
	p := newTracedPool(t, 1, 4, nil)
	for k := range uint64(keys) {
		p.charge(0, key(k), 200)
	}
	p.Run(3 * limit.Second)
	p.crash(0)
	p.nodes[1].SetView(p.Now(), p.view(1))
	p.Run(500 * limit.Millisecond)
	p.updateViews()
	p.Run(3 * limit.Second)
	p.crash(1)
	p.updateViews()
	p.Run(3 * limit.Second)
	p.wantLedgers(keys, 800)
}
