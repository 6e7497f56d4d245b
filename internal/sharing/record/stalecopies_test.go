package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

// The third node has a copy with an open hold. The settlement is too small a change to be sent to all nodes.
func TestASettlementOutlivesBothKeepers(t *testing.T) {
	for _, c := range []struct {
		name     string
		estimate limit.Amount
		asks     bool       // the third node has a request of its own
		lasts    limit.Span // from the reservation to its settlement
	}{
		{"the owner has told all nodes", 300, false, sec},
		{"the node has asked the owner", 30, true, sec},
		{"the hold is open for long", 300, false, 3 * activeTime},
	} {
		t.Run(c.name, func(t *testing.T) {
			pool := newCluster(t, 1, 3, goodLink)
			rule := monthly(1000)
			nodes := pool.roles(key)
			owner := nodes[0]
			backup := nodes[1]
			third := nodes[2]
			ticket := backup.reserve(backup.now(), key, rule, c.estimate, hour, false)
			pool.Run(sec)
			own := limit.Amount(0)
			if c.asks {
				own = 1
				third.take(third.now(), rule, own)
			}
			pool.Run(c.lasts)
			if got := third.used(key, rule); got != c.estimate+own {
				t.Fatalf("%d tokens count at the third node before the settlement, want %d", got, c.estimate+own)
			}

			backup.Settle(backup.now(), ticket, c.estimate-5, nil)
			pool.Run(sec)
			owner.crash()
			backup.crash()
			pool.Run(2 * detection)
			if got, want := third.used(key, rule), c.estimate-5+own; got != want {
				t.Errorf("%d tokens count, want %d", got, want)
			}
		})
	}
}

// Each new hold begins before the previous one is settled.
func TestABusyClientCausesNoMessagesToStaleCopies(t *testing.T) {
	pool := newCluster(t, 1, 3, goodLink)
	rule := monthly(1_000_000)
	nodes := pool.roles(key)
	owner, third := nodes[0], nodes[2]
	ticket := owner.reserve(owner.now(), key, rule, 200_000, hour, false)
	pool.Run(sec)
	for range 4 {
		next := owner.reserve(owner.now(), key, rule, 2, hour, false)
		owner.Settle(owner.now(), ticket, ticket.Estimate()-1, nil)
		ticket = next
		pool.Run(sec)
	}
	if got := third.used(key, rule); got != 200_000 {
		t.Errorf("%d tokens count at the third node, want the 200000 of its first copy", got)
	}
}

func TestAnExpiredHoldLeavesNoStateForStaleCopies(t *testing.T) {
	pool := newCluster(t, 1, 3, goodLink)
	owner := pool.roles(key)[0]
	owner.reserve(owner.now(), key, monthly(1000), 300, 2*activeTime, false)
	pool.Run(4 * activeTime)
	pool.expectIdle()
}

// The owner counts its open holds now and then, which may be between a settlement and the sending of its receipt.
func TestAReceiptReachesTheWriterWheneverItIsMade(t *testing.T) {
	for lasts := sec; lasts < 2*sec; lasts += 50 * limit.Millisecond {
		pool := newCluster(t, 1, 3, goodLink)
		rule := monthly(1_000_000)
		nodes := pool.roles(key)
		owner := nodes[0]
		writer := nodes[2]
		ticket := writer.reserve(writer.now(), key, rule, 8, hour, false)
		pool.Run(lasts)
		owner.Settle(owner.now(), ticket, 1, nil)
		pool.Run(sec)
		if got := writer.used(key, rule); got != 1 {
			t.Errorf("settled after %v: %d tokens count at the writer, want 1", lasts.Duration(), got)
		}
	}
}
