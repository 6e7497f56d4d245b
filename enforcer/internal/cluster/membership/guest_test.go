package membership_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
)

// The guest notices no crash, and discovery does not list it.
func TestARestartedEnforcerLearnsOfItsGuests(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New(t, seed)
			peers, list := form(t, network, 1)
			join(t, network, list, "guest", "10.0.1.1:7946", func(o *membership.Options) { o.Guest = true })
			holdsWithin(t, time.Second, "the enforcer sees the guest", func() bool { return stateOf(peers[0], "guest") == "Alive" })
			time.Sleep(3 * time.Second) // virtual; until the guest no longer announces itself
			peers[0].crash(t)
			again := join(t, network, list, peers[0].name, peers[0].address)
			holdsWithin(t, 3*time.Second, "it sees the guest again", func() bool { return stateOf(again, "guest") == "Alive" })
		})
	}
}
