package membership_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/memnet"
)

// The pool may know the name of a starting enforcer at another address. If memberlist learned that
// just before it registers the enforcer, it would take that address for its own, and never join.
func TestAnEnforcerReadsNothingUntilItHasRegisteredItself(t *testing.T) {
	const address, pause = "10.0.0.9:7946", 100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(t, 1)
		peers, list := form(t, n, 3)
		second := newPeer(t, n, list, "p02", address)
		second.DelayStart(pause)
		stream, err := peers[0].side.Dial(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()
		second.run(t)
		time.Sleep(pause + pause/2) // memberlist listens, and is in its second pause
		if len(second.side.Streams()) == 0 {
			t.Error("the enforcer has accepted a stream before it registered itself")
		}
		list.set(append(addressesOf(peers), address)...)
		holdsWithin(t, 10*time.Second, "p01 reports the conflict", func() bool { return len(peers[0].conflicts()) > 0 })
	})
}
