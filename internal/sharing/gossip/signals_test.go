package gossip_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// The second byte of a frame.
const (
	helloKind    = 1
	pageKind     = 4
	fetchKind    = 5
	tunnelKind   = 6
	probeKind    = 7
	probeAckKind = 8
	leaveKind    = 9
)

// newTracedPool returns a pool that traces all frames.
func newTracedPool(t *testing.T, seed uint64, n int, guests map[int]bool) *pool {
	t.Helper()
	p := startPool(t, seed, n)
	p.guests = guests
	p.trace = &bytes.Buffer{}
	for i := range n {
		p.boot(i, p.Now().Add(limit.Span(i)))
	}
	p.join()
	p.Run(100 * limit.Millisecond)
	return p
}

// tracedFrame is one line of the trace of a pool.
type tracedFrame struct {
	at       limit.Instant
	from, to int
	kind     byte
}

// takeTrace returns the frames since its last call.
func (p *pool) takeTrace() (all []tracedFrame) {
	p.t.Helper()
	for line := range strings.Lines(p.trace.String()) {
		var f tracedFrame
		var to string
		var data []byte
		if _, err := fmt.Sscanf(line, "%d %d -> %s %x", &f.at, &f.from, &to, &data); err != nil {
			p.t.Fatal(err)
		}
		f.to = slices.Index(p.addrs, to)
		f.kind = data[1]
		all = append(all, f)
	}
	p.trace.Reset()
	return all
}

// twoPeers has two peers.
var twoPeers = gossip.View{Members: []gossip.Member{
	{Name: "node-b", Address: "b", State: gossip.Alive},
	{Name: "node-c", Address: "c", State: gossip.Alive},
}}

// newNodeWithPeers returns node-a, which is joining and has heard from its peers.
func newNodeWithPeers(t *testing.T) *gossip.Node {
	t.Helper()
	n, err := gossip.New(gossip.Options{Name: "node-a", Counters: newCounters(t, limits()), MaxHomes: 10, Seed: poolSeed, Incarnation: 0x0102030405060708})
	if err != nil {
		t.Fatal(err)
	}
	n.SetView(start, twoPeers)
	n.Start(start)
	for _, m := range twoPeers.Members {
		if err := n.Receive(start, m.Address, gossip.NewHello(peerHeader, poolSeed, string(m.Name)), &outbox{}); err != nil {
			t.Fatal(err)
		}
	}
	return n
}

var peerHeader = gossip.Header{Incarnation: 0x0102030405060708, Tag: poolSeed.Tag()}

// rawFrame returns a frame with the header of newNodeWithPeers and its peers.
func rawFrame(kind, flags byte, body string) []byte {
	b, err := hex.DecodeString(fmt.Sprintf("02%02x%02x"+"0102030405060708"+"00000000"+"%08x%s", kind, flags, poolSeed.Tag(), body))
	if err != nil {
		panic(err)
	}
	return b
}

// reportSilentLink tells node-a that its frames do not reach node-b.
func reportSilentLink(t *testing.T, n *gossip.Node) {
	t.Helper()
	h := peerHeader
	h.SilentLink = true
	if err := n.Receive(start, "b", gossip.NewCounts(h), &outbox{}); err != nil {
		t.Fatal(err)
	}
}

