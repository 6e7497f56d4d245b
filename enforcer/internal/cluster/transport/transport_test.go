package transport_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestFramesOfAllSizes(t *testing.T) {
	for _, c := range []struct {
		name string
		keys []byte
	}{{"unencrypted", nil}, {"sealed", []byte{1, 2}}} {
		t.Run(c.name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				sizes := []int{8, transport.MaxDatagram, transport.MaxDatagram + 1, transport.MaxFrame}
				a, b := sender(sizes...), sender(sizes...)
				ta, tb := run(t, a, keys(ring(t, c.keys...))), run(t, b, keys(ring(t, c.keys...)))
				connect(ta, tb)
				for _, size := range sizes {
					wait.Until(t, fmt.Sprintf("frames of %d bytes on both sides, from the address in SetPeers", size), func() bool {
						return a.receivedFrom(tb.Addr(), size) >= 5 && b.receivedFrom(ta.Addr(), size) >= 5
					})
				}
				s := ta.Stats()
				for name, traffic := range map[string]transport.Traffic{
					"sent by UDP": s.SentUDP, "sent by TCP": s.SentTCP, "received by UDP": s.ReceivedUDP, "received by TCP": s.ReceivedTCP,
				} {
					if traffic.Frames == 0 || traffic.Bytes < traffic.Frames*8 {
						t.Errorf("%s: %+v, want frames of at least 8 bytes", name, traffic)
					}
				}
				for reason, count := range s.Dropped {
					if count > 0 {
						t.Errorf("%d dropped as %s, want none", count, reason)
					}
				}
				if got := ta.Connections(); got != 2 {
					t.Errorf("%d connections, want one for each direction", got)
				}
			})
		})
	}
}

func TestFramesOfAllSizesOverRealSockets(t *testing.T) {
	sizes := []int{8, transport.MaxDatagram, transport.MaxDatagram + 1, transport.MaxFrame}
	for _, bs := range [][]byte{nil, {1, 2}} {
		a, b := sender(sizes...), sender(sizes...)
		ta, tb := run(t, a, keys(ring(t, bs...))), run(t, b, keys(ring(t, bs...)))
		connect(ta, tb)
		for _, size := range sizes {
			wait.Until(t, fmt.Sprintf("frames of %d bytes on both sides, from the address in SetPeers", size), func() bool {
				return a.receivedFrom(tb.Addr(), size) >= 5 && b.receivedFrom(ta.Addr(), size) >= 5
			})
		}
	}
}

func TestTooLongFramesAreDropped(t *testing.T) {
	a, b := sender(transport.MaxFrame+1, 8), sender(8)
	ta, tb := run(t, a), run(t, b)
	connect(ta, tb)
	wait.Until(t, "the short frames at b", func() bool { return b.receivedFrom(ta.Addr(), 8) > 3 })
	wait.Until(t, "the count of long frames", func() bool { return ta.Stats().Dropped["too_long"] > 0 })
	if got := ta.Stats().SentTCP.Frames; got > 0 {
		t.Errorf("%d frames sent by TCP, want none", got)
	}
}

// The transport drops datagrams that are not from a peer with the key, and counts them by reason.
func TestForeignDatagramsAreDropped(t *testing.T) {
	sealed := func(r *seal.Ring, payload string) []byte {
		return seal.NewSealer(r).Seal(nil, seal.Gossip, []byte(payload))
	}
	repeated := sealed(ring(t, 1), "counts")
	for _, c := range []struct {
		name     string
		keys     []byte
		sent     [][]byte
		reason   string
		dropped  uint64
		received int
	}{
		{"noise", []byte{1}, [][]byte{[]byte("x"), {}, bytes.Repeat([]byte{2}, 30)}, "garbled", 3, 0},
		{"noise, without a key", nil, [][]byte{{1, 1, 0, 0, 0, 0, 'x'}}, "garbled", 1, 0},
		{"longer than a datagram may be", nil, [][]byte{seal.NewSealer(nil).Seal(nil, seal.Gossip, make([]byte, 2*transport.MaxDatagram))}, "garbled", 1, 0},
		{"another protocol", []byte{1}, [][]byte{[]byte("GET / HTTP/1.1")}, "other_version", 1, 0},
		{"forged", []byte{1}, [][]byte{sealed(ring(t, 2), "counts"), sealed(ring(t, 3), "counts")}, "forged", 2, 0},
		{"not sealed", []byte{1}, [][]byte{sealed(nil, "counts")}, "unsealed", 1, 0},
		{"sealed, without a key", nil, [][]byte{sealed(ring(t, 1), "counts")}, "no_key", 1, 0},
		{"repeated", []byte{1}, [][]byte{repeated, repeated, repeated}, "replayed", 2, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := sender()
			ta := run(t, a, keys(ring(t, c.keys...)))
			conn := udpClient(t, ta)
			for _, datagram := range c.sent {
				write(t, conn, datagram)
			}
			wait.Until(t, "the count of dropped datagrams", func() bool { return ta.Stats().Dropped[c.reason] == c.dropped })
			// The next valid frame arrives.
			write(t, conn, sealed(ring(t, c.keys...), "more"))
			wait.Until(t, "the valid frame", func() bool { return a.receivedCount() == c.received+1 })
			for reason, count := range ta.Stats().Dropped {
				if reason != c.reason && count > 0 {
					t.Errorf("%d dropped as %s, want none", count, reason)
				}
			}
		})
	}
}

func TestRejectedFramesAreCountedAndRarelyLogged(t *testing.T) {
	var log safeBuffer
	a := sender()
	a.err = errors.New("wrong pool")
	ta := run(t, a, logTo(&log))
	conn := udpClient(t, ta)
	sealer := seal.NewSealer(nil)
	wait.Until(t, "20 rejected frames", func() bool {
		_, _ = conn.Write(sealer.Seal(nil, seal.Gossip, []byte("x")))
		return ta.Stats().Refused >= 20
	})
	if got := strings.Count(log.String(), "wrong pool"); got > 3 {
		t.Errorf("%d log lines, want one in 10 s", got)
	}
}

func TestListenErrorNamesTheAddress(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, listen := range []string{"nonsense", "127.0.0.1:99999", "192.0.2.1:7946", taken.Addr().String()} {
		_, err := transport.Listen(transport.Options{Listen: listen, Node: sender(), Now: clock.New().Now, Log: slog.New(slog.DiscardHandler)})
		if err == nil || !strings.Contains(err.Error(), listen) {
			t.Errorf("Listen(%q) = %v, want an error that names it", listen, err)
		}
	}
}

func TestUDPAndTCPShareAPort(t *testing.T) {
	for _, listen := range []string{"127.0.0.1:0", "[::1]:0", ":0"} {
		tr := open(t, sender(), func(o *transport.Options) { o.Listen = listen })
		port := tr.Addr().Port()
		addr := netip.AddrPortFrom(tr.Addr().Addr(), port)
		if addr.Addr().IsUnspecified() {
			addr = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port)
		}
		conn, err := net.Dial("tcp", addr.String())
		if err != nil {
			t.Errorf("%s: no TCP connection to the UDP port: %v", listen, err)
		} else {
			conn.Close()
		}
		if err := tr.Close(); err != nil {
			t.Error(err)
		}
		if reopened, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr)); err != nil {
			t.Errorf("%s: Close left the port open: %v", listen, err)
		} else {
			reopened.Close()
		}
	}
}
