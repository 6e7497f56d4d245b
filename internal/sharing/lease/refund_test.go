package lease_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// refundPool returns the owner of the slow client and another node. A token refills in 200 ms.
func refundPool(t *testing.T) (p *pool, owner, other *member) {
	p = newPool(t, 1, 3, bucket(5, sec, 100))
	owner = p.owner(slowClient)
	return p, owner, p.nodes[slices.IndexFunc(p.nodes, func(m *member) bool { return m != owner })]
}

func (m *member) remaining() limit.Amount {
	c := lease.Charge{ID: id(slowClient), Params: &m.params}
	m.node.Look(m.sim.Now(), &c)
	return c.Reading.Remaining
}

// The owner may forget an idle ledger before the other node forgets its lease.
func TestARefundAfterAPauseCountsOnce(t *testing.T) {
	for _, earlier := range []limit.Amount{1, -5} {
		for pause := 500 * ms; pause < 4*sec; pause += 200 * ms {
			p, owner, other := refundPool(t)
			other.request(slowClient, earlier)
			p.world.Run(pause)
			owner.request(slowClient, 50)
			before := owner.remaining()
			other.request(slowClient, -10)
			p.world.Run(50 * ms)
			if got := owner.remaining() - before; got < 10 || got > 11 { // one may refill
				t.Errorf("%v after a cost of %d, a refund of 10 returns %d tokens", pause.Duration(), earlier, got)
			}
		}
	}
}

func TestARefundWithoutAnAnswerCountsOnce(t *testing.T) {
	for _, outage := range []limit.Span{sec, 4 * sec, 30 * sec} {
		t.Run(fmt.Sprint(outage.Duration()), func(t *testing.T) {
			p, owner, other := refundPool(t)
			healthy := p.world.Link
			p.world.Link = func(from, to string) sim.Link {
				if from == owner.name {
					return sim.Link{Loss: 1}
				}
				return healthy(from, to)
			}
			other.request(slowClient, -10)
			p.world.Run(20 * ms)
			p.world.Split([]string{other.name}) // membership does not notice it
			p.world.Link = healthy
			p.world.Run(outage)
			owner.request(slowClient, 50)
			p.world.Heal()
			p.world.Run(150 * ms)
			if got := owner.remaining(); got != 50 {
				t.Errorf("%d tokens are left, want 50", got)
			}
		})
	}
}

func TestARefundEndsADenialAtItsNode(t *testing.T) {
	p, owner, other := refundPool(t)
	owner.request(slowClient, 100)
	other.request(slowClient, 30)
	p.world.Run(20 * ms)
	refund := other.request(slowClient, -30)
	next := other.request(slowClient, 30)
	p.world.Run(20 * ms)
	if refund.charge.Reading.Remaining != 30 || next.charge.Outcome != lease.Admitted {
		t.Errorf("the refund leaves %d tokens, and the next outcome is %d", refund.charge.Reading.Remaining, next.charge.Outcome)
	}
}