// Nodes of different releases run together during a rollout, so these bytes must not change.
func TestBytesOfSignalsOnTheWire(t *testing.T) {
	const routed, fromAToB = 4, "82995e46723a0e5f" + "7bb04e6943b8d85c"
	for name, c := range map[string]struct {
		cause func(*gossip.Node, *outbox)
		to    string
		want  []byte
	}{
		"a fetch": {func(n *gossip.Node, out *outbox) { n.Tick(start, out) }, "b", rawFrame(fetchKind, 0, "00000001"+"00000000")},
		"a tunnel": {func(n *gossip.Node, out *outbox) {
			reportSilentLink(t, n)
			(&gossip.Carrier{Node: n, Now: start, Out: out}).Send("b", []byte{0x82, 0xff})
		}, "c", rawFrame(tunnelKind, routed, "82ff"+fromAToB)},
		"a probe": {func(n *gossip.Node, out *outbox) {
			(&gossip.Carrier{Node: n, Now: start, Out: out}).Send("b", []byte{0x82, 0xff})
			n.Tick(start.Add(100*limit.Millisecond), out)
		}, "b", rawFrame(probeKind, 0, "")},
		"a probe acknowledgement": {func(n *gossip.Node, out *outbox) {
			if err := n.Receive(start, "b", rawFrame(probeKind, 0, ""), out); err != nil {
				t.Error(err)
			}
		}, "b", rawFrame(probeAckKind, 0, "")},
		"a leave": {func(n *gossip.Node, out *outbox) {
			n.SetView(start, gossip.View{Members: twoPeers.Members, Leaving: true})
			n.Tick(start, out)
		}, "b", rawFrame(leaveKind, 0, "")},
	} {
		out := &outbox{}
		c.cause(newNodeWithPeers(t), out)
		var got []byte
		for _, l := range out.drain() {
			if l.to == c.to && l.frame[1] == c.want[1] {
				got = l.frame
			}
		}
		if !bytes.Equal(got, c.want) {
			t.Errorf("%s to %s: encoded as\n%x, want\n%x", name, c.to, got, c.want)
		}
	}
}

func TestTheLargestPayloadFitsIntoATunnel(t *testing.T) {
	n := newNodeWithPeers(t)
	out := &outbox{}
	reportSilentLink(t, n)
	(&gossip.Carrier{Node: n, Now: start, Out: out}).Send("b", make([]byte, wire.MaxPayload))
	if got := out.drain()[0].frame; got[1] != tunnelKind || len(got) > gossip.MaxFrame {
		t.Errorf("a frame of kind %d with %d bytes, want a tunnel of at most %d", got[1], len(got), gossip.MaxFrame)
	}
}

func TestMalformedFramesOfSignalsAreRejected(t *testing.T) {
	n := newNodeWithPeers(t)
	for name, frame := range map[string][]byte{
		"a short fetch":                       rawFrame(fetchKind, 0, "00000001"),
		"a fetch beyond the last page":        rawFrame(fetchKind, 0, fmt.Sprintf("00000001%08x", gossip.MaxPages)),
		"an empty tunnel":                     rawFrame(tunnelKind, 0, ""),
		"a probe with a body":                 rawFrame(probeKind, 0, "00"),
		"a probe acknowledgement with a body": rawFrame(probeAckKind, 0, "00"),
		"a leave with a body":                 rawFrame(leaveKind, 0, "00"),
		"the next kind":                       rawFrame(leaveKind+1, 0, ""),
	} {
		if err := n.Receive(start, "b", frame, &outbox{}); !errors.Is(err, gossip.ErrMalformed) {
			t.Errorf("%s: error %v, want ErrMalformed", name, err)
		}
	}
}

// FuzzSignals checks that only a valid tunnel yields a payload, and that a rejected frame gets no answer.
func FuzzSignals(f *testing.F) {
	f.Add(rawFrame(fetchKind, 0, "00000001"+"00000018"))
	f.Add(rawFrame(tunnelKind, 0, "82ff"))
	f.Add(rawFrame(tunnelKind, 4, "82ff"+"7bb04e6943b8d85c"+"82995e46723a0e5f"))
	for _, kind := range []byte{probeKind, probeAckKind, leaveKind} {
		f.Add(rawFrame(kind, 0, ""))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		const headerSize = 19
		n := newNodeWithPeers(t)
		out := &outbox{}
		err := n.Receive(start, "b", frame, out)
		if sent := out.drain(); err != nil && len(sent) > 0 {
			t.Errorf("%d answers to a frame with the error %v", len(sent), err)
		}
		if _, payload := n.Tunneled(); payload != nil && (err != nil || frame[1] != tunnelKind || !bytes.HasPrefix(frame[headerSize:], payload)) {
			t.Errorf("%x yields the payload %x, and the error %v", frame, payload, err)
		}
		n.Tick(start, out)
	})
}
