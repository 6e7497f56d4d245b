package transport_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// nextPacket waits for a packet.
func nextPacket(t *testing.T, s *transport.Channel) transport.Packet {
	t.Helper()
	var got transport.Packet
	wait.Until(t, "a packet", func() bool {
		select {
		case got = <-s.Packets():
			return true
		default:
			return false
		}
	})
	return got
}

func TestMembershipPackets(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, bs := range [][]byte{nil, {1}} {
			// Both nodes also exchange gossip frames.
			a, b := sender(8, transport.MaxFrame), sender(8, transport.MaxFrame)
			ta, tb := run(t, a, keys(ring(t, bs...))), run(t, b, keys(ring(t, bs...)))
			connect(ta, tb)
			ma, mb := ta.Membership(), tb.Membership()
			for _, text := range []string{"", "ping", strings.Repeat("x", transport.MaxDatagram)} {
				sent, err := ma.WriteTo([]byte(text), tb.Addr().String())
				if err != nil {
					t.Fatal(err)
				}
				got := nextPacket(t, mb)
				if string(got.Data) != text || got.From != ta.Addr() || got.At.Before(sent.Add(-1e9)) || got.At.IsZero() {
					t.Errorf("packet %q from %s at %s, want %q from %s", got.Data, got.From, got.At, text, ta.Addr())
				}
				if _, err := mb.WriteTo([]byte("ack"), got.From.String()); err != nil {
					t.Fatal(err)
				}
				if got := nextPacket(t, ma); string(got.Data) != "ack" || got.From != tb.Addr() {
					t.Errorf("answer %q from %s, want ack from %s", got.Data, got.From, tb.Addr())
				}
			}
			if s := ta.Stats(); s.MembershipSent.Frames != 3 || s.MembershipReceived.Frames != 3 {
				t.Errorf("counted %+v, want 3 each way", s)
			}
		}
	})
}

func TestMembershipSendsBeforeRun(t *testing.T) {
	ta := open(t, sender())
	tb := run(t, sender())
	defer ta.Close()
	if _, err := ta.Membership().WriteTo([]byte("early"), tb.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if got := nextPacket(t, tb.Membership()); string(got.Data) != "early" {
		t.Errorf("packet %q, want early", got.Data)
	}
}

func TestMembershipErrors(t *testing.T) {
	ta := run(t, sender())
	m := ta.Membership()
	for _, c := range []struct {
		size    int
		address string
		want    string
	}{
		{transport.MaxDatagram + 1, ta.Addr().String(), "datagram of 1201 bytes: send at most 1200, or use a stream"},
		{1, "pod-1.sluice:7946", "write ip:port"},
		{1, "127.0.0.1", "write ip:port"},
	} {
		if _, err := m.WriteTo(make([]byte, c.size), c.address); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("WriteTo(%d bytes, %s) = %v, want an error with %q", c.size, c.address, err, c.want)
		}
	}
	closed := open(t, sender())
	closed.Close()
	if conn, err := m.Dial(t.Context(), closed.Addr().String()); err == nil || conn != nil {
		t.Errorf("Dial of a closed port = %v, %v, want only an error", conn, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if conn, err := m.Dial(ctx, ta.Addr().String()); !errors.Is(err, context.Canceled) || conn != nil {
		t.Errorf("Dial with a canceled context = %v, %v, want only its error", conn, err)
	}
}

// nextStream waits for a stream.
func nextStream(t *testing.T, s *transport.Channel) net.Conn {
	t.Helper()
	var got net.Conn
	wait.Until(t, "a stream", func() bool {
		select {
		case got = <-s.Streams():
			return true
		default:
			return false
		}
	})
	return got
}

func TestMembershipStreams(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, bs := range [][]byte{nil, {1}} {
			ta, tb := run(t, sender(), keys(ring(t, bs...))), run(t, sender(), keys(ring(t, bs...)))
			client, err := ta.Membership().Dial(t.Context(), tb.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			server := nextStream(t, tb.Membership())
			text := bytes.Repeat([]byte("state "), 200_000)
			go func() {
				_, _ = client.Write(text)
				got := make([]byte, 2)
				_, _ = io.ReadFull(client, got)
				client.Close()
			}()
			got := make([]byte, len(text))
			if _, err := io.ReadFull(server, got); err != nil || !bytes.Equal(got, text) {
				t.Fatalf("%d keys: the received text differs: %v", len(bs), err)
			}
			if _, err := server.Write([]byte("ok")); err != nil {
				t.Fatal(err)
			}
			if rest, err := io.ReadAll(server); err != nil || len(rest) > 0 {
				t.Errorf("%d keys: %q and error %v after the text, want the end", len(bs), rest, err)
			}
			server.Close()
			wait.Until(t, "the end of all connections", func() bool { return ta.Connections() == 0 && tb.Connections() == 0 })
		}
	})
}

func TestMembershipStreamsNeedTheKey(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ta, tb := run(t, sender(), keys(ring(t, 1))), run(t, sender(), keys(ring(t, 2)))
		if conn, err := ta.Membership().Dial(t.Context(), tb.Addr().String()); err == nil {
			conn.Close()
			t.Error("Dial succeeded although the two sides have different keys")
		}
	})
}

func TestMembershipQueuesAreLimited(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ta, tb := run(t, sender()), run(t, sender())
		ma := ta.Membership()
		wait.Until(t, "dropped packets", func() bool {
			for range 50 {
				if _, err := ma.WriteTo([]byte("ping"), tb.Addr().String()); err != nil {
					t.Fatal(err)
				}
			}
			return tb.Stats().Dropped["membership_full"] > 0
		})
		before := tb.Stats().Dropped["membership_full"]
		wait.Until(t, "dropped streams", func() bool {
			conn, err := ma.Dial(t.Context(), tb.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			return tb.Stats().Dropped["membership_full"] > before
		})
	})
}

func TestClosedChannel(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ta, tb := run(t, sender(8)), run(t, sender(8))
		connect(ta, tb)
		ma, mb := ta.Membership(), tb.Membership()
		waiting, err := ma.Dial(t.Context(), tb.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "the stream in Streams", func() bool { return len(mb.Streams()) == 1 })
		for range 2 {
			if err := mb.Close(); err != nil {
				t.Error(err)
			}
		}
		if _, err := waiting.Read(make([]byte, 1)); err == nil {
			t.Error("Close left a waiting stream open")
		}
		if _, err := mb.WriteTo([]byte("x"), ta.Addr().String()); !errors.Is(err, net.ErrClosed) {
			t.Errorf("WriteTo() = %v, want %v", err, net.ErrClosed)
		}
		if _, err := mb.Dial(t.Context(), ta.Addr().String()); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Dial() = %v, want %v", err, net.ErrClosed)
		}
		if _, err := ma.WriteTo([]byte("x"), tb.Addr().String()); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "the dropped packet", func() bool { return tb.Stats().Dropped["membership_full"] > 0 })
		received := tb.Stats().ReceivedUDP.Frames
		wait.Until(t, "more gossip frames", func() bool { return tb.Stats().ReceivedUDP.Frames > received+3 })
	})
}
