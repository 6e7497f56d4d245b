package membership_test

import (
	"errors"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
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
		go func() { _, _ = stream.Write([]byte{200}) }() // memberlist closes a stream with this type of message
		second.run(t)
		_ = stream.SetReadDeadline(time.Now().Add(pause + pause/2)) // memberlist listens, and is in its second pause
		if _, err := stream.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("memberlist has read a stream before it registered the enforcer: %v", err)
		}
		list.set(append(addressesOf(peers), address)...)
		holdsWithin(t, 10*time.Second, "p01 reports the conflict", func() bool { return len(peers[0].conflicts()) > 0 })
	})
}

// The first pods of a pool start before their EndpointSlice lists any.
func TestAnEnforcerWithTwoAddressesWaitsToLearnWhichOneCounts(t *testing.T) {
	const own, other = "[2001:db8::1]:7946", "[2001:db8::2]:7946"
	for _, isListed := range []bool{true, false} { // otherwise the peer calls it
		synctest.Test(t, func(t *testing.T) {
			n := memnet.New(t, 1)
			ownList := &listed{}
			a := newPeer(t, n, ownList, "a", own, func(o *membership.Options) { o.Listen = netip.MustParseAddrPort("[::]:7946") })
			a.SetAddresses(netip.MustParseAddr("169.254.172.2"), netip.MustParseAddr("2001:db8::1"))
			a.run(t)
			awaitOthers(t, time.Millisecond, map[*peer]string{a: "of 1"})
			time.Sleep(time.Minute)

			otherList := &listed{}
			b := join(t, n, otherList, "b", other)
			if isListed {
				ownList.set(own, other)
			} else {
				otherList.set(own, other)
			}
			awaitOthers(t, time.Second, map[*peer]string{a: "b of 2", b: "a of 2"})
			if got := b.view().Members[0].Address; got != own {
				t.Errorf("a advertises %s, want %s", got, own)
			}
		})
	}
}
