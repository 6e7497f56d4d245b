package transport_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/process/network"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestLinkQueueIsLimited(t *testing.T) {
	for _, size := range []int{transport.MaxDatagram + 1, transport.MaxFrame} {
		l := transport.NewLink()
		pushed := 0
		for l.Enqueue(make([]byte, size)) {
			pushed++
		}
		frames, bytes := l.Queued()
		if frames != pushed || bytes != pushed*size || frames > transport.MaxQueuedFrames || bytes > transport.MaxQueuedBytes {
			t.Errorf("the queue accepted %d frames of %d bytes, and contains %d with %d bytes", pushed, size, frames, bytes)
		}
		if pushed < 30 {
			t.Errorf("the queue accepted %d frames of %d bytes, want at least 30", pushed, size)
		}
	}
}

func TestLinkReconnects(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, bs := range [][]byte{nil, {1}} {
			a, b := sender(transport.MaxFrame), sender(transport.MaxFrame)
			ta, tb := run(t, a, keys(ring(t, bs...))), run(t, b, keys(ring(t, bs...)))
			connect(ta, tb)
			for round := range 5 {
				before := a.lastSent()
				wait.Until(t, fmt.Sprintf("frames after %d broken connections", round), func() bool {
					return b.hasFrame(ta.Addr(), a.lastSent()-2) && a.lastSent() > before+3
				})
				tb.BreakConnections()
			}
		}
	})
}

func TestLinkReconnectsToRestartedPeer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b := sender(transport.MaxFrame), sender()
		ta := run(t, a)
		tb := open(t, b)
		stop := start(t, tb)
		connect(ta, tb)
		wait.Until(t, "frames from a at b", func() bool { return b.receivedFrom(ta.Addr(), transport.MaxFrame) > 0 })
		stop()
		wait.Until(t, "frames counted as unreachable", func() bool { return ta.Stats().Dropped["unreachable"] > 3 })
		restarted := sender()
		run(t, restarted, func(o *transport.Options) { o.Listen = tb.Addr().String() })
		wait.Until(t, "frames from a at the restarted b", func() bool { return restarted.receivedFrom(ta.Addr(), transport.MaxFrame) > 3 })
	})
}

// The frames to a peer that does not read them take limited memory. Other peers get theirs.
func TestSlowPeerDoesNotDelayOthers(t *testing.T) {
	slow, good := sender(), sender()
	slow.block = make(chan struct{})
	a := sender(8, transport.MaxFrame)
	a.each = 16
	ta := run(t, a)
	tslow := run(t, slow)
	tgood := run(t, good)
	t.Cleanup(func() { close(slow.block) })
	connect(ta, tslow, tgood)
	wait.Until(t, "dropped frames to the slow peer", func() bool { return ta.Stats().Dropped["queue_full"] > 0 })
	ticks := a.tickCount()
	received := good.receivedFrom(ta.Addr(), 8)
	wait.Until(t, "ticks, and frames at the other peer", func() bool {
		return a.tickCount() > ticks+20 && good.receivedFrom(ta.Addr(), 8) > received+20 && good.receivedFrom(ta.Addr(), transport.MaxFrame) > 20
	})
}

func TestRemovedPeerIsDisconnected(t *testing.T) {
	a, b := sender(transport.MaxFrame), sender()
	ta, tb := run(t, a), run(t, b)
	connect(ta, tb)
	wait.Until(t, "frames from a at b", func() bool { return b.receivedFrom(ta.Addr(), transport.MaxFrame) > 0 })
	a.setPeers(nil)
	ta.SetPeers(nil)
	wait.Until(t, "the end of all connections", func() bool { return ta.Connections() == 0 && tb.Connections() == 0 })
}

func TestKeyRotationLosesNoFrame(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ra, rb := ring(t, 1), ring(t, 1)
		sizes := []int{8, transport.MaxDatagram + 1}
		a, b := sender(sizes...), sender(sizes...)
		ta, tb := run(t, a, keys(ra)), run(t, b, keys(rb))
		connect(ta, tb)
		wait.Until(t, "frames on both sides", func() bool {
			return b.receivedFrom(ta.Addr(), sizes[1]) > 3 && a.receivedFrom(tb.Addr(), sizes[1]) > 3
		})
		firstA, firstB := a.lastSent(), b.lastSent()
		exchange := func() {
			t.Helper()
			nextA := a.lastSent() + 10
			nextB := b.lastSent() + 10
			wait.Until(t, "new frames on both sides", func() bool {
				return b.hasFrame(ta.Addr(), nextA) && b.hasFrame(ta.Addr(), nextA+1) && a.hasFrame(tb.Addr(), nextB) && a.hasFrame(tb.Addr(), nextB+1)
			})
		}
		for _, step := range []func(){
			func() { set(t, ra, 1, 2) },
			func() { set(t, rb, 1, 2) },
			func() { set(t, ra, 2, 1) },
			func() { set(t, rb, 2, 1) },
			func() { set(t, ra, 2) },
			func() { set(t, rb, 2) },
		} {
			step()
			exchange()
		}
		for number := firstA; number <= a.lastSent()-4; number++ {
			wait.Until(t, fmt.Sprintf("frame %d of a", number), func() bool { return b.hasFrame(ta.Addr(), number) })
		}
		for number := firstB; number <= b.lastSent()-4; number++ {
			wait.Until(t, fmt.Sprintf("frame %d of b", number), func() bool { return a.hasFrame(tb.Addr(), number) })
		}
		for _, tr := range []*transport.Transport{ta, tb} {
			for reason, count := range tr.Stats().Dropped {
				if count > 0 {
					t.Errorf("%d dropped as %s, want none", count, reason)
				}
			}
		}
		set(t, ra, 3)
		wait.Until(t, "frames counted as forged, because only one side has the key", func() bool { return tb.Stats().Dropped["forged"] > 0 })
	})
}

// The transport closes and counts TCP connections that are not from a peer with the key.
func TestForeignConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log safeBuffer
		ta := run(t, sender(), keys(ring(t, 1)), logTo(&log))
		plain := append([]byte{1, 1}, make([]byte, 18)...)
		for _, c := range []struct{ name, sent, reason string }{
			{"HTTP", "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "other_version"},
			{"unencrypted", string(plain), "unsealed"},
			{"wrong proof of the key", "\x02\x01" + strings.Repeat("x", 18) + "\x00\x00\x00\x10" + strings.Repeat("x", 16), "forged"},
		} {
			before := ta.Stats().Dropped[c.reason]
			conn, err := network.Dial(t.Context(), ta.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			write(t, conn, []byte(c.sent))
			wait.Until(t, "the count of: "+c.name, func() bool { return ta.Stats().Dropped[c.reason] > before })
			wait.Until(t, "the end of the connection: "+c.name, func() bool { return ta.Connections() == 0 })
			conn.Close()
		}
		if !strings.Contains(log.String(), "--gossip-key-file") {
			t.Errorf("the log does not name the flag that helps:\n%s", log.String())
		}
	})
}

func TestSilentConnectionsAreLimited(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ta := run(t, sender())
		wait.Until(t, "a rejected connection", func() bool {
			conn, err := network.Dial(t.Context(), ta.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			return ta.Stats().Dropped["too_many_connections"] > 0
		})
	})
}
