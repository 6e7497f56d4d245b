package node_test

import (
	"errors"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// For its peers, an enforcer whose links are all broken is like one that was killed.
func TestASettlementCountsAfterItsEnforcerWasKilled(t *testing.T) {
	forEachSharing(t, func(t *testing.T, sharing string) {
		pool := startPool(t, 3, enforcer.Options{Policies: budgets(t, yearlyBudget(sharing))})
		victim, others := pool[0], pool[1:]
		holds := map[string]string{"known": victim.reserve("known", 4000, `"timeout":"1h"`)}
		agree(others, "known", 0, 4000)
		holds["unknown"] = victim.reserve("unknown", 4000, `"timeout":"1h"`) // the others probably never receive it
		enforcertest.Network().Split(func(address string) bool { return address == victim.Gossip })
		for client, hold := range holds {
			others[0].settle(hold, 500)
			others[1].settle(hold, 700)
			for _, e := range others {
				enforcertest.Soon(t, "a balance", func() error { // a young pool gives none until it has replaced the victim
					err := e.checkBalance(client, 500, 0)
					if err != nil && !errors.Is(err, errNoBalance) {
						t.Fatal(err)
					}
					return err
				})
			}
		}
	})
}
