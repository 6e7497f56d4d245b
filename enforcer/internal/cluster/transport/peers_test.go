package transport_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestSetPeersWhileRunning(t *testing.T) {
	ta := open(t, sender())
	ta.SetPeers([]string{"127.0.0.1:1"}) // works before Run
	start(t, ta)
	for i := range 50 {
		ta.SetPeers([]string{fmt.Sprintf("127.0.0.1:%d", i+1)})
	}
	wait.Until(t, "the last list", func() bool {
		list, total := ta.Peers()
		return slices.Equal(list, []string{"127.0.0.1:50"}) && total == 1
	})
}

// The node may send to a new peer before SetPeers adds it.
func TestSendToUnlistedPeer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b := sender(8, transport.MaxFrame), sender()
		ta, tb := run(t, a), run(t, b)
		a.setPeers([]string{tb.Addr().String()})
		for _, size := range []int{8, transport.MaxFrame} {
			wait.Until(t, "frames at the unlisted peer", func() bool { return b.receivedFrom(ta.Addr(), size) > 2 })
		}
		before := ta.Connections()
		ta.SetPeers([]string{tb.Addr().String()})
		wait.Until(t, "frames at the listed peer", func() bool { return b.hasFrame(ta.Addr(), a.lastSent()-2) })
		if got := ta.Connections(); got != before {
			t.Errorf("%d connections after SetPeers, want %d as before", got, before)
		}
		for reason, count := range ta.Stats().Dropped {
			if count > 0 {
				t.Errorf("%d dropped as %s, want none", count, reason)
			}
		}
	})
}

func TestUnlistedPeersAreLimited(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		tr := open(t, sender())
		defer tr.Close()
		d := transport.NewDriver(tr)
		for i := range 3 * transport.MaxUnlisted {
			d.Send(fmt.Sprintf("127.0.0.1:%d", i+1), []byte("x"))
			if count := d.PeerCount(); count > transport.MaxUnlisted+1 {
				t.Fatalf("%d peers, want at most %d and the listed one", count, transport.MaxUnlisted)
			}
		}
		if !d.HasPeer(tr.Addr().String()) {
			t.Error("the listed peer is missing")
		}
		d.SetPeers()
		if got := d.PeerCount(); got != 0 {
			t.Errorf("%d peers after an empty list, want none", got)
		}
	})
}

// A peer has one name, even if the list contains another form of its address.
func TestPeerNamesAreNormalized(t *testing.T) {
	tr := open(t, sender())
	defer tr.Close()
	d := transport.NewDriver(tr)
	for _, c := range []struct{ listed, from, want string }{
		{"10.0.0.1:7", "10.0.0.1:7", "10.0.0.1:7"},
		{"[::ffff:10.0.0.1]:7", "10.0.0.1:7", "10.0.0.1:7"},
		{"[fd00:0::1]:7", "[fd00::1]:7", "[fd00::1]:7"},
		{"10.0.0.1:7", "10.0.0.2:7", "10.0.0.2:7"},
	} {
		d.SetPeers(c.listed)
		if got := d.NameOf(c.from); got != c.want {
			t.Errorf("%s in the list: the name of %s is %q, want %q", c.listed, c.from, got, c.want)
		}
	}
}

func TestInvalidPeerAddressIsIgnored(t *testing.T) {
	var log safeBuffer
	a, b := sender(8), sender()
	ta, tb := run(t, a, logTo(&log)), run(t, b)
	list := []string{"pod-1.sluice:7946", tb.Addr().String()}
	ta.SetPeers(list)
	a.setPeers(list)
	wait.Until(t, "frames at the other peer", func() bool { return b.receivedFrom(ta.Addr(), 8) > 2 })
	if got := ta.Stats().Dropped["send_failed"]; got == 0 {
		t.Error("frames to the invalid address are not counted")
	}
	for _, want := range []string{"pod-1.sluice:7946", "write ip:port"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log does not contain %q:\n%s", want, log.String())
		}
	}
}
