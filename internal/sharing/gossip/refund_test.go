package gossip_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/account"
)

// charge charges a cost to the limit daily at node i.
func (p *pool) charge(i int, k limit.Key, cost limit.Amount) {
	c := p.nodes[i].counters
	c.Charge(p.Now(), []account.Charge{{Key: k, Meter: c.refs[daily], Cost: cost}})
}

// drain returns how many tokens of the limit daily a slow client gets at node i.
func (p *pool) drain(i int, k limit.Key) (admitted int) {
	for range 150 {
		admitted += p.request(i, k, daily, 10)
		p.Run(20 * limit.Millisecond)
	}
	return admitted
}

func TestARefundCountsAtAnyNode(t *testing.T) {
	for _, c := range []struct {
		name           string
		used, refunded limit.Amount
		want           int
	}{
		{"a part of the usage", 100, 60, 960},
		{"more than the usage", 100, 400, 1000},
		{"without usage", 0, 400, 1000},
	} {
		for at := range 4 { // the owner, the backup, the node with the usage, and another one
			p := newPool(t, 1, 5)
			k := p.keyOwnedBy(0, 1)
			p.charge(2, k, c.used)
			p.Run(limit.Second)
			p.charge(at, k, -c.refunded)
			p.Run(limit.Second)
			if got := p.drain(3, k); got != c.want {
				t.Errorf("%s, refunded at node %d: the client gets %d tokens, want %d", c.name, at, got, c.want)
			}
		}
	}
}

func TestRefundsEvictNoLedger(t *testing.T) {
	p := newPool(t, 1, 2)
	next := uint64(0)
	newKey := func() limit.Key {
		for {
			next++
			if owner, _ := p.ownerOf(key(next)); owner == 0 {
				return key(next)
			}
		}
	}
	used := make([]limit.Key, maxLedgers)
	for i := range used {
		used[i] = newKey()
		p.charge(0, used[i], 100)
	}
	p.Run(limit.Second)
	for i := range 100 {
		p.charge(i%2, newKey(), -1)
	}
	p.Run(limit.Second)
	for i, k := range used {
		if !p.nodes[0].HasLedger(k) {
			t.Fatalf("ledger %d is gone", i)
		}
	}
}
