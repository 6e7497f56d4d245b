package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// In these tests, a quota gets so short a period by mistake that it has no records, until the edit is reverted.

func forEachMistake(t *testing.T, test func(t *testing.T, quota, mistake policy.Limit, node int)) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		for _, per := range []string{"1s", "1m"} {
			quota := window(policy.FixedWindow, sharing, policy.Rate{Requests: 100, Per: "Year"})
			mistake := window(policy.FixedWindow, sharing, policy.Rate{Requests: 100, Per: per})
			t.Run(fmt.Sprint(sharing, " ", per), func(t *testing.T) {
				forEachNode(t, func(t *testing.T, node int) { test(t, quota, mistake, node) })
			})
		}
	}
}

func TestTheLastRequestsBeforeAMistakenPeriodCountOnce(t *testing.T) {
	forEachMistake(t, func(t *testing.T, quota, mistake policy.Limit, early int) {
		q := newQuotaPool(t, quota)
		q.passes(costing(20), 3)
		q.Run(100 * limit.Millisecond)
		q.setLimitAt(early, mistake)
		q.Run(300 * limit.Millisecond)
		q.setLimitEverywhere(mistake)
		q.Run(3 * limit.Second)
		q.setLimitEverywhere(quota)
		q.expectTotals(60, 60)
	})
}

func TestAHoldFromBeforeAMistakenPeriodIsBilled(t *testing.T) {
	forEachMistake(t, func(t *testing.T, quota, mistake policy.Limit, node int) {
		q := newQuotaPool(t, quota)
		settledDuring := q.reserveTicket(0, costing(10))
		settledAfter := q.reserveTicket(0, costing(10))
		kept := q.reserveTicket(0, costing(7))
		cancelled := q.reserveTicket(0, costing(3))
		q.Run(3 * limit.Second)

		q.setLimitEverywhere(mistake)
		q.Run(2 * limit.Second)
		q.settleMoved(node, settledDuring, 40)
		q.settleMoved(node, kept, 7)
		q.settleMoved(node, cancelled, 0)
		q.settleMoved(1, settledDuring, 50) // only the first one counts
		q.Run(3 * limit.Second)

		q.setLimitEverywhere(quota)
		q.Run(2 * limit.Second)
		q.settleMoved(node, settledAfter, 25)
		q.settleMoved(2, settledDuring, 50)
		q.expectTotals(40+7+25, 40+7+25)
		if held := q.nodes[0].Balance(q.Now(), accountOf(q.nodes[0], "client")).Held; held != 0 {
			t.Errorf("%d tokens are still held", held)
		}
	})
}

// settleMoved settles a ticket that has become a token hold, and waits for the answer.
func (p *pool) settleMoved(node int, ticket *record.Ticket, cost limit.Amount) {
	p.t.Helper()
	a := hold.Ask{Op: hold.Settle, Cost: cost, Number: p.Rand().Uint64()}
	for {
		result, _ := p.nodes[node].AskMovedHold(p.Now(), ticket, a, sleeper{})
		p.Run(10 * limit.Millisecond)
		if result == hold.Done || result == hold.Settled {
			return
		}
		if result != hold.Waiting {
			p.t.Fatalf("the settlement has the result %d", result)
		}
	}
}
